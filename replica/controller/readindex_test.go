package controller

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestReadRoundsAreClosedWhileTheyRun: a reader joins no round that is under way. If rounds are
// short it gets the one after; if they are long, one that begins within a gap.
func TestReadRoundsAreClosedWhileTheyRun(t *testing.T) {
	for _, c := range []struct {
		roundTrip, longest time.Duration
		atOnce             int
	}{
		{time.Millisecond, 2 * time.Millisecond, 1},
		{64 * time.Millisecond, 68 * time.Millisecond, maxEntriesPerRoundTrip + 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var running atomic.Int64
			b := &readRounds{ctx: t.Context(), note: func(int) {}, round: func(context.Context) (readPoint, *Error) {
				started := time.Now()
				if now := running.Add(1); now > int64(c.atOnce) {
					t.Errorf("%d rounds of %v at once", now, c.roundTrip)
				}
				defer running.Add(-1)
				time.Sleep(c.roundTrip)
				return readPoint{started: started}, nil
			}}
			_, _ = b.waitUntimed() // it measures the round trip
			var readers sync.WaitGroup
			for range 200 {
				time.Sleep(c.roundTrip / 70)
				readers.Go(func() {
					came := time.Now()
					if point, _ := b.waitUntimed(); point.started.Before(came) || time.Since(came) > c.longest {
						t.Errorf("rounds of %v: a reader got one that began %v after it came",
							c.roundTrip, point.started.Sub(came))
					}
				})
			}
			readers.Wait()
		})
	}
}

// TestReadRoundWaitEndsWithContext: a reader's own time counts, whatever the round does.
func TestReadRoundWaitEndsWithContext(t *testing.T) {
	never := make(chan struct{})
	b := &readRounds{ctx: context.Background(), note: func(int) {}, round: func(context.Context) (readPoint, *Error) {
		<-never
		return readPoint{}, nil
	}}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := b.wait(ctx); err == nil {
		t.Fatal("answered without a round")
	}
	close(never)
}

// TestRoundsAskOthersForSlowVoters: a round asks one of two followers first. When that one is
// silent the other must be asked within the same round, and the next rounds turn to the other at
// once.
func TestRoundsAskOthersForSlowVoters(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) { neverElects(cfg) })
		s.electFirst(0)
		s.mustPut("x", "1")
		for _, silent := range []int{1, 2} {
			s.links[0][silent].hold(back)
			other := s.nodes[0].peers.get(s.members[3-silent].ID)
			eventually(t, other.id+" to be asked first", func() bool {
				if got, err := s.get(0, "x", wire.Linearizable); err != nil || got != "1" {
					t.Fatalf("with n%d silent: %q, %v", silent, got, err)
				}
				return s.nodes[0].peers.get(s.members[silent].ID).slow.Load() && !other.slow.Load()
			})
			time.Sleep(promptReply) // so that the held answers are late
			s.links[0][silent].release(back)
		}
		s.links[0][1].hold(back)
		s.links[0][2].hold(back)
		if got, err := s.get(0, "x", wire.Linearizable); err == nil {
			t.Errorf("read %q, and no follower has confirmed it", got)
		}
	})
}

func TestPromptVotersAreAskedFirst(t *testing.T) {
	for _, c := range []struct {
		slow   []bool
		needed int
		ask    int
		first  int // index of the voter that must be asked first; -1: any
	}{
		{[]bool{false, false}, 1, 1, -1},
		{[]bool{true, false}, 1, 1, 1},
		{[]bool{false, true}, 1, 1, 0},
		{[]bool{true, true}, 1, 2, -1},
		{[]bool{true, true, true, false}, 2, 4, 3},
		{[]bool{true, false, true, false}, 2, 2, 1},
	} {
		var voters []*controlPeer
		for _, slow := range c.slow {
			p := &controlPeer{}
			p.slow.Store(slow)
			voters = append(voters, p)
		}
		order := append([]*controlPeer(nil), voters...)
		if ask := movePromptFirst(order, c.needed); ask != c.ask {
			t.Errorf("%v, %d needed: asks %d, want %d", c.slow, c.needed, ask, c.ask)
		}
		if c.first >= 0 && order[0] != voters[c.first] {
			t.Errorf("%v: voter %d is not the first", c.slow, c.first)
		}
		seen := map[*controlPeer]bool{}
		for _, p := range order {
			seen[p] = true
		}
		if len(seen) != len(voters) {
			t.Errorf("%v: a voter was lost", c.slow)
		}
	}
}

// TestDeposedLeaderConfirmsNothing: a round goes on after its leader has got a later term. The
// leader must not count itself, or use the members of that term.
func TestDeposedLeaderConfirmsNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, func(_ int, cfg *Config) { neverElects(cfg) })
		s.electFirst(0)
		s.mustPut("x", "1")
		s.allSee("x", "1")
		c := s.nodes[0]
		term := c.raft().CurrentTerm()
		s.stop(1)
		must(t, s.fakePeer(1).AppendEntries("n0", "n0", s.heartbeat(1, term+1), new(raft.AppendEntriesResponse)))
		if err := c.readIndex.confirmTerm(t.Context(), c.raft(), term); err == nil {
			t.Error("the old term was confirmed")
		}
	})
}
