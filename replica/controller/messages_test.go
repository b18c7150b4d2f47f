package controller

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestLongMessageIsShortened: a replication message has at most messageBytes, or one entry.
func TestLongMessageIsShortened(t *testing.T) {
	for _, c := range []struct{ size, entries, want int }{
		{0, 0, 0}, {10, 64, 64}, {messageBytes / 2, 64, 2}, {messageBytes/2 + 1, 64, 1}, {messageBytes + 1, 1, 1}, {messageBytes + 1, 3, 1},
	} {
		args := &raft.AppendEntriesRequest{}
		for i := range c.entries {
			args.Entries = append(args.Entries, &raft.Log{Index: uint64(i), Data: make([]byte, c.size)})
		}
		if shorten(args); len(args.Entries) != c.want {
			t.Errorf("%d entries of %d bytes: %d are sent, want %d", c.entries, c.size, len(args.Entries), c.want)
		}
	}
}

// TestLargeEntriesReachAFollower that lacks more of them than fit into a message.
func TestLargeEntriesReachAFollower(t *testing.T) { memnet.Test(t, testLargeEntriesReachAFollower) }

func testLargeEntriesReachAFollower(t *testing.T) {
	s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
		neverElects(cfg)
		cfg.Tuning.DiskStallTimeout = time.Minute // a slow disk must not depose n0
	})
	s.electFirst(0)
	s.allReady()
	s.mustPutAt(0, "k", "before")
	s.allSee("k", "before")
	s.links[0][2].hold(forward)
	value := strings.Repeat("v", messageBytes/3)
	for i := range 10 {
		s.mustPutAt(0, "k", fmt.Sprint(i, value))
	}
	s.links[0][2].release(forward)
	s.allSee("k", fmt.Sprint(9, value))
}

func TestMemorySetsCacheAndMessageSize(t *testing.T) {
	for _, c := range []struct {
		bytes, cache uint64
		entries      int
	}{{28 << 20, 7 << 20, 7}, {1 << 30, 32 << 20, 64}, {1 << 20, 256 << 10, 4}} {
		if got := DefaultTuning().WithMemory(c.bytes); got.LogCacheBytes != c.cache || got.MaxAppendEntries != c.entries || got.Validate() != nil {
			t.Errorf("%d bytes: cache %d, entries %d, %v", c.bytes, got.LogCacheBytes, got.MaxAppendEntries, got.Validate())
		}
	}
	given := DefaultTuning()
	given.LogCacheBytes, given.MaxAppendEntries = 1, 2
	if got := given.WithMemory(1 << 30); got != given {
		t.Errorf("what was given is changed: %+v", got)
	}
}
