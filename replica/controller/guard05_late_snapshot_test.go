package controller

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// installSnapshot sends view to node i as a snapshot, as a leader would.
func (s *testShard) installSnapshot(
	from, to int, term uint64, view *store.View, content []byte,
) (raft.InstallSnapshotResponse, error) {
	s.t.Helper()
	return s.installSnapshotFrom(from, to, term, view, bytes.NewReader(content), len(content))
}

// installSnapshotFrom is installSnapshot for content of size bytes that may arrive slowly. The
// snapshot has the members that the receiver knows, and the added ones.
func (s *testShard) installSnapshotFrom(
	from, to int, term uint64, view *store.View, content io.Reader, size int, added ...raft.Server,
) (raft.InstallSnapshotResponse, error) {
	s.t.Helper()
	configuration := s.nodes[to].raft().GetConfiguration().Configuration()
	configuration.Servers = slices.Concat(configuration.Servers, added)
	var response raft.InstallSnapshotResponse
	err := s.fakePeer(from).InstallSnapshot(raft.ServerID(s.members[to].ID), raft.ServerAddress(s.members[to].ID),
		&raft.InstallSnapshotRequest{
			RPCHeader:          s.header(from),
			SnapshotVersion:    raft.SnapshotVersionMax,
			Term:               term,
			LastLogIndex:       view.Index(),
			LastLogTerm:        view.Term(),
			Configuration:      raft.EncodeConfiguration(configuration),
			ConfigurationIndex: 1,
			Size:               int64(size),
		}, &response, content)
	return response, err
}

// laterView has the data of n2, and puts of the given term up to index.
func (s *testShard) laterView(t *testing.T, term, index uint64) *store.View {
	leader := newUnopened(t).fsm
	must(t, leader.Restore(io.NopCloser(bytes.NewReader(snapshotBytes(t, s.nodes[2].View())))))
	for next := leader.machine.View().Index() + 1; next <= index; next++ {
		entry := command(next, put("k", "later"))
		entry.Term = term
		leader.Apply(entry)
	}
	return leader.machine.View()
}

func snapshotBytes(t *testing.T, v *store.View) []byte {
	t.Helper()
	var b bytes.Buffer
	must(t, v.WriteSnapshot(&b))
	return b.Bytes()
}

// TestG5LateSnapshotChangesNothing: a late snapshot is answered, and changes neither the state
// machine nor raft's indexes.
func TestG5LateSnapshotChangesNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, nil)
		s.lead(0)
		s.allReady()
		// more than a socket's buffer: whoever answers must read it all
		s.mustPut("large", string(make([]byte, 300<<10)))
		s.mustPut("x", "1")
		s.allSee("x", "1")
		follower := s.nodes[1]
		old := follower.View()
		for n := range 20 {
			s.mustPut("x", fmt.Sprint("later", n))
		}
		s.allSee("x", "later19")
		now, r := follower.View(), follower.raft()
		commit := r.CommitIndex()
		term := r.CurrentTerm()
		content := snapshotBytes(t, old)
		for range 3 {
			response, err := s.installSnapshot(0, 1, term, old, content)
			must(t, err)
			if !response.Success || response.Term != term {
				t.Fatalf("a late snapshot was answered %+v: its leader would send it for ever", response)
			}
			if at := r.AppliedIndex(); at < commit {
				t.Fatalf("raft's applied index went back from %d to %d", commit, at)
			}
			if v := follower.View(); v.Index() < now.Index() {
				t.Fatalf("the machine went back from %d to %d", now.Index(), v.Index())
			}
		}
		stale, err := s.installSnapshot(2, 1, term-1, old, content)
		must(t, err)
		if stale.Success || stale.Term != term {
			t.Fatalf("a leader of an earlier term got %+v", stale)
		}
		s.mustPut("x", "after")
		s.allSee("x", "after")
	})
}

// TestG5MachineIgnoresAnOlderSnapshot: should one reach the state machine. This also makes it safe
// to replace the raft instance (guard G8, stuck instance).
func TestG5MachineIgnoresAnOlderSnapshot(t *testing.T) {
	f := newUnopened(t).fsm
	f.Apply(command(1, store.Command{Kind: store.CommandInit, Identity: testIdentity()}))
	f.Apply(command(2, put("x", "1")))
	old := snapshotBytes(t, f.machine.View())
	f.Apply(command(3, put("x", "2")))
	must(t, f.Restore(io.NopCloser(bytes.NewReader(old))))
	if v := f.machine.View(); v.Index() != 3 || value(v, "x") != "2" {
		t.Fatalf("rolled back to %d, x=%s", v.Index(), value(v, "x"))
	}
}

// TestG6RestoreIsAllOrNothing: a damaged snapshot leaves the state machine as it was.
func TestG6RestoreIsAllOrNothing(t *testing.T) {
	f := newUnopened(t).fsm
	f.Apply(command(1, store.Command{Kind: store.CommandInit, Identity: testIdentity()}))
	f.Apply(command(2, put("x", "1")))
	source := newUnopened(t).fsm
	source.Apply(command(1, store.Command{Kind: store.CommandInit, Identity: testIdentity()}))
	for i := range uint64(30) {
		source.Apply(command(i+2, put(fmt.Sprint("k", i), "v")))
	}
	good := snapshotBytes(t, source.machine.View())
	before := f.machine.View().Digest()
	for at := 0; at < len(good); at += max(len(good)/200, 1) {
		flipped := bytes.Clone(good)
		flipped[at] ^= 0x20
		for what, content := range map[string][]byte{"a flipped bit": flipped, "a cut": good[:at]} {
			if err := f.Restore(io.NopCloser(bytes.NewReader(content))); err == nil {
				t.Fatalf("restored from a snapshot with %s at %d of %d", what, at, len(good))
			}
			if v := f.machine.View(); v.Digest() != before || v.Index() != 2 {
				t.Fatalf("%s at %d: the machine is at %d, half restored", what, at, v.Index())
			}
		}
	}
	if f.restores.Load() != 0 {
		t.Fatal("failed restores were counted as restores")
	}
	must(t, f.Restore(io.NopCloser(bytes.NewReader(good))))
	if f.machine.View().Digest() != source.machine.View().Digest() {
		t.Fatal("the good snapshot gives another state")
	}
}

func testIdentity() *store.Identity {
	return &store.Identity{Cluster: "test", ShardCount: 1, SlotFunction: store.LastByte, IdempotencyBytes: 1 << 20}
}

func command(index uint64, c store.Command) *raft.Log {
	return &raft.Log{
		Index: index,
		Term:  1,
		Type:  raft.LogCommand,
		Data:  store.AppendEntry(nil, store.Entry{Time: index, Commands: []store.Command{c}}),
	}
}
