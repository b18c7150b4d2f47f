package raftstore

import (
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// Found by the simulator: the reply to an administrator named a snapshot that was still arriving.
func TestSnapshotIsDurableOnlyAfterItsClose(t *testing.T) {
	s, err := openSnapshots(memdir.New(t), 1, nil, hclog.NewNullLogger())
	must(t, err)
	sink, err := s.Create(1, 7, 1, raft.Configuration{}, 1, nil)
	must(t, err)
	must(t, sink.(*syncingSink).SnapshotSink.Close()) // it is listed from now on
	before, _ := s.NewestDurable()
	must(t, sink.Close())
	if after, err := s.NewestDurable(); before != 0 || after != 7 {
		t.Errorf("index %d before, %d after (%v)", before, after, err)
	}
}

// Found by the simulator, seed 20488: a snapshot was requested right after a split.
func TestFirstStateIsNoDurableSnapshot(t *testing.T) {
	s, err := openSnapshots(memdir.New(t), 1, &FirstState{Index: 1, Term: 1}, hclog.NewNullLogger())
	must(t, err)
	s.finished.Raise(1) // as Open does
	if index, err := s.NewestDurable(); index != 0 || err != nil {
		t.Errorf("index %d (%v)", index, err)
	}
}
