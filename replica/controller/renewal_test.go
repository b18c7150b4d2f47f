package controller

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// withRounds runs a test on a replica without raft. Each of its rounds takes so long, and gives
// this index.
func withRounds(
	t *testing.T, takes time.Duration, index uint64, test func(t *testing.T, c *Controller, rounds *atomic.Int64),
) {
	synctest.Test(t, func(t *testing.T) {
		c, rounds := newUnopened(t), new(atomic.Int64)
		c.life.caughtUp.Store(true)
		c.readIndex.followerReads.round = func(context.Context) (readPoint, *Error) {
			started := time.Now()
			rounds.Add(1)
			time.Sleep(takes)
			return readPoint{term: 1, index: index, started: started}, nil
		}
		time.Sleep(time.Hour)
		test(t, c, rounds)
		c.cancel()
		time.Sleep(takes)
	})
}

// readBounded returns how long a bounded read has taken.
func readBounded(c *Controller, bound time.Duration) (time.Duration, error) {
	began := time.Now()
	_, _, err := c.Read(context.Background(), ReadOptions{
		Consistency: wire.Bounded,
		MaxStale:    bound,
		Timeout:     time.Second,
	})
	return time.Since(began), err
}

// TestBoundedReadCountsFromStartOfRound: a bounded read may use a round that began within the
// bound, not one that ended within it.
func TestBoundedReadCountsFromStartOfRound(t *testing.T) {
	const takes = 200 * time.Millisecond
	withRounds(t, takes, 0, func(t *testing.T, c *Controller, _ *atomic.Int64) {
		for _, read := range []struct{ bound, waits time.Duration }{
			{takes - 1, takes}, {takes - 1, takes}, {takes, 0},
		} {
			if took, err := readBounded(c, read.bound); err != nil || took != read.waits {
				t.Errorf("%+v: %v after %v", read, err, took)
			}
		}
	})
}

// TestBoundedReadIgnoresTheLeadersClock: an entry from a leader whose clock is ahead looks new for
// a long time.
func TestBoundedReadIgnoresTheLeadersClock(t *testing.T) {
	withRounds(t, time.Millisecond, 2, func(t *testing.T, c *Controller, _ *atomic.Int64) {
		ahead := store.Entry{
			Time:     WallClock() + uint64(time.Hour.Milliseconds()),
			Commands: []store.Command{{Kind: store.CommandTick}},
		}
		c.fsm.ApplyBatch([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogCommand, Data: store.AppendEntry(nil, ahead)}})
		time.Sleep(time.Minute)
		if _, err := readBounded(c, time.Second); err == nil {
			t.Error("a replica that has heard nothing for a minute has answered")
		}
	})
}

// TestRenewalFollowsTheLowestBound: it costs two rounds for each bound, and ends after the reads.
func TestRenewalFollowsTheLowestBound(t *testing.T) {
	const takes, bound = 60 * time.Millisecond, 500 * time.Millisecond
	withRounds(t, takes, 0, func(t *testing.T, c *Controller, rounds *atomic.Int64) {
		go c.reads.renew()
		_, _ = readBounded(c, time.Hour)
		for _, pause := range []time.Duration{0, 240 * time.Millisecond, 270 * time.Millisecond, 9 * bound} {
			time.Sleep(pause)
			for _, bound := range []time.Duration{bound, time.Hour} {
				if took, err := readBounded(c, bound); err != nil || took > 0 {
					t.Errorf("bound %v, after a pause of %v: %v after %v", bound, pause, err, took)
				}
			}
		}
		before := rounds.Load()
		time.Sleep(time.Hour)
		if more := rounds.Load() - before; more > 2*renewedBounds {
			t.Errorf("%d rounds after the last read", more)
		}
	})
}

func TestBoundedReadsDoNotWaitAcrossRegions(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newDistantShard(t, 3, 60*time.Millisecond, time.Millisecond)
		s.allReady()
		time.Sleep(time.Second) // so that the first read cannot use the round from the replica's start
		stop, done := writeBeside(s.nodes[0], 1, 10*time.Millisecond, func(err error) { t.Error(err) })
		for _, c := range s.nodes[:2] {
			read := func() error {
				_, err := readBounded(c, 200*time.Millisecond)
				return err
			}
			must(t, read())
			if slowest := slices.Max(latencies(t, read)); slowest > 0 {
				t.Errorf("a read at %s took %v", c.Node(), slowest)
			}
		}
		close(stop)
		done.Wait()
	})
}
