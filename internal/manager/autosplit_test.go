package manager

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/store"
)

// busyCluster has one shard on three nodes, and looks at it every second.
type busyCluster struct {
	*fakeCluster
	observer *observer
	splits   *autoSplitter
	refusal  error // of a division
	asked    int   // for a division
}

func newBusyCluster() *busyCluster {
	c := &busyCluster{fakeCluster: newFakeCluster("a", "b", "c")}
	c.routing.Table.Settings.AutoSplit = true
	c.observer = &observer{dir: c, replaceAfter: time.Hour}
	c.splits = &autoSplitter{
		shards:  c,
		limits:  SplitLimits{Load: 5000, After: 5 * time.Minute},
		timeout: time.Second,
		log:     discardLog(),
	}
	c.splits.divide = func(context.Context, placement.Split) (store.Split, error) {
		c.asked++
		return store.Split{}, c.refusal
	}
	return c
}

// run returns how many splits have begun so far.
func (c *busyCluster) run(length time.Duration, perSecond uint64) int {
	for range length / time.Second {
		time.Sleep(time.Second)
		c.leader.status.Operations += perSecond
		o := c.observer.observe(context.Background())
		c.splits.noteLoads(&o, &c.observer.loads, time.Now())
		c.splits.splitIfNeeded(context.Background(), o)
	}
	return len(c.leader.changes)
}

func TestOnlyLastingLoadSplitsAShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBusyCluster()
		for range 3 {
			if c.run(3*time.Minute, 10_000); c.run(3*time.Minute, 0) > 0 {
				t.Fatal("a load of three minutes has split the shard")
			}
		}
		if n := c.run(7*time.Minute, 10_000); n != 1 || c.leader.changes[0] != store.CommandPlanAutomaticSplit {
			t.Fatalf("after seven minutes: %v", c.leader.changes)
		}
		shown := c.splits.describe(time.Now())
		if len(shown) != 1 || shown[0].Reason == "" || len(c.splits.describe(time.Now().Add(time.Hour))) > 0 {
			t.Errorf("the plan has %+v", shown)
		}
	})
}

func TestNoAutomaticSplit(t *testing.T) {
	for name, change := range map[string]func(*busyCluster){
		"it is turned off": func(c *busyCluster) { c.routing.Table.Settings.AutoSplit = false },
		"another split goes on": func(c *busyCluster) {
			c.routing.Table.Splits = []wire.Split{{Shard: 5, NewShard: 6}}
		},
		"a replica catches up":  func(c *busyCluster) { c.nodes["c"].status.Ready = false },
		"a shard has no leader": func(c *busyCluster) { c.routing.Table.Slots = []wire.Shard{0, 1} },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newBusyCluster()
			if change(c); c.run(7*time.Minute, 10_000) > 0 {
				t.Errorf("a split begins although %s", name)
			}
		})
	}
}

func TestSplitThatWouldNotHelpIsShownAndSeldomTried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBusyCluster()
		c.refusal = wire.Errorf(wire.CodeConflict, "one key")
		if n := c.run(12*time.Minute, 10_000); n > 0 || c.asked != 2 {
			t.Errorf("%d splits, %d attempts", n, c.asked)
		}
		if shown := c.splits.describe(time.Now()); len(shown) != 1 || shown[0].Refusal != "one key" {
			t.Errorf("the plan has %+v", shown)
		}
	})
}
