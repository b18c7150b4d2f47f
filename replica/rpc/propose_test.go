package rpc

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/store"
)

func entryOf(commands ...store.Command) []byte {
	return store.AppendEntry(nil, store.Entry{Commands: commands})
}

// What is accepted has one of the kinds of Propose, and stops no state machine.
func FuzzDecodeProposal(f *testing.F) {
	for _, commands := range [][]store.Command{
		nil,
		{{Kind: store.CommandFinish, Transaction: &store.Transaction{Keys: [][]byte{nil}}}},
		{{Kind: store.CommandDeletePrefix, Deletion: &store.PrefixDeletion{Prefix: "p", Buckets: store.AllBuckets()}}},
		{{Kind: store.CommandRevokeToken, Token: &store.Token{}}},
	} {
		entry := entryOf(commands...)
		f.Add(entry[:len(entry)-crc32.Size])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		c, err := decodeProposal(binary.BigEndian.AppendUint32(slices.Clip(body),
			crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))))
		if err != nil {
			return
		}
		first := store.Command{
			Kind:     store.CommandInit,
			Identity: &store.Identity{Cluster: "c", ShardCount: 1, SlotFunction: store.LastByte},
		}
		_, err = store.New().Apply(1, 1, entryOf(first, c))
		if err != nil ||
			(c.Kind != store.CommandDeletePrefix && (c.Kind < store.CommandTransact || c.Kind > store.CommandCommit)) {
			t.Errorf("%+v is accepted: %v", c, err)
		}
	})
}

func TestKeyWithoutResultIsNotFinished(t *testing.T) {
	finish := &store.Command{Kind: store.CommandFinish, Transaction: &store.Transaction{Keys: [][]byte{{'k'}}}}
	if resultsFit(finish, nil) || resultsFit(finish, &store.TransactionResult{}) {
		t.Error("the reply is accepted")
	}
}
