package controller

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// TestSnapshotRestartAndCatchUp: a node restarts from a snapshot, and one that fell behind the log
// gets one.
func TestSnapshotRestartAndCatchUp(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, func(_ int, cfg *Config) { cfg.Tuning.TrailingLogs = 2 })
		s.lead(0)
		s.mustPut("early", "1")
		s.allSee("early", "1")
		s.stop(2)
		for n := range 40 {
			s.mustPut(fmt.Sprint("k", n), "v")
		}
		s.allSee("k39", "v")
		for i := range 2 {
			at, err := s.nodes[i].Snapshot(context.Background())
			must(t, err)
			time.Sleep(time.Millisecond)                            // raft names snapshots by index and time
			again, err := s.nodes[i].Snapshot(context.Background()) // perhaps nothing new
			must(t, err)
			if at == 0 || again < at || s.nodes[i].Status().SnapshotIndex < at {
				t.Fatalf("n%d: snapshots at %d and %d, status says %d", i, at, again, s.nodes[i].Status().SnapshotIndex)
			}
		}
		s.start(2)
		s.allSee("k39", "v")
		if s.nodes[2].fsm.restores.Load() == 0 {
			t.Fatal("n2 caught up without a snapshot: nothing to see")
		}
		// now n2's log begins anew behind the snapshot: no damage
		s.mustPut("behind", "v")
		s.allSee("behind", "v")
		for i := range s.nodes {
			s.stop(i)
		}
		for i := range s.nodes {
			s.start(i)
		}
		s.mustPut("after", "2")
		s.allSee("after", "2")
		digest := s.nodes[0].View().Digest()
		for i := range s.nodes {
			if value(s.nodes[i].View(), "early") != "1" || value(s.nodes[i].View(), "k39") != "v" {
				t.Fatalf("n%d lost data", i)
			}
			eventually(t, "equal digests", func() bool { return s.nodes[i].View().Digest() == digest })
		}
	})
}

// TestSnapshotIfLarge: the log is bounded in bytes, whatever its number of entries, and so is what
// trails a snapshot.
func TestSnapshotIfLarge(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, func(_ int, cfg *Config) {
			cfg.Tuning.SnapshotBytes, cfg.Tuning.TrailingBytes = 256<<10, 64<<10
		})
		s.leader()
		for n := range 40 {
			s.mustPut(fmt.Sprint("k", n%4), strings.Repeat("x", 16<<10))
		}
		for i, c := range s.nodes {
			eventually(t, fmt.Sprintf("n%d to take a snapshot", i), func() bool { return c.Status().SnapshotIndex > 0 })
			eventually(t, fmt.Sprintf("n%d to drop old entries", i), func() bool {
				first, err := c.stores.Log.FirstIndex()
				return err == nil && first > 1
			})
		}
		if _, err := s.get(0, "k0", wire.Linearizable); err != nil {
			t.Fatal(err)
		}
	})
}

// TestTuningDefaults: the struct tags, which the program's flags come from, and DefaultTuning say
// the same.
func TestTuningDefaults(t *testing.T) {
	tuning := DefaultTuning()
	must(t, tuning.Validate())
	v := reflect.ValueOf(tuning)
	for i := range v.NumField() {
		field := v.Type().Field(i)
		text := fmt.Sprint(v.Field(i).Interface())
		want := field.Tag.Get("default")
		if d, ok := v.Field(i).Interface().(time.Duration); ok {
			parsed, err := time.ParseDuration(want)
			must(t, err)
			text, want = d.String(), parsed.String()
		}
		if text != want || field.Tag.Get("name") == "" || field.Tag.Get("help") == "" {
			t.Errorf("%s: DefaultTuning says %s, the tag %q (name %q)", field.Name, text, want, field.Tag.Get("name"))
		}
	}
	if err := (Tuning{}).Validate(); err == nil {
		t.Error("a zero Tuning is accepted")
	}
}

func TestDamagedSnapshotIsNotRestored(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		s.mustPut("k", "the value")
		c := s.nodes[s.leader()]
		_, err := c.Snapshot(t.Context())
		must(t, err)
		list, err := c.stores.Snapshots.List()
		must(t, err)
		path := filepath.Join(s.directories[0], "snapshots", list[0].ID, "state.bin")
		content, err := os.ReadFile(path)
		must(t, err)
		must(t, os.WriteFile(path, bytes.Replace(content, []byte("the value"), []byte("the valud"), 1), 0o600))

		_, state, err := c.stores.Snapshots.OpenForRestore(list[0].ID)
		must(t, err)
		if err := c.fsm.Restore(state); !errors.Is(err, store.ErrSnapshot) {
			t.Errorf("restored by a starting raft: %v", err)
		}
	})
}

// heldDeletion is a log whose deletions hang at a gate.
type heldDeletion struct {
	raft.LogStore
	gate *gate
}

