package controller

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG10HangingEntryIsUnknown: an entry that is not applied in time is reported as unknown, and
// another one may be proposed in its place.
func TestG10HangingEntryIsUnknown(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
			neverElects(cfg)
			cfg.Tuning.ProposalTimeout = 300 * time.Millisecond
			cfg.Tuning.DiskStallTimeout = time.Minute
		})
		s.electFirst(0)
		s.allReady()
		s.logs[0].hold()
		for n := range 2 { // the second gets through to raft only if the first gave its place back
			var err error
			within(t, 5*time.Second, "the write to end", func() {
				_, err = s.nodes[0].Propose(context.Background(), put("k", fmt.Sprint(n)))
			})
			if e, ok := err.(*Error); !ok || e.Outcome() != wire.Unknown {
				t.Fatalf("write %d ended as %v, want unknown", n, err)
			}
		}
		s.logs[0].release()
		s.allSee("k", "1") // unknown was right: they took effect
	})
}

// TestG10CloseEndsWhatIsUnderWay: Close returns in time while a disk hangs, and every write ends:
// those that were proposed as unknown, the others as not applied.
func TestG10CloseEndsWhatIsUnderWay(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
			neverElects(cfg)
			cfg.Tuning.DiskStallTimeout = time.Minute
			cfg.Tuning.BatchOperations = 1
		})
		s.electFirst(0)
		s.allReady()
		c := s.nodes[0]
		s.logs[0].hold()
		var writes []*Proposal
		for n := range 10 {
			writes = append(writes, c.Start(put(fmt.Sprint("k", n), "v")))
		}
		eventually(t, "the window to be full", func() bool {
			return c.queue.inFlight() == 4 && s.logs[0].waiting.Load() > 0
		})
		ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
		defer cancel()
		within(t, 3*time.Second, "Close to keep its deadline", func() {
			if err := c.Close(ctx); err == nil {
				t.Error("Close says that all ended, while a log write hangs")
			}
		})
		count := map[wire.Outcome]int{}
		within(t, time.Second, "all writes to end", func() {
			for _, p := range writes {
				_, err := p.Wait(context.Background())
				if e, ok := err.(*Error); ok {
					count[e.Outcome()]++
				} else {
					t.Errorf("a write ended as %v", err)
				}
			}
		})
		if count[wire.Unknown] != 4 || count[wire.NotApplied] != 6 {
			t.Fatalf("outcomes %v, want 4 unknown (proposed) and 6 not applied", count)
		}
		s.logs[0].release()
		eventually(t, "raft to end", func() bool { return c.raft().State() == raft.Shutdown })
		s.nodes[0] = nil
	})
}
