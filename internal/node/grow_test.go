package node_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// eventually waits until the plan of the cluster is as wanted.
func (c *cluster) eventually(what string, holds func(wire.PlacementPlan) bool) {
	c.t.Helper()
	var last wire.PlacementPlan
	next := time.Tick(100 * time.Millisecond)
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); <-next {
		plan, err := c.client.Plan(c.t.Context())
		if err == nil && holds(plan) {
			return
		}
		last = plan
	}
	c.t.Fatalf("%s: not within a minute; the plan is %+v", what, last)
}

// replicasOn waits until a node has at least so many replicas, and no shard has to move.
func (c *cluster) replicasOn(node string, least int) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("%d replicas on %s", least, node), func(plan wire.PlacementPlan) bool {
		for _, n := range plan.Nodes {
			if n.Name == node {
				return n.UnreachableSeconds == 0 && n.Replicas >= least && len(plan.Blocked) == 0 && !copies(plan)
			}
		}
		return false
	})
}

// copies reports whether replicas are still to be made.
func copies(plan wire.PlacementPlan) bool {
	for _, s := range plan.Steps {
		if s.Reason != "" && s.Bytes > 0 {
			return true
		}
	}
	return false
}

// split splits a shard and waits until that is finished.
func (c *cluster) split(shard wire.Shard) {
	c.t.Helper()
	reply, err := c.client.SplitShard(c.t.Context(), shard)
	if err != nil {
		c.t.Fatal(err)
	}
	c.eventually(fmt.Sprintf("shard %d", reply.NewShard), func(plan wire.PlacementPlan) bool {
		table, err := c.client.Table(c.t.Context())
		return err == nil && len(table.Splits) == 0 && len(table.Shards[reply.NewShard]) > 0
	})
}

// counter is a client that writes rising numbers to its own key, and reads each back.
type counter struct {
	key     string
	pause   time.Duration // after each read; virtual time stands still without one
	written int           // the last number that was acknowledged
}

// run ends with ctx. Nobody else writes the key, so a read gives the last number that was
// acknowledged, or a later one whose outcome was unknown.
func (w *counter) run(ctx context.Context, kv *client.Client) error {
	for tried := w.written + 1; ctx.Err() == nil; tried++ {
		_, err := kv.Put(context.WithoutCancel(ctx), w.key, []byte(strconv.Itoa(tried)))
		switch {
		case err == nil:
			w.written = tried
		case !errors.Is(err, client.ErrUnknownOutcome):
			return fmt.Errorf("write of %d: %w", tried, err)
		}
		if err := w.check(kv, tried); err != nil {
			return err
		}
		time.Sleep(w.pause)
	}
	return nil
}

func (w *counter) check(kv *client.Client, tried int) error {
	item, err := kv.Get(context.Background(), w.key)
	if err != nil {
		return fmt.Errorf("read of %s: %w", w.key, err)
	}
	if got, err := strconv.Atoi(string(item.Value)); err != nil || got < w.written || got > tried {
		return fmt.Errorf("%s is %q, want %d, and at most %d", w.key, item.Value, w.written, tried)
	}
	return nil
}

// TestNothingIsLostWhileTheClusterChanges: shards split, a node joins, one loses its disk, and one
// is drained and removed, while clients write and read.
func TestNothingIsLostWhileTheClusterChanges(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		changeWhileClientsWrite(t, newCluster(t, inMemory(3, node.Config{})), 100*time.Millisecond)
	})
}

func changeWhileClientsWrite(t *testing.T, c *cluster, pause time.Duration) {
	c.replicasOn("n3", 2)
	counters := make([]counter, 8)
	errs := make([]error, len(counters))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var running sync.WaitGroup
	for i := range counters {
		counters[i] = counter{key: "counter-" + string(rune('a'+i)), pause: pause}
		running.Go(func() { errs[i] = counters[i].run(ctx, c.client) })
	}

	c.split(0)
	c.Add().Start()
	c.replicasOn("n4", 2)

	c.Node("n2").Wipe()
	c.Node("n2").NewPorts()
	c.Node("n2").Start()
	c.replicasOn("n2", 2)
	c.split(1)

	if _, err := c.client.DrainNode(t.Context(), "n3", false); err != nil {
		t.Fatal(err)
	}
	c.eventually("n3 to be empty", func(plan wire.PlacementPlan) bool {
		for _, n := range plan.Nodes {
			if n.Name == "n3" {
				return n.Draining && n.Replicas == 0
			}
		}
		return false
	})
	if _, err := c.client.RemoveNode(t.Context(), "n3"); err != nil {
		t.Fatal(err)
	}
	c.Node("n3").Stop()

	cancel()
	running.Wait()
	for i, w := range counters {
		if err := errors.Join(errs[i], w.check(c.client, w.written+1)); err != nil {
			t.Error(err)
		}
		if w.written < 10 {
			t.Errorf("%s was written only %d times", w.key, w.written)
		}
	}
}
