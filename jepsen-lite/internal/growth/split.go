package growth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// splitShards splits all shards twice.
func splitShards(ctx context.Context, r *run) error {
	u, err := r.underLoad(ctx, firstShards, true, func(c *cluster.Cluster) error {
		for shards := firstShards; shards < 12; shards *= 2 {
			start := time.Now()
			if err := splitAll(ctx, c.Nodes[0], shards); err != nil {
				return err
			}
			r.Say("%d shards after %.1f s", 2*shards, time.Since(start).Seconds())
		}
		return cluster.Sleep(ctx, time.Second)
	})
	if err != nil {
		return err
	}
	r.addWaits(u)
	r.addPause(u)
	pauses := handovers(u.operations, probedSlots())
	if len(pauses) == 0 {
		return errors.New("no new shard has acknowledged a write")
	}
	r.add(Figure{Name: "the same while a new shard took the slot over", Value: seconds(slices.Max(pauses)), Unit: "s", Bar: 0.2,
		Note: fmt.Sprintf("median of %d: %.3g s", len(pauses), seconds(pauses[len(pauses)/2]))})
	return nil
}

// splitAll splits each shard, and waits until all new ones are complete.
func splitAll(ctx context.Context, n *cluster.Node, shards int) error {
	for shard := range shards {
		if _, err := n.Split(ctx, uint32(shard)); err != nil {
			return err
		}
	}
	return waitWhole(ctx, n, 2*shards)
}
