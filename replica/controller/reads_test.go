package controller

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func (s *testShard) getBounded(i int, key string, bound time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	v, _, err := s.nodes[i].Read(ctx, ReadOptions{Consistency: wire.Bounded, MaxStale: bound})
	if err != nil {
		return "", err
	}
	return value(v, key), nil
}

// TestReadDuringElection: while no leader is confirmed by a majority, a linearizable read fails
// with no-leader, on the old leader, too; a stale one is answered. The next leader returns what the
// old one has acknowledged.
func TestReadDuringElection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithoutElections(t)
		s.mustPut("k", "acknowledged")
		s.allSee("k", "acknowledged")
		s.cutBoth(0, 1, 2)
		for i := range s.nodes {
			if got, err := s.get(i, "k", wire.Linearizable); !errors.Is(err, newError(wire.CodeNoLeader, "")) {
				t.Errorf("linearizable read at n%d: %q, %v, want no-leader", i, got, err)
			}
			if got, err := s.get(i, "k", wire.Stale); err != nil || got != "acknowledged" {
				t.Errorf("stale read at n%d: %q, %v", i, got, err)
			}
		}
		must(t, s.fakePeer(0).TimeoutNow("n1", "n1", &raft.TimeoutNowRequest{RPCHeader: s.header(0)},
			&raft.TimeoutNowResponse{}))
		for _, i := range []int{1, 2} {
			eventually(t, "the new leader to answer reads", func() bool {
				got, err := s.get(i, "k", wire.Linearizable)
				if err == nil && got != "acknowledged" {
					t.Fatalf("n%d has lost a write: %q", i, got)
				}
				return err == nil
			})
		}
	})
}

// TestBoundedReadKeepsItsBound: cut off, a follower serves what it confirmed within the bound, and
// nothing older.
func TestBoundedReadKeepsItsBound(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := shardWithOneSuccessor(t)
		s.mustPut("x", "1")
		if got, err := s.getBounded(2, "x", 0); err != nil || got != "1" {
			// 0 is as good as linearizable
			t.Fatalf("%q, %v", got, err)
		}
		confirmed := time.Now() // the round began before this
		s.cutBoth(2, 0, 1)
		s.mustPut("x", "2")
		written := time.Now()
		if got, err := s.getBounded(2, "x", time.Hour); err != nil || got != "1" {
			t.Fatalf("within the bound: %q, %v", got, err)
		}
		bound := 200 * time.Millisecond
		eventually(t, "the bound to pass", func() bool {
			got, err := s.getBounded(2, "x", bound)
			if err == nil && got == "1" && time.Since(confirmed) > bound+time.Since(written) {
				return false // may still be within the bound, by a hair
			}
			return err != nil
		})
		if got, err := s.getBounded(2, "x", bound); err == nil {
			t.Fatalf("read %q %v after it was confirmed last, with a bound of %v", got, time.Since(confirmed), bound)
		}
		if _, err := s.getBounded(2, "x", 0); err == nil {
			t.Fatal("a bound of 0 was served without asking anybody")
		}
		if got, err := s.get(2, "x", wire.Stale); err != nil || got != "1" {
			t.Fatalf("stale: %q, %v", got, err)
		}
		s.heal()
		eventually(t, "fresh data", func() bool {
			got, err := s.getBounded(2, "x", bound)
			return err == nil && got == "2"
		})
	})
}

// TestFreshnessIsThatOfNewestRound: the age counts from before the round, only moves forward, and
// nothing is fresh before the first.
func TestFreshnessIsThatOfNewestRound(t *testing.T) {
	c := newUnopened(t)
	c.started = time.Now().Add(-time.Hour)
	if c.reads.freshWithin(2 * time.Hour) {
		t.Fatal("fresh before any round")
	}
	c.reads.noteFresh(time.Now().Add(-10 * time.Minute))
	c.reads.noteFresh(time.Now().Add(-30 * time.Minute)) // a slow, older round
	if c.reads.freshWithin(9*time.Minute) || !c.reads.freshWithin(11*time.Minute) || c.reads.freshWithin(0) {
		t.Fatal("the age is not that of the newest round")
	}
}

// TestTimeoutLimitsWholeRead: what the round takes is not given again to the wait for the
// index.
func TestTimeoutLimitsWholeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newUnopened(t)
		c.readIndex.followerReads = &readRounds{
			ctx:  t.Context(),
			note: func(int) {},
			round: func(context.Context) (readPoint, *Error) {
				started := time.Now()
				<-time.After(2 * time.Second)
				return readPoint{term: 1, index: 1, started: started}, nil // never applied here
			},
		}
		began := time.Now()
		_, _, err := c.Read(t.Context(), ReadOptions{Timeout: 3 * time.Second})
		if took := time.Since(began); !errors.Is(err, newError(wire.CodeReadTimeout, "")) || took != 3*time.Second {
			t.Fatalf("%v after %v", err, took)
		}
	})
}

// TestReadGivesUpAfterTimeout: a read gives up in its own time, whether it waits for voters that
// say nothing or for an index that does not come. The contexts only bound the test.
func TestReadGivesUpAfterTimeout(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
			neverElects(cfg)
			cfg.Tuning.ConfirmTimeout = time.Minute
		})
		s.electFirst(0)
		s.mustPut("x", "1")
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		const timeout = 20 * time.Millisecond
		refused := func(what string, o ReadOptions) {
			t.Helper()
			_, _, err := s.nodes[0].Read(ctx, o)
			var failed *Error
			if !errors.As(err, &failed) || failed.Code != wire.CodeReadTimeout || ctx.Err() != nil {
				t.Fatalf("%s: %v, context: %v", what, err, ctx.Err())
			}
		}
		eventually(t, "the leader to have caught up", func() bool { return len(s.nodes[0].NotReady()) == 0 })
		s.links[0][1].hold(back)
		s.links[0][2].hold(back)
		refused("silent voters", ReadOptions{Timeout: timeout})
		s.links[0][1].release(back)
		s.links[0][2].release(back)
		if _, _, err := s.nodes[0].Read(ctx, ReadOptions{Timeout: 3 * time.Minute}); err != nil {
			t.Fatal(err)
		}
	})
}
