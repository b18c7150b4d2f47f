package controller

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/store"
)

// FuzzFaultyMember sends messages to a real replica, through raft's own decoder. The replica must
// neither panic, hang nor fail, and must start again from its data directory.
func FuzzFaultyMember(f *testing.F) {
	for _, steps := range faultyScripts() {
		var script []byte
		for _, s := range steps {
			script = append(script, s.kind, s.term, s.index, s.logTerm, s.other, s.variant, byte(len(s.data)))
			script = append(script, s.data...)
		}
		f.Add(script)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		v := newVictim(t)
		for n := 0; n < 12 && len(b) >= 7; n++ {
			end := min(7+int(b[6]), len(b))
			v.take(faultyStep{b[0] % stepKinds, b[1], b[2], b[3], b[4], b[5], b[7:end]})
			b = b[end:]
		}
		v.restart()
	})
}

// faultyScripts are the seeds. The log of the victim ends at entry 3 of term 2, which is committed.
func faultyScripts() [][]faultyStep {
	entry := store.AppendEntry(nil, store.Entry{Commands: []store.Command{put("k", "v")}})
	heartbeat := faultyStep{kind: stepAppend, term: 2}
	return [][]faultyStep{
		{{stepAppend, 2, 3, 2, 4, entryOfData, entry[:len(entry)-4]}, {kind: stepOwnSnapshot}},
		{{kind: stepVote, term: 3, index: 9, logTerm: 2}, {kind: stepPreVote, term: 255}},
		{{kind: stepBytes, data: heartbeat.message()}},
		{{kind: stepsDrawn, data: []byte("seed of the random numbers")}},
		// the victim becomes the leader
		{
			{stepAppend, 2, 3, 2, 4, entryOfMembers, []byte{0}},
			{kind: stepTimeoutNow},
			{kind: stepOwnSnapshot},
			heartbeat,
		},
		{{stepSnapshot, 2, 9, 2, 1, stateFits, nil}, {stepAppend, 2, 9, 2, 10, entryPuts, []byte{2}}},
		{{stepSnapshot, 2, 9, 2, 1, stateOfData, []byte("no snapshot")}},
		{{stepSnapshot, 2, 9, 2, 1, stateOfOtherCluster, nil}},
		{{stepSnapshot, 2, 255, 2, 1, stateIsOld, nil}},
		// a member whose name is no text
		{{stepSnapshot, 2, 9, 2, 1, 3 * stateVariants, nil}},
		// a very long gap in the log
		{{stepSnapshot, 2, 251, 2, 1, stateFits, nil}, {stepAppend, 2, 251, 2, 0, entryPuts, []byte{2}}},
		// a snapshot of an earlier term than the one before it
		{
			{kind: stepOwnSnapshot},
			{stepAppend, 2, 3, 2, 3, entryPuts, []byte{2, 2, 2, 2, 2}},
			{stepSnapshot, 2, 9, 1, 1, stateFits, nil},
		},
		// committed entries are replaced
		{{kind: stepOwnSnapshot}, {stepAppend, 3, 1, 1, 9, entryPuts, []byte{3}}},
	}
}

// Kinds of steps. The first five are raft's own numbers of its messages.
const (
	stepAppend = iota
	stepVote
	stepSnapshot
	stepTimeoutNow
	stepPreVote
	stepBytes // data as it is
	stepOwnSnapshot
	stepRestart
	stepsDrawn // see takeDrawn
	stepKinds
)

// Variants of stepAppend.
const (
	entryPuts      = iota // one for each byte of data, which is its term
	entryOfData           // with a valid checksum
	entryOfMembers        // one for each byte of data
	entryOfAnyType        // and all higher numbers
)

// Variants of stepSnapshot.
const (
	stateFits = iota
	stateOfData
	stateOfOtherCluster
	stateIsOld
	stateVariants
)

// faultyStep describes a message by few bytes, so that most changes of the fuzzer give one that
// raft decodes. other is the commit index, or the index of a snapshot's configuration.
type faultyStep struct {
	kind, term, index, logTerm, other, variant byte
	data                                       []byte
}

const maxTermStep = 1 << 32 // as in raftguard

// faultyNumber is mostly near the victim's terms and indexes, and sometimes very large.
func faultyNumber(b byte) uint64 {
	if b < 250 {
		return uint64(b % 12)
	}
	return []uint64{1000, maxTermStep, 2 * maxTermStep, math.MaxInt64, math.MaxUint64 - 1, math.MaxUint64}[b-250]
}

