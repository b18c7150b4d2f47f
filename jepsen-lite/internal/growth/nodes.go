package growth

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// Six shards have 18 replicas, which spread evenly over three and over six nodes.
const shardsOfNodes = 6

// addAndDrainNodes doubles the nodes, and removes the new ones again.
func addAndDrainNodes(ctx context.Context, r *run) error {
	var copied Figure
	u, err := r.underLoad(ctx, shardsOfNodes, true, func(c *cluster.Cluster) (err error) {
		copied, err = r.changeNodes(ctx, c)
		return err
	})
	if err != nil {
		return err
	}
	r.addWaits(u)
	r.addPause(u)
	r.add(copied)
	return nil
}

// changeNodes adds three nodes, then drains and removes them. copied is the amount of data that was
// copied between nodes, as a percentage of the minimum that an even placement requires.
func (r *run) changeNodes(ctx context.Context, c *cluster.Cluster) (copied Figure, err error) {
	seen, err := newCopies(ctx, c)
	if err != nil {
		return copied, err
	}
	for range 3 {
		if _, err := c.Add(); err != nil {
			return copied, err
		}
	}
	start := time.Now()
	if err := seen.untilSettled(ctx, 6); err != nil {
		return copied, err
	}
	r.Say("6 nodes after %.1f s, %d replicas copied", time.Since(start).Seconds(), seen.replicas)
	least := seen.leastToSpread(3)
	for _, n := range c.Nodes[3:] {
		least += seen.bytesOn(n.Name)
		if err := c.Nodes[0].Drain(ctx, n.Name); err != nil {
			return copied, err
		}
	}
	start = time.Now()
	if err := seen.untilSettled(ctx, 3); err != nil {
		return copied, err
	}
	for _, n := range c.Nodes[3:] {
		if err := c.Nodes[0].Remove(ctx, n.Name); err != nil {
			return copied, err
		}
		if _, err := n.Terminate(ctx); err != nil {
			return copied, err
		}
	}
	r.Say("3 nodes again after %.1f s", time.Since(start).Seconds())
	return Figure{
		Name:  "bytes copied, of the least possible",
		Value: 100 * float64(seen.bytes) / float64(least),
		Unit:  "%",
		Bar:   110,
		Note: fmt.Sprintf("%d replicas, %d further snapshots, %.0f MiB",
			seen.replicas, seen.repeated, float64(seen.bytes)/(1<<20)),
	}, nil
}

// replaceDisk kills a node, deletes its data, and starts it again.
func replaceDisk(ctx context.Context, r *run) error {
	var took time.Duration
	_, err := r.underLoad(ctx, firstShards, false, func(c *cluster.Cluster) error {
		victim, start := c.Nodes[2], time.Now()
		if err := errors.Join(victim.Kill(), os.RemoveAll(victim.Data), victim.Start()); err != nil {
			return err
		}
		err := waitWhole(ctx, c.Nodes[0], firstShards)
		took = time.Since(start)
		return err
	})
	if err != nil {
		return err
	}
	r.add(Figure{
		Name:  "until each shard has three replicas again",
		Value: seconds(took),
		Unit:  "s",
		Bar:   60,
		Note:  fmt.Sprintf("%d keys in a shard", r.Keys),
	})
	return nil
}

// restartAll restarts all nodes, one after another, as for an upgrade.
func restartAll(ctx context.Context, r *run) error {
	r.restarts = true
	u, err := r.underLoad(ctx, firstShards, false, func(c *cluster.Cluster) error {
		for _, n := range c.Nodes {
			if err := restart(ctx, n); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	r.addWaits(u)
	return nil
}

// restart stops a node in an orderly way, starts it, and waits until its replicas are ready.
func restart(ctx context.Context, n *cluster.Node) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	exit, err := n.Terminate(ctx)
	if err == nil && exit.Code != 0 {
		err = fmt.Errorf("%s ended with code %d", n.Name, exit.Code)
	}
	if err := errors.Join(err, n.Start()); err != nil {
		return err
	}
	if err := n.WaitReady(ctx); err != nil {
		return err
	}
	return waitWhole(ctx, n, firstShards)
}
