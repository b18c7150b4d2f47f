package raftguard

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
)

type unreadableLog struct {
	raft.LogStore
	err error
}

func (l unreadableLog) GetLog(uint64, *raft.Log) error { return l.err }

func TestRaftGetsNoErrorFromUnmappedLog(t *testing.T) {
	for _, c := range []struct {
		err             error
		isDue, endsNode bool
	}{
		{bolterrors.ErrInvalidMapping, true, true},
		{bolterrors.ErrInvalidMapping, false, true},
		{&fs.PathError{Op: "read", Err: syscall.EIO}, true, true},
		{&fs.PathError{Op: "read", Err: syscall.EIO}, false, true},
		{&fs.PathError{Op: "open", Err: syscall.EMFILE}, true, true},
		{&fs.PathError{Op: "open", Err: syscall.EMFILE}, false, false},
		{raft.ErrLogNotFound, true, true},
		{raft.ErrLogNotFound, false, false},
	} {
		endsNode, returns, done := false, false, make(chan struct{})
		log := guardedLog{
			unreadableLog{err: c.err}, func(uint64) bool { return c.isDue }, func(uint64, error) { endsNode = true },
		}
		go func() {
			defer close(done)
			returns = log.GetLog(1, new(raft.Log)) == c.err
		}()
		<-done
		if endsNode != c.endsNode || returns == c.isDue {
			t.Errorf("%+v: the node ends: %v, GetLog returns the error: %v", c, endsNode, returns)
		}
	}
}

// TestMissingEntriesBehindSnapshotAreAnError: raft panics if entries are missing between its
// snapshot and its log. Our checks find that before, unless the disk returns something else the
// second time. Then it must be an error that says what to do.
func TestMissingEntriesBehindSnapshotAreAnError(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		stores := raft.NewInmemStore()
		for _, index := range []uint64{5, 6} {
			must(t, stores.StoreLog(noop(1, index)))
		}
		address, transport := raft.NewInmemTransport("")
		config := raft.DefaultConfig()
		config.LocalID, config.Logger = raft.ServerID(address), hclog.NewNullLogger()
		r, err := newRaft(config, new(indexFSM), stores, stores, raft.NewInmemSnapshotStore(), transport)
		if r != nil || err == nil || !strings.Contains(err.Error(), "log not found") ||
			!strings.Contains(err.Error(), raftstore.DamageAdvice) {
			t.Fatalf("%v, %v", r, err)
		}
	})
}

// TestInstanceCanBeClosedTwice: an instance whose end was given up can be ended again.
func TestInstanceCanBeClosedTwice(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, _, _ := newFollower(t)
		g := s.handle.Instance()
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		_ = g.Close(gone)
		must(t, g.Close(t.Context()))
		must(t, g.Close(t.Context()))
	})
}

// A starting raft gives the snapshot to the state machine, which checks it. A running one sends it.
func TestOnlyStartingRaftOpensDamagedSnapshot(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, _ := newFollower(t)
		s.mustInstall(term, 8)
		list, err := s.stores.Snapshots.List()
		must(t, err)
		must(t, os.WriteFile(filepath.Join(s.cfg.DataDir, "snapshots", list[0].ID, "state.bin"), []byte("9"), 0o600))
		if _, _, err := (guardedSnapshots{s.stores.Snapshots, s.handle.Instance().transport.raft}).Open(
			list[0].ID); err == nil {
			t.Error("a running raft can open it")
		}
		_, state, err := guardedSnapshots{s.stores.Snapshots, new(lateRaft)}.Open(list[0].ID)
		must(t, err)
		must(t, state.Close())
	})
}
