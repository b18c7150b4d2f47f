package raftstore

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// usedHardState is what newUsedDirectory has stored.
var usedHardState = hardState{term: 2, voteTerm: 2, candidate: []byte("n0")}

// TestHardStateRoundTrip: a record is read as what was written, and with any single bit of it
// wrong, or cut short, as nothing.
func TestHardStateRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := hardState{term: rapid.Uint64().Draw(t, "term"), voteTerm: rapid.Uint64().Draw(t, "vote term")}
		if name := rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(t, "candidate"); len(name) > 0 {
			h.candidate = name
		}
		record := h.encode()
		if read, err := decodeHardState(record); err != nil || !reflect.DeepEqual(read, h) {
			t.Fatalf("%+v was read as %+v, %v", h, read, err)
		}
		for bit := range 8 * len(record) {
			bad := bytes.Clone(record)
			bad[bit/8] ^= 1 << (bit % 8)
			if read, err := decodeHardState(bad); err == nil {
				t.Fatalf("with bit %d wrong, %+v was read as %+v", bit, h, read)
			}
		}
		for n := range record {
			if read, err := decodeHardState(record[:n]); err == nil && !bytes.Equal(record[:n], read.encode()) {
				t.Fatalf("of %d bytes, %d were read as %+v", len(record), n, read)
			}
		}
	})
}

func FuzzDecodeHardState(f *testing.F) {
	f.Add(hardState{}.encode())
	f.Add(hardState{term: 7, voteTerm: 5, candidate: []byte("n1")}.encode())
	f.Fuzz(func(t *testing.T, record []byte) {
		if h, err := decodeHardState(record); err == nil && !bytes.Equal(h.encode(), record) {
			t.Errorf("%x was read as %+v", record, h)
		}
	})
}

// TestFlippedBitInTermOrVoteIsRefused: a node whose stored term or vote has a wrong bit, in its key
// or in its value, refuses to start. Before the record had a checksum such a node went on with a
// term or a vote that never was.
func TestFlippedBitInTermOrVoteIsRefused(t *testing.T) {
	f := newUsedDirectory(t)
	file, h := f.file(logFile), usedHardState
	whole, err := os.ReadFile(file)
	must(t, err)
	record := append(bytes.Clone(keyHardState), h.encode()...)
	markPositions := bytes.Count(whole, record)
	if markPositions == 0 {
		t.Fatalf("the record %x is not in the file", record)
	}
	for _, at := range []int{0, len(keyHardState) - 1, len(keyHardState) + 7, len(keyHardState) + 15, len(record) - 1} {
		bad := bytes.Clone(record)
		bad[at] ^= 1
		must(t, os.WriteFile(file, bytes.ReplaceAll(whole, record, bad), 0o600))
		f.mustRefuse("damaged", DamageAdvice)
	}
	must(t, os.WriteFile(file, whole, 0o600))
	f.mustOpen()
}

// TestTermOlderThanLogIsRefused: a log whose term is gone, or is older than its entries, is
// refused.
func TestTermOlderThanLogIsRefused(t *testing.T) {
	for name, h := range map[string]struct {
		state hardState
		want  string
	}{
		"older than an entry": {hardState{term: 1}, "an entry of term"},
		"older than the vote": {hardState{term: 50, voteTerm: 51, candidate: []byte("n0")}, "a vote of term 51"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newUsedDirectory(t)
			b, err := raftboltdb.New(raftboltdb.Options{Path: f.file(logFile)})
			must(t, err)
			must(t, b.Set(keyHardState, h.state.encode()))
			must(t, b.Close())
			f.mustRefuse("damaged", h.want, DamageAdvice)
		})
	}
}

// withVotes opens the term and vote in directory, calls f, and closes them. If f writes only a
// part, that is what a crash leaves.
func withVotes(t *testing.T, directory string, f func(votes raft.StableStore)) {
	t.Helper()
	b, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(directory, logFile)})
	must(t, err)
	v, err := openVotes(b, func(write func() error) error { return write() })
	must(t, err)
	f(v)
	must(t, b.Close())
}

// TestG3TornVoteIsNoVote: after a crash between the two writes of a vote, the vote before it is
// still there.
func TestG3TornVoteIsNoVote(t *testing.T) {
	directory := memdir.New(t)
	withVotes(t, directory, func(v raft.StableStore) {
		if term, err := v.GetUint64(keyVoteTerm); term != 0 || err == nil || err.Error() != "not found" {
			t.Fatalf("vote in an empty store: %d, %v; raft compares the text with %q", term, err, "not found")
		}
		must(t, v.SetUint64(keyVoteTerm, 5))
		must(t, v.Set(keyVoteCandidate, []byte("A")))
		must(t, v.SetUint64(keyTerm, 7))
		must(t, v.SetUint64(keyVoteTerm, 7)) // crash here
	})
	withVotes(t, directory, func(v raft.StableStore) {
		term, err := v.GetUint64(keyVoteTerm)
		must(t, err)
		candidate, err := v.Get(keyVoteCandidate)
		must(t, err)
		if term != 5 || string(candidate) != "A" {
			t.Fatalf("after the crash the vote is (%d, %s), want (5, A)", term, candidate)
		}
		if term, err := v.GetUint64(keyTerm); err != nil || term != 7 {
			t.Fatalf("current term %d, %v", term, err)
		}
		must(t, v.SetUint64(keyVoteTerm, 8))
		must(t, v.Set(keyVoteCandidate, []byte("B")))
	})
	withVotes(t, directory, func(v raft.StableStore) {
		term, _ := v.GetUint64(keyVoteTerm)
		if candidate, err := v.Get(keyVoteCandidate); err != nil || term != 8 || string(candidate) != "B" {
			t.Fatalf("vote is (%d, %s), %v, want (8, B)", term, candidate, err)
		}
	})
}
