package raftguard

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// TestG12RefusedAppendEndsThePipeline works like raft's replication: one goroutine reads answers
// and stops at the first refusal, the other one sends until it gets an error.
func TestG12RefusedAppendEndsThePipeline(t *testing.T) {
	open := func() *raft.NetworkTransport {
		tr, err := raft.NewTCPTransportWithLogger("127.0.0.1:0", nil, 2, time.Second, hclog.NewNullLogger())
		must(t, err)
		t.Cleanup(func() { must(t, tr.Close()) })
		return tr
	}
	leader, follower := open(), open()
	done := make(chan struct{})
	t.Cleanup(func() { close(done) })
	go func() { // the follower refuses everything, as with a full disk
		for {
			select {
			case rpc := <-follower.Consumer():
				rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: false}, nil)
			case <-done:
				return
			}
		}
	}()
	inner, err := leader.AppendEntriesPipeline("n1", follower.LocalAddr())
	must(t, err)
	cfg := &Config{
		Disk:   raftstore.NewDisk(memdir.New(t), 0, time.Hour),
		Stores: &raftstore.Store{Log: &raftstore.Log{}},
	}
	cfg.MessagesInFlight = func(string) int { return maxMessagesInFlight }
	p := newPipeline(&transport{
		cfg:       cfg,
		early:     new(earlyLog),
		traffic:   new(Traffic),
		raft:      new(lateRaft),
		followers: &followers{size: new(raftstore.LogSize)},
		contacts:  newContacts(time.Second),
	}, "n1", inner)
	defer p.Close()

	stopped := make(chan error, 1)
	go func() {
		for {
			request := &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{Index: 1, Term: 1}}}
			if _, err := p.AppendEntries(request, new(raft.AppendEntriesResponse)); err != nil {
				stopped <- err
				return
			}
		}
	}()
	answer := <-p.Consumer() // and no more after it
	if answer.Response().Success {
		t.Fatal("the follower should have refused")
	}
	select {
	case err := <-stopped:
		t.Logf("the sender was told: %v", err)
	case <-time.After(10 * time.Second):
		t.Fatal("the sender still waits: this follower would get nothing from this leader any more")
	}
}
