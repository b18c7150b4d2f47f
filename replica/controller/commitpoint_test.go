package controller

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// silentWhenIdle makes a leader tell nothing but with new entries for longer than any test takes.
func silentWhenIdle(_ int, cfg *Config) { cfg.Tuning.CommitTimeout = time.Hour }

// TestFollowerReadsAtOnceWhatWasWritten: it does not wait for the leader's next message.
func TestFollowerReadsAtOnceWhatWasWritten(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, silentWhenIdle)
		s.allReady() // a node that starts is ready no later
		for i := range 10 {
			want := strconv.Itoa(i)
			s.mustPut("x", want)
			for n := range s.nodes {
				if got, err := s.get(n, "x", wire.Linearizable); err != nil || got != want {
					t.Fatalf("n%d read %q, %v, after %q was written", n, got, err, want)
				}
			}
		}
	})
}

// TestFollowerReadWaitsForMissingEntry: the follower hears that an entry is committed before it has
// stored it.
func TestFollowerReadWaitsForMissingEntry(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(i int, cfg *Config) {
			silentWhenIdle(i, cfg)
			cfg.Tuning.DiskStallTimeout = time.Minute
		})
		s.lead(0)
		s.allReady()
		s.logs[2].hold()
		s.mustPut("x", "1")
		eventually(t, "the write to hang", func() bool { return s.logs[2].waiting.Load() > 0 })
		read := make(chan error, 1)
		go func() {
			got, err := s.get(2, "x", wire.Linearizable)
			if err == nil && got != "1" {
				err = errors.New("read " + strconv.Quote(got))
			}
			read <- err
		}()
		eventually(t, "the follower to hear of the commit", func() bool {
			return s.nodes[2].commits.newest.Load() != nil
		})
		s.logs[2].release()
		if err := <-read; err != nil {
			t.Error(err)
		}
	})
}

// TestCommitPointNeedsTheSameEntry (I11): a follower that has another entry at the index takes
// nothing for committed.
func TestCommitPointNeedsTheSameEntry(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(i int, cfg *Config) {
			silentWhenIdle(i, cfg)
			neverElects(cfg)
		})
		s.electFirst(0)
		s.mustPut("x", "1")
		if _, err := s.get(2, "x", wire.Linearizable); err != nil {
			t.Fatal(err)
		}
		s.cutBoth(2, 0, 1)
		r := s.nodes[2].raft()
		term, index := r.CurrentTerm(), r.LastIndex()+1
		request := s.heartbeat(0, term)
		request.PrevLogEntry, request.PrevLogTerm = index-1, term
		request.Entries = []*raft.Log{{Index: index, Term: term, Type: raft.LogNoop}}
		var response raft.AppendEntriesResponse
		if err := s.fakePeer(0).AppendEntries("n2", "n2", request, &response); err != nil || !response.Success {
			t.Fatalf("answered %+v, %v", response, err)
		}
		s.nodes[2].commits.learn(commitPoint{leader: "n1", term: term + 1, index: index})
		eventually(t, "the message to arrive", func() bool { return r.CurrentTerm() == term+1 })
		_ = r.VerifyLeader().Error() // its answer comes after the message's
		if got := r.CommitIndex(); got >= index {
			t.Errorf("%d is committed by a message about another entry there", got)
		}
		s.nodes[2].commits.learn(commitPoint{leader: "n0", term: term, index: index})
		eventually(t, "the point of a deposed leader to be dropped", func() bool {
			return s.nodes[2].commits.newest.Load() == nil
		})
		if got := r.CommitIndex(); got >= index {
			t.Errorf("%d is committed by word of a deposed leader", got)
		}
	})
}

// TestCommitPointWhileRaftIsReplaced: there is no raft instance then, and the point is left alone.
func TestCommitPointWhileRaftIsReplaced(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newUnopened(t)
		defer c.cancel()
		go c.commits.run()
		for range 2 { // the second one is taken when the first has been dealt with
			c.commits.learn(commitPoint{leader: "n0", term: 1, index: 1 << 40})
			eventually(t, "the commit point to be looked at", func() bool { return len(c.commits.due) == 0 })
		}
		if c.commits.newest.Load() == nil {
			t.Error("the point was dropped")
		}
	})
}