func (l heldDeletion) DeleteRange(low, high uint64) error { return gatedLog(l).DeleteRange(low, high) }

func TestStatusShowsSnapshotWhileItIsSent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, func(i int, cfg *Config) {
			cfg.Tuning.TrailingLogs = 1
			if i > 0 {
				neverElects(cfg)
			}
		})
		s.lead(0)
		s.mustPut("early", "1")
		s.allSee("early", "1")
		s.stop(2)
		for n := range 20 {
			s.mustPut(fmt.Sprint("k", n), "v")
		}
		leader := s.nodes[0]
		_, err := leader.Snapshot(t.Context())
		must(t, err)
		// The follower cannot finish the snapshot, as its disk hangs when it shortens its log.
		disk := &gate{}
		t.Cleanup(disk.release)
		s.prepared = func(_ int, c *Controller) { c.stores.Log.LogStore = heldDeletion{c.stores.Log.LogStore, disk} }
		disk.hold()
		s.start(2)
		eventually(t, "all bytes of a snapshot to be sent", func() bool {
			f, _ := leader.Status().Follower("n2")
			return f.SnapshotBytes > 0 && f.SnapshotSentBytes == f.SnapshotBytes && f.Copies == 1
		})
		disk.release()
		eventually(t, "the follower to be up to date", func() bool {
			f, _ := leader.Status().Follower("n2")
			return f == wire.Follower{ID: "n2"}
		})
	})
}

// The leader takes newer snapshots while the follower is still loading the first snapshot.
func TestG28LogAfterASnapshotInTransitIsKept(t *testing.T) {
	for name, test := range map[string]struct {
		valueBytes   int
		wantRestores uint64
	}{"little log": {10, 1}, "more log than the limit": {32 << 10, 2}} {
		memnet.Run(t, name, func(t *testing.T) {
			s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
				cfg.Tuning.TrailingLogs, cfg.Tuning.LogLeastBytes = 2, 64<<10
			})
			s.lead(0)
			s.stop(2)
			leader := s.nodes[0]
			writeAndCompact := func(value string) {
				for range 10 {
					s.mustPut("k", value)
				}
				_, err := leader.Snapshot(t.Context())
				must(t, err)
			}
			writeAndCompact("first")
			disk := &gate{}
			t.Cleanup(disk.release)
			s.prepared = func(_ int, c *Controller) {
				c.stores.Log.LogStore = heldDeletion{c.stores.Log.LogStore, disk}
			}
			disk.hold()
			s.start(2)
			eventually(t, "the snapshot to be restored", func() bool { return s.nodes[2].fsm.restores.Load() == 1 })
			for range 3 {
				writeAndCompact(strings.Repeat("x", test.valueBytes))
				time.Sleep(10 * time.Second)
			}
			if f, _ := leader.Status().Follower("n2"); f.LagSeconds < 10 {
				t.Errorf("after 30 s the leader reports %+v", f)
			}
			disk.release()
			s.mustPut("k", "last")
			s.allSee("k", "last")
			if restores := s.nodes[2].fsm.restores.Load(); restores != test.wantRestores {
				t.Errorf("the follower has restored %d snapshots, want %d", restores, test.wantRestores)
			}
		})
	}
}

// TestLargeEntriesReachAFollower that lacks more of them than fit into a message.
func TestLargeEntriesReachAFollower(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
			neverElects(cfg)
			cfg.Tuning.DiskStallTimeout = time.Minute // a slow disk must not depose n0
		})
		s.electFirst(0)
		s.allReady()
		s.mustPutAt(0, "k", "before")
		s.allSee("k", "before")
		s.links[0][2].hold(forward)
		value := strings.Repeat("v", 700<<10) // a third of a message
		for i := range 10 {
			s.mustPutAt(0, "k", fmt.Sprint(i, value))
		}
		s.links[0][2].release(forward)
		s.allSee("k", fmt.Sprint(9, value))
	})
}

func TestMemorySetsCacheAndMessageSize(t *testing.T) {
	for _, c := range []struct {
		bytes, cache uint64
		entries      int
	}{{28 << 20, 7 << 20, 7}, {1 << 30, 16 << 20, 64}, {1 << 20, 256 << 10, 4}} {
		got := DefaultTuning().WithMemory(c.bytes)
		if got.LogCacheBytes != c.cache || got.MaxAppendEntries != c.entries || got.Validate() != nil {
			t.Errorf("%d bytes: cache %d, entries %d, %v",
				c.bytes, got.LogCacheBytes, got.MaxAppendEntries, got.Validate())
		}
	}
	given := DefaultTuning()
	given.LogCacheBytes, given.MaxAppendEntries = 1, 2
	if got := given.WithMemory(1 << 30); got != given {
		t.Errorf("what was given is changed: %+v", got)
	}
}
