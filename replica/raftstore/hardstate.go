package raftstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// The first three keys are those under which hashicorp/raft stores its term and vote. Votes stores
// all three values in a single record under keyHardState instead.
var (
	keyTerm          = []byte("CurrentTerm")
	keyVoteTerm      = []byte("LastVoteTerm")
	keyVoteCandidate = []byte("LastVoteCand")
	keyHardState     = []byte("kvorum/hard-state")
)

var (
	errKeyNotFound = errors.New("not found") // raft recognizes this error by its text
	errHardState   = errors.New("the stored term and vote fail their checksum")
)

// hardState is what a replica must remember across a restart: its current term, and its last vote
// together with the term of that vote.
type hardState struct {
	term, voteTerm uint64
	candidate      []byte // nil: the node never voted
}

// encode returns the stored record. Numbers are big endian:
//
//	term            8 bytes
//	term of vote    8 bytes
//	checksum        4 bytes: CRC-32C of all other bytes
//	candidate       the rest: the node that got the vote; empty if there was no vote
func (h hardState) encode() []byte {
	terms := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, h.term), h.voteTerm)
	sum := crc32.Update(crc32.Checksum(terms, castagnoli), castagnoli, h.candidate)
	return append(binary.BigEndian.AppendUint32(terms, sum), h.candidate...)
}

// hardStateHead is the number of bytes before the candidate.
const hardStateHead = 8 + 8 + 4

func decodeHardState(record []byte) (hardState, error) {
	if len(record) < hardStateHead {
		return hardState{}, errHardState
	}
	h := hardState{term: binary.BigEndian.Uint64(record), voteTerm: binary.BigEndian.Uint64(record[8:])}
	if len(record) > hardStateHead {
		h.candidate = bytes.Clone(record[hardStateHead:])
	}
	if !bytes.Equal(h.encode(), record) {
		return hardState{}, errHardState
	}
	return h, nil
}

// readHardState reads term and vote; they are zero in a new store.
func readHardState(store raft.StableStore) (hardState, error) {
	record, err := store.Get(keyHardState)
	if err != nil {
		return hardState{}, ignoreNotFound(err)
	}
	return decodeHardState(record)
}

// ignoreNotFound returns nil if err says that a key does not exist, and err otherwise. Raft and its
// stores identify that error only by its text.
func ignoreNotFound(err error) error {
	if err != nil && err.Error() == errKeyNotFound.Error() {
		return nil
	}
	return err
}

// check compares the state with lastTerm, the term of the last entry in the log or snapshot. A
// replica always stores a term before any entry or vote of that term. So an entry or vote with a
// higher term than the stored one means that the record was lost or damaged.
func (h hardState) check(lastTerm uint64) error {
	switch {
	case h.term < lastTerm:
		return fmt.Errorf("the stored term is %d, but an entry of term %d is stored", h.term, lastTerm)
	case h.term < h.voteTerm:
		return fmt.Errorf("the stored term is %d, but a vote of term %d is stored", h.term, h.voteTerm)
	}
	return nil
}
