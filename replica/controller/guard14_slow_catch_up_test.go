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