// message returns the bytes that the member sends.
func (s faultyStep) message() []byte {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n1"), Addr: []byte("n1")}
	term := faultyNumber(s.term)
	index := faultyNumber(s.index)
	logTerm := faultyNumber(s.logTerm)
	other := faultyNumber(s.other)
	var request any
	var state []byte
	switch s.kind {
	case stepAppend:
		request = raft.AppendEntriesRequest{
			RPCHeader:         header,
			Term:              term,
			PrevLogEntry:      index,
			PrevLogTerm:       logTerm,
			LeaderCommitIndex: other,
			Entries:           s.entries(index+1, term),
		}
	case stepVote:
		request = raft.RequestVoteRequest{
			RPCHeader:          header,
			Term:               term,
			LastLogIndex:       index,
			LastLogTerm:        logTerm,
			LeadershipTransfer: s.variant%2 == 0,
		}
	case stepPreVote:
		request = raft.RequestPreVoteRequest{RPCHeader: header, Term: term, LastLogIndex: index, LastLogTerm: logTerm}
	case stepTimeoutNow:
		request = raft.TimeoutNowRequest{RPCHeader: header}
	case stepSnapshot:
		state = s.state(index, logTerm)
		request = raft.InstallSnapshotRequest{
			RPCHeader:          header,
			SnapshotVersion:    raft.SnapshotVersion(1 - s.variant>>7),
			Term:               term,
			LastLogIndex:       index,
			LastLogTerm:        logTerm,
			Configuration:      faultyMembers([]byte{0, 1, 2 + s.variant/stateVariants}),
			ConfigurationIndex: other,
			Size:               int64(len(state)),
		}
	default:
		return s.data
	}
	var encoded []byte
	codec.NewEncoderBytes(&encoded, &codec.MsgpackHandle{}).MustEncode(request)
	return slices.Concat([]byte{s.kind}, encoded, state)
}

func (s faultyStep) entries(index, term uint64) (entries []*raft.Log) {
	switch variant := s.variant % 10; variant {
	case entryPuts:
		for i, b := range s.data {
			entries = append(entries, &raft.Log{
				Index: index + uint64(i),
				Term:  faultyNumber(b),
				Data:  initAndPut("test"),
			})
		}
		return entries
	case entryOfData:
		sum := crc32.Checksum(s.data, crc32.MakeTable(crc32.Castagnoli))
		return []*raft.Log{{Index: index, Term: term, Data: binary.BigEndian.AppendUint32(slices.Clone(s.data), sum)}}
	case entryOfMembers:
		return []*raft.Log{{Index: index, Term: term, Type: raft.LogConfiguration, Data: faultyMembers(s.data)}}
	default:
		return []*raft.Log{{Index: index, Term: term, Type: raft.LogType(variant - entryOfAnyType), Data: s.data}}
	}
}

func (s faultyStep) state(index, term uint64) []byte {
	cluster := "test"
	switch s.variant % stateVariants {
	case stateOfData:
		return s.data
	case stateOfOtherCluster:
		cluster = "other"
	case stateIsOld:
		index = 2
	}
	var state bytes.Buffer
	m := store.New()
	_, _ = m.Apply(index, term, initAndPut(cluster)) // the entry is valid
	_ = m.View().WriteSnapshot(&state)               // a buffer has no errors
	return state.Bytes()
}

func initAndPut(cluster string) []byte {
	id := &store.Identity{Cluster: cluster, ShardCount: 1, SlotFunction: store.LastByte, IdempotencyBytes: 1 << 20}
	return store.AppendEntry(nil, store.Entry{
		Commands: []store.Command{{Kind: store.CommandInit, Identity: id}, put("k", "v")},
	})
}

func faultyMembers(data []byte) []byte {
	var members raft.Configuration
	for _, b := range data {
		id := []string{"n0", "n1", "n2", "n3", "", "\xff"}[b%6]
		members.Servers = append(members.Servers, raft.Server{
			ID:       raft.ServerID(id),
			Address:  raft.ServerAddress(id),
			Suffrage: raft.ServerSuffrage(b / 6 % 4),
		})
	}
	return raft.EncodeConfiguration(members)
}

// victim is replica n0 of a shard whose other members do not run.
type victim struct{ *testShard }

