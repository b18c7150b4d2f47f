package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

const idlePeriod = 200 * time.Millisecond // with the default timeouts

// newIdleShard returns a shard with the default timeouts, whose leader n0 has had nothing to do for
// some seconds.
func newIdleShard(t *testing.T, n int, commitTimeout time.Duration) *linkedShard {
	s := newLinkedShard(t, n, func(_ int, cfg *Config) {
		cfg.Tuning.HeartbeatTimeout = time.Second
		cfg.Tuning.ElectionTimeout = time.Second
		cfg.Tuning.LeaderLeaseTimeout = time.Second
		cfg.Tuning.CommitTimeout = commitTimeout
	})
	s.lead(0)
	s.mustPut("k", "v")
	time.Sleep(3 * time.Second)
	return s
}

// contactsWhile returns the times at which a follower gets messages while the condition holds.
func (s *testShard) contactsWhile(follower int, holds func() bool) (times []time.Time) {
	for ; holds(); time.Sleep(5 * time.Millisecond) {
		times = append(times, s.nodes[follower].raft().LastContact())
	}
	return slices.Compact(times)
}

func during(d time.Duration) func() bool {
	end := time.Now().Add(d)
	return func() bool { return time.Now().Before(end) }
}

// TestIdleFollowerGetsOneMessageAtEachBeat: no heartbeats come in between, and the messages of all
// shards leave at the same moments.
func TestIdleFollowerGetsOneMessageAtEachBeat(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newIdleShard(t, 3, DefaultTuning().CommitTimeout)
		times := s.contactsWhile(1, during(5*time.Second))
		if want := int(5 * time.Second / idlePeriod); len(times) < want {
			t.Errorf("%d messages in 5 s, want %d", len(times), want)
		}
		for _, at := range times {
			if at.Sub(at.Truncate(idlePeriod)) > time.Millisecond { // the network takes less
				t.Fatalf("a message at %v, which is no multiple of %v", at, idlePeriod)
			}
		}
	})
}

func TestWriteToIdleShardWaitsForNoBeat(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newIdleShard(t, 3, DefaultTuning().CommitTimeout)
		time.Sleep(await.UntilBeat(idlePeriod) + time.Millisecond)
		start := time.Now()
		s.mustPutAt(0, "k", "w")
		if took := time.Since(start); took > 10*time.Millisecond {
			t.Errorf("it took %v", took)
		}
	})
}

// TestLeadershipGoesToFollowerThatHasJustCaughtUp: while a follower is behind, raft's transfer
// waits for the pipeline again and again. The pipeline must not go to sleep then.
func TestLeadershipGoesToFollowerThatHasJustCaughtUp(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) { cfg.Tuning.MaxAppendEntries = 1 })
		s.lead(0)
		s.mustPut("k", "v")
		s.allSee("k", "v")
		s.allReady()
		s.logs[1].hold()
		for range 5 {
			s.mustPutAt(0, "k", "w")
		}
		time.AfterFunc(20*time.Millisecond, s.logs[1].release)
		if err := s.nodes[0].TransferLeadership(t.Context(), "n1"); err != nil {
			t.Error(err)
		}
	})
}

func TestFollowerWithoutOtherMessagesGetsHeartbeats(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newIdleShard(t, 3, time.Hour)
		s.mustPutAt(0, "k", "w")
		times := append(s.contactsWhile(1, during(3*time.Second)), time.Now())
		for i, at := range times[1:] {
			if silence := at.Sub(times[i]); silence > 400*time.Millisecond {
				t.Errorf("the follower heard nothing for %v", silence)
			}
		}
	})
}

// TestLeaderThatHasSteppedDownFallsSilent: otherwise the follower that it still reaches would
// refuse its vote to all others.
func TestLeaderThatHasSteppedDownFallsSilent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newIdleShard(t, 5, DefaultTuning().CommitTimeout)
		s.cutBoth(0, 2, 3, 4)
		s.cutBoth(1, 2, 3, 4)
		eventually(t, "n0 to step down", func() bool { return s.nodes[0].raft().State() != raft.Leader })
		down := time.Now()
		time.Sleep(3 * time.Second)
		if late := s.nodes[1].raft().LastContact().Sub(down); late > 0 {
			t.Errorf("the follower got a message %v later", late)
		}
	})
}
