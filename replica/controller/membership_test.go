package controller

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// Members change only if the configuration is the one that the change was planned for, and never so
// that the shard could lose data or its leader.
func TestMembersChangeOnlyAsPlanned(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		leader := s.nodes[s.leader()]
		planned := leader.View().Configuration().Index
		must(t, leader.ChangeMember(t.Context(), kv.AddLearner, "n8~a", planned))
		if err := leader.ChangeMember(t.Context(), kv.AddLearner, "n8~a", planned); err != nil {
			t.Errorf("repeated: %v", err)
		}
		now := leader.View().Configuration().Index
		for name, test := range map[string]struct {
			change        kv.MemberAction
			id            string
			configuration uint64
			want          string
		}{
			"planned for an old configuration":            {kv.AddLearner, "n9~a", planned, "have changed"},
			"removal planned for an old configuration":    {kv.RemoveMember, "n8~a", planned, "have changed"},
			"planned on nothing":                          {kv.AddLearner, "n9~a", 0, "must name"},
			"removal of the leader":                       {kv.RemoveMember, leader.ID(), now, "hand over"},
			"promotion of a replica that is not a member": {kv.PromoteMember, "n9~a", now, "not a learner"},
		} {
			err := leader.ChangeMember(t.Context(), test.change, test.id, test.configuration)
			var refusal *Error
			if !errors.As(err, &refusal) || refusal.Code != wire.CodeConflict ||
				!strings.Contains(err.Error(), test.want) {
				t.Errorf("%s: %v, want a refusal with %q", name, err, test.want)
			}
		}
		if got := leader.View().Configuration(); len(got.Voters) != 3 || len(got.Learners) != 1 {
			t.Errorf("members: %+v", got)
		}
	})
}

// TestRemovalWaitsForSplitInTheLog: a split that is in the log, but not applied yet, needs the
// replica that is to be removed.
func TestRemovalWaitsForSplitInTheLog(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) { cfg.Tuning.DiskStallTimeout = time.Minute })
		s.lead(0)
		s.mustPut("a", "1")
		leader := s.nodes[0]
		planned := leader.View().Configuration().Index
		s.logs[1].hold()
		s.logs[2].hold()
		split := leader.Start(store.Command{
			Kind:  store.CommandSplit,
			Split: &store.Split{NewShard: 1, Buckets: store.WholeSlots('a'), Epoch: 2},
		})
		eventually(t, "the split to be in the log", func() bool {
			return s.logs[1].waiting.Load() > 0 && s.logs[2].waiting.Load() > 0
		})
		removed := make(chan error, 1)
		go func() { removed <- leader.ChangeMember(t.Context(), kv.RemoveMember, "n2", planned) }()
		s.logs[1].release()
		s.logs[2].release()
		if err := <-removed; err == nil || !strings.Contains(err.Error(), "has just split") {
			t.Errorf("removal: %v", err)
		}
		if applied, err := split.Wait(t.Context()); err != nil || applied.Result.Code != store.OK {
			t.Errorf("split: %+v, %v", applied.Result, err)
		}
	})
}

// TestRemovalThatWaitsForASplitWritesNothing: it is asked for again and again, for as long as a
// node of the new shard is down.
func TestRemovalThatWaitsForASplitWritesNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(int, *Config) {})
		s.lead(0)
		s.mustPut("a", "1")
		leader := s.nodes[0]
		if _, err := leader.Propose(t.Context(), store.Command{
			Kind:  store.CommandSplit,
			Split: &store.Split{NewShard: 1, Buckets: store.WholeSlots('a'), Epoch: 2},
		}); err != nil {
			t.Fatal(err)
		}
		before := leader.raft().LastIndex()
		err := leader.ChangeMember(t.Context(), kv.RemoveMember, "n2", leader.View().Configuration().Index)
		if after := leader.raft().LastIndex(); err == nil || after != before {
			t.Errorf("the log grew from %d to %d entries; the removal: %v", before, after, err)
		}
	})
}

// TestReadsGoOnAfterARefusedRemoval: a removal writes a log entry before it is checked. Reads wait
// until the state machine has applied that entry, so it must get it.
func TestReadsGoOnAfterARefusedRemoval(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		s.mustPut("a", "1")
		leader := s.nodes[s.leader()]
		follower := s.nodes[(s.leader()+1)%3]
		err := leader.ChangeMember(t.Context(), kv.RemoveMember, follower.ID(), leader.View().Configuration().Index+1)
		if err == nil {
			t.Fatal("a removal that was planned on another configuration was made")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, _, err := leader.Read(ctx, ReadOptions{Consistency: wire.Linearizable}); err != nil {
			t.Errorf("committed %d, applied %d: %v", leader.raft().CommitIndex(), leader.View().Index(), err)
		}
	})
}

// TestRemovedReplicaRefusesReadsAtOnce: it gets no more entries, so a read that waited for them
// would not go to another replica until its time is up.
func TestRemovedReplicaRefusesReadsAtOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardOfFour(t)
		removed := s.nodes[3]
		eventually(t, "the follower to answer stale reads", removed.HasCaughtUp)
		must(t,
			s.nodes[0].ChangeMember(t.Context(), kv.RemoveMember, removed.ID(),
				s.nodes[0].View().Configuration().Index))
		for leader := range 2 { // the removed replica does not hear of the second one
			must(t, s.nodes[0].TransferLeadership(t.Context(), s.nodes[leader].Node()))
			s.mustPutAt(leader, "a", "2")
			began := time.Now()
			_, _, err := removed.Read(t.Context(), ReadOptions{
				Consistency: wire.Linearizable,
				Timeout:     3 * time.Second,
			})
			took := time.Since(began)
			if !errors.Is(err, newError(wire.CodeNotReady, "")) || took > 100*time.Millisecond {
				t.Errorf("n%d leads, after %s: %v", leader, took, err)
			}
		}
	})
}