func newVictim(t *testing.T) victim {
	v := victim{
		&testShard{
			t:           t,
			nodes:       make([]*Controller, 1),
			directories: []string{memdir.New(t)},
			change: func(_ int, cfg *Config) {
				cfg.Tuning.TrailingLogs, cfg.Tuning.DiskStallTimeout = 2, time.Minute
			},
		},
	}
	for _, id := range []string{"n0", "n1", "n2"} {
		v.members = append(v.members, wire.Member{ID: id, PeerAddress: "127.0.0.1:0"})
	}
	t.Cleanup(func() { v.stop(0) })
	v.restart()
	v.take(faultyStep{stepAppend, 2, 1, 1, 3, entryPuts, []byte{2, 2}})
	eventually(t, "the first entries to be applied", func() bool { return v.nodes[0].View().Index() == 3 })
	return v
}

func (v victim) restart() {
	old := v.nodes[0]
	v.stop(0)
	if old != nil && old.life.failed() != nil {
		v.t.Fatalf("the replica has failed: %v", old.life.failed())
	}
	v.start(0)
	v.running()
}

// running waits for the raft instance.
func (v victim) running() (g *raftguard.Instance) {
	eventually(v.t, "raft to run", func() bool {
		if err := v.nodes[0].life.failed(); err != nil {
			v.t.Fatalf("the replica has failed: %v", err)
		}
		g = v.nodes[0].guard.Instance()
		return g != nil
	})
	return g
}

func (v victim) take(s faultyStep) {
	v.t.Logf("step %v", s)
	switch s.kind {
	case stepOwnSnapshot:
		_, _ = v.nodes[0].Snapshot(v.t.Context()) // raft may refuse
	case stepsDrawn:
		v.takeDrawn(rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE(s.data)), uint64(s.variant))))
	case stepRestart:
		v.restart()
	default:
		v.receive(bytes.NewReader(s.message()))
	}
}

// takeDrawn takes random steps that fit the victim's term and log. Raft refuses most others at
// once, so the fuzzer alone rarely finds a long sequence that has an effect.
func (v victim) takeDrawn(random *rand.Rand) {
	upTo := func(n uint64) byte { return byte(random.Uint64N(n + 1)) }
	kinds := []byte{
		stepAppend, stepAppend, stepAppend, stepAppend, stepAppend, stepSnapshot, stepSnapshot, stepOwnSnapshot,
		stepOwnSnapshot, stepTimeoutNow, stepRestart,
	}
	for range 16 {
		r := v.running().Raft()
		term := min(r.CurrentTerm()+uint64(upTo(2)/2), 11)
		s := faultyStep{
			kind:    kinds[random.IntN(len(kinds))],
			term:    byte(term),
			index:   upTo(11),
			logTerm: upTo(term),
			other:   upTo(11),
		}
		if s.kind == stepAppend {
			s.index, s.variant = byte(min(uint64(s.index), r.LastIndex())), upTo(3)/3*entryOfMembers
			var before raft.Log
			if v.nodes[0].stores.Log.GetLog(uint64(s.index), &before) == nil {
				s.logTerm = byte(before.Term)
			}
			for range upTo(4) {
				s.data = append(s.data, max(s.logTerm, upTo(term)))
			}
			if slices.Sort(s.data); s.variant == entryOfMembers {
				s.data = []byte{0, 1, 2}[:1+upTo(2)]
			}
		}
		v.take(s)
	}
}

// receive returns when raft has closed a connection that brings these bytes. It needs no socket: a
// fuzzer would use up all ports.
func (v victim) receive(sent io.Reader) {
	closed := make(chan struct{})
	pipe, _ := net.Pipe()
	v.running()
	v.nodes[0].guard.Accept(scriptedConn{pipe, sent, sync.OnceFunc(func() { close(closed) })}, "n1")
	select {
	case <-closed:
	case <-time.After(20 * time.Second):
		v.t.Fatal("the replica hangs")
	}
}

// scriptedConn reads what is given, and discards the replies.
type scriptedConn struct {
	net.Conn
	sent  io.Reader
	close func()
}

func (c scriptedConn) Read(p []byte) (int, error)  { return c.sent.Read(p) }
func (c scriptedConn) Write(p []byte) (int, error) { return len(p), nil }
func (c scriptedConn) Close() error {
	c.close()
	return nil
}
