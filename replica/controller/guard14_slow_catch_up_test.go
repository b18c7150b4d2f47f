package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG14FarBehindIsBroughtUp: a follower whose pipeline was interrupted gets all missing entries
// at once, though nothing more is written. Raft alone would send one message for each commit
// timeout, which takes more than a minute here.
func TestG14FarBehindIsBroughtUp(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
			neverElects(cfg)
			cfg.Tuning.MaxAppendEntries = 1
			cfg.Tuning.CommitTimeout = time.Second
		})
		s.electFirst(0)
		s.allReady()
		s.mustPutAt(0, "k", "before")
		s.allSee("k", "before") // and so the pipelines are open

		s.links[0][2].hold(forward)
		for i := range 60 {
			s.mustPutAt(0, "k", fmt.Sprint(i))
		}
		s.links[0][2].release(forward)
		s.allSee("k", "59")
	})
}

// TestG14NeededFollowerIsBroughtUp: nothing is committed without this follower, so it lacks only
// uncommitted entries. If it stayed behind by them, each later write would run out of time, too.
func TestG14NeededFollowerIsBroughtUp(t *testing.T) {
	for _, writes := range []int{6, 20} {
		testNeededFollower(t, writes)
	}
}

func testNeededFollower(t *testing.T, writes int) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 2, func(_ int, cfg *Config) {
			neverElects(cfg)
			cfg.Tuning.MaxAppendEntries = 1
			cfg.Tuning.CommitTimeout, cfg.Tuning.ProposalTimeout = time.Second, 100*time.Millisecond
		})
		s.electFirst(0)
		s.mustPutAt(0, "k", "before")
		s.allSee("k", "before")

		s.links[0][1].hold(forward)
		for range writes {
			if _, err := s.nodes[0].Propose(t.Context(), put("k", "late")); err == nil {
				t.Fatal("a write was committed without a majority")
			}
		}
		s.links[0][1].release(forward)
		time.Sleep(3 * time.Second) // after the pipeline has ended, raft waits for one commit timeout
		if _, err := s.nodes[0].Propose(t.Context(), put("k", "after")); err != nil {
			t.Fatal(err)
		}
	})
}
