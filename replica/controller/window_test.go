package controller

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

type slowLog struct {
	raft.LogStore
	takes time.Duration
}

func (l slowLog) StoreLogs(entries []*raft.Log) error {
	time.Sleep(l.takes)
	return l.LogStore.StoreLogs(entries)
}

// newDistantShard returns a shard with the given times of network and disks. n0 leads.
func newDistantShard(t *testing.T, voters int, roundTrip, write time.Duration) *testShard {
	s, shaper := newUnstartedShard(t, voters), new(memnet.Shaper)
	shaper.Set("far", memnet.Link{Delay: (roundTrip - time.Millisecond) / 2}) // memnet adds the rest
	s.change = func(_ int, cfg *Config) {
		neverElects(cfg)
		cfg.Tuning.CommitTimeout = DefaultTuning().CommitTimeout
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dialFor(t)(ctx, address)
			if err != nil {
				return nil, err
			}
			return shaper.Shape(conn, "near", "far"), nil
		}
	}
	s.prepared = func(_ int, c *Controller) { c.stores.Log.LogStore = slowLog{c.stores.Log.LogStore, write} }
	s.startAll()
	s.electFirst(0)
	return s
}

// latencies are those of 32 clients that pause between their requests.
func latencies(t *testing.T, request func() error) samples {
	const clients, requests = 32, 20
	all := make(samples, clients*requests)
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			for n := range requests {
				time.Sleep(rand.N(40 * time.Millisecond))
				began := time.Now()
				if err := request(); err != nil {
					t.Error(err)
				}
				all[client*requests+n] = time.Since(began)
			}
		})
	}
	running.Wait()
	return all
}

func medianPut(t *testing.T, leader *Controller) time.Duration {
	return latencies(t, func() error {
		_, err := leader.Propose(t.Context(), put("k", "v"))
		return err
	}).median()
}

func TestPutTakesOneRoundTripAndOneWrite(t *testing.T) {
	const roundTrip = 60 * time.Millisecond
	for _, write := range []time.Duration{time.Millisecond, 10 * time.Millisecond} {
		memnet.Run(t, write.String(), func(t *testing.T) {
			limit := roundTrip + write + max(roundTrip/20, write) // the last part is for the gap
			if median := medianPut(t, newDistantShard(t, 3, roundTrip, write).nodes[0]); median > limit {
				t.Errorf("the median is %v, want at most %v", median, limit)
			}
		})
	}
}

func TestWindowFollowsTheNearestMajority(t *testing.T) {
	const near, far = 200 * time.Microsecond, 60 * time.Millisecond
	var m windowMeter
	m.beginPings([]*controlPeer{{id: "a"}, {id: "b"}})
	for _, step := range []struct {
		what, id          string
		pings             int
		took              time.Duration // 0: they fail
		entries, messages int
	}{
		{"a near voter", "a", 1, near, 1, 2},
		{"a far voter that is not needed", "b", 1, far, 1, 18},
		{"a busy CPU", "a", keptSamples - 1, far, 1, 2},
		{"a longer link", "a", 1, far, 17, 18},
		{"a shorter link", "a", 1, near, 1, 2},
		{"the near voter is down", "a", 1, 0, 17, 2},
	} {
		for range step.pings {
			m.notePing(step.id, step.took, step.took > 0)
		}
		entries, messages := m.window().entries, m.messagesInFlight(step.id)
		if entries != step.entries || messages != step.messages {
			t.Errorf("%+v: %d entries, %d messages", step, entries, messages)
		}
	}
}

// TestSlowFollowerGetsLargerMessages: with a sync for each entry it would stay far behind.
func TestSlowFollowerGetsLargerMessages(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const write = 100 * time.Millisecond
		s := newUnstartedShard(t, 3)
		s.change = func(_ int, cfg *Config) { neverElects(cfg) }
		s.prepared = func(i int, c *Controller) {
			c.stores.Log.LogStore = slowLog{c.stores.Log.LogStore, []time.Duration{1, 1, write}[i]}
		}
		s.startAll()
		s.electFirst(0)
		s.allReady()
		for range 20 {
			s.mustPutAt(0, "k", "v")
		}
		s.mustPutAt(0, "k", "last")
		within(t, 5*write, "the follower to catch up", func() { s.allSee("k", "last") })
	})
}
