package controller

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// The rules of raftguard/EARLY.md that need a whole shard. Time is virtual.

// newShardWithLongTimeouts is led by n0. No timeout ends within a few seconds.
func newShardWithLongTimeouts(t *testing.T, n int) *linkedShard {
	s := newLinkedShard(t, n, func(_ int, cfg *Config) {
		neverElects(cfg)
		cfg.Tuning.DiskStallTimeout = time.Minute
	})
	s.electFirst(0)
	s.mustPutAt(0, "k", "old")
	s.allSee("k", "old")
	time.Sleep(time.Second) // the pipelines become idle
	return s
}

// startPending starts a put whose write hangs at n0, and waits until the followers have stored it.
func (s *linkedShard) startPending(followers ...int) *Proposal {
	s.t.Helper()
	s.logs[0].hold()
	p := s.nodes[0].Start(put("k", "new"))
	eventually(s.t, "the write to hang", func() bool { return s.logs[0].waiting.Load() > 0 })
	for _, i := range followers {
		eventually(s.t, "a follower to be ahead", func() bool {
			return s.nodes[i].stores.Log.Stored() > s.nodes[0].stores.Log.Stored()
		})
	}
	return p
}

// mustCommitOnlyAfterSync checks that the put of startPending waits for the disk of node i.
func (s *linkedShard) mustCommitOnlyAfterSync(i int, p *Proposal) {
	s.t.Helper()
	time.Sleep(time.Second)
	if committed, synced := s.nodes[0].raft().CommitIndex(), s.nodes[i].stores.Log.Stored(); committed > synced {
		s.t.Errorf("entry %d is committed, and n%d has synced %d", committed, i, synced)
	}
	s.logs[i].release()
	_, err := p.Wait(s.t.Context())
	must(s.t, err)
}

func TestR1FollowerSyncsFirst(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newShardWithLongTimeouts(t, 2)
		s.logs[1].hold()
		s.mustCommitOnlyAfterSync(1, s.nodes[0].Start(put("k", "new")))
	})
}

func TestR1OnlyVoterSyncsFirst(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newShardWithLongTimeouts(t, 2)
		must(t, s.nodes[0].raft().DemoteVoter("n1", 0, 0).Error()) // a learner stays
		s.mustCommitOnlyAfterSync(0, s.startPending())
	})
}

// After this change the leader alone is a majority, also for the entry before it.
func TestR1ChangeOfMembersWaitsForPendingEntries(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newShardWithLongTimeouts(t, 2)
		p := s.startPending(1)
		change := s.nodes[0].raft().RemoveServer("n1", 0, 0)
		s.mustCommitOnlyAfterSync(0, p)
		must(t, change.Error())
	})
}

func TestR1PendingEntriesAreBounded(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newShardWithLongTimeouts(t, 2)
		s.logs[0].hold()
		r := s.nodes[0].raft()
		for range 4 {
			r.Apply(store.AppendEntry(nil, store.Entry{
				Time:     1,
				Commands: []store.Command{put("k", strings.Repeat("x", 1<<20))},
			}), 0)
			time.Sleep(time.Millisecond)
		}
		if pending := r.LastIndex() - s.nodes[0].stores.Log.Stored(); pending != 2 {
			t.Errorf("%d MiB are pending", pending)
		}
	})
}

func TestR2NothingIsCommittedBeforeTheLeaderHasSynced(t *testing.T) {
	for _, isPipelined := range []bool{true, false} {
		memnet.Run(t, fmt.Sprint("pipeline=", isPipelined), func(t *testing.T) {
			s := newShardWithLongTimeouts(t, 2)
			if !isPipelined { // the message breaks the pipeline, and is sent again outside it
				s.cutBoth(0, 1)
				s.heal()
			}
			p := s.startPending(1)
			for i, c := range s.nodes {
				must(t, c.raft().Snapshot().Error())
				eventually(t, "a read of the old value", func() bool {
					got, _ := s.get(i, "k", wire.Linearizable)
					return got == "old"
				})
			}
			s.mustCommitOnlyAfterSync(0, p)
		})
	}
}

// The next leader sends the entry that n0 has only in memory.
func TestR3PendingEntryIsNotAcknowledged(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newShardWithLongTimeouts(t, 2)
		s.startPending(1)
		s.cutBoth(0, 1)
		s.fillDisk(0)
		s.logs[0].release()
		var entry raft.Log
		must(t, s.nodes[1].stores.Log.GetLog(s.nodes[1].stores.Log.Stored(), &entry))
		next, reply := s.fakePeer(1), new(raft.AppendEntriesResponse)
		request := s.heartbeat(1, entry.Term+1)
		must(t, next.AppendEntries("n0", "n0", request, reply)) // it can still follow
		request.PrevLogEntry, request.PrevLogTerm, request.Entries = entry.Index-1, entry.Term, []*raft.Log{&entry}
		if next.AppendEntries("n0", "n0", request, reply) == nil {
			t.Errorf("the entry: %+v", reply)
		}
		snapshot := &raft.InstallSnapshotRequest{
			RPCHeader:       s.header(1),
			SnapshotVersion: raft.SnapshotVersionMax,
			Term:            request.Term,
			LastLogIndex:    entry.Index,
			LastLogTerm:     entry.Term,
			Configuration:   raft.EncodeConfiguration(raft.Configuration{Servers: s.knownMembers(1)}),
		}
		if next.InstallSnapshot("n0", "n0", snapshot, new(raft.InstallSnapshotResponse), new(bytes.Buffer)) == nil {
			t.Error("a snapshot up to the entry was acknowledged")
		}
		s.freeDisk(0)
		eventually(t, "the entry to be acknowledged", func() bool {
			return next.AppendEntries("n0", "n0", request, reply) == nil
		})
		if !reply.Success || s.nodes[0].stores.Log.Stored() != entry.Index {
			t.Errorf("%+v, and the log ends at %d", reply, s.nodes[0].stores.Log.Stored())
		}
	})
}

func TestR5LeaderStepsDownAfterAFailedWrite(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newShardWithLongTimeouts(t, 2)
		s.nodes[1].StartDraining() // so that it is not told to take over
		p := s.startPending(1)
		s.fillDisk(0)
		s.logs[0].release()
		if _, err := p.Wait(t.Context()); err == nil || err.(*Error).Outcome() != wire.Unknown || s.nodes[0].Leading() {
			t.Errorf("the put ended as %v; n0 leads: %v", err, s.nodes[0].Leading())
		}
		s.freeDisk(0)
		eventually(t, "n0 to be fit", func() bool { return s.nodes[0].role.isFitToLead(s.nodes[0].raft()) })
		s.electFirst(0)
		s.allSee("k", "new")
	})
}
