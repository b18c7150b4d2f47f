package growth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// upgradeAll upgrades the nodes one after another, as docs/operate.md describes. Then it splits a
// shard, to show that the new release can not only start from the data of the previous release but
// also work with it.
func upgradeAll(ctx context.Context, r *run) error {
	r.upgrades, r.restarts = true, true
	u, err := r.underLoad(ctx, firstShards, false, func(c *cluster.Cluster) error {
		for _, n := range c.Nodes {
			if err := r.upgrade(ctx, n); err != nil {
				return err
			}
			if err := r.leadInTurn(ctx, c); err != nil {
				return err
			}
		}
		if _, err := c.Nodes[0].Split(ctx, 0, ""); err != nil {
			return err
		}
		if err := waitWhole(ctx, c.Nodes[0], firstShards+1); err != nil {
			return err
		}
		alarms, err := c.Alarms()
		if len(alarms) > 0 {
			err = errors.Join(err, fmt.Errorf("%q", alarms))
		}
		return err
	})
	if err != nil {
		return err
	}
	r.addWaits(u)
	return nil
}

// upgrade restarts a node with the new program. It is an error if its version stays the same.
func (r *run) upgrade(ctx context.Context, n *cluster.Node) error {
	before, err := waitMayStop(ctx, n)
	if err != nil {
		return err
	}
	n.SetProgram(r.Program)
	if err := restart(ctx, n); err != nil {
		return err
	}
	after, err := waitMayStop(ctx, n)
	if err != nil {
		return err
	}
	if after == before {
		return fmt.Errorf("both programs have the version %s", before)
	}
	r.Say("%s had version %s and has %s", n.Name, before, after)
	return nil
}

// waitMayStop waits until the node can be stopped safely, as 'kvorum cluster upgrade-check' decides
// it, and returns the version of the node.
func waitMayStop(ctx context.Context, n *cluster.Node) (version string, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err = cluster.WaitFor(ctx, "the others to be able to go on without "+n.Name, func(ctx context.Context) error {
		plan, err := n.Plan(ctx)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(plan.Nodes, func(p wire.PlacementNode) bool { return p.Name == n.Name })
		if at < 0 || plan.Nodes[at].Version == "" {
			return errors.New("the plan does not have its version")
		}
		version = plan.Nodes[at].Version
		if reason := plan.Nodes[at].MayNotStop; reason != "" {
			return errors.New(reason)
		}
		return nil
	})
	return version, err
}

// leadInTurn lets each node lead each shard for a while. As a result, the old and the new release
// each get log entries and forwarded requests from the other, and each manages the cluster as the
// leader of shard 0.
func (r *run) leadInTurn(ctx context.Context, c *cluster.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout+r.Baseline)
	defer cancel()
	for turn := range c.Nodes {
		for shard := range firstShards {
			n := c.Nodes[(turn+shard)%len(c.Nodes)]
			err := cluster.WaitFor(ctx, "a change of leader", func(ctx context.Context) error {
				return n.TransferLeader(ctx, wire.Shard(shard))
			})
			if err != nil {
				return err
			}
		}
		if err := cluster.Sleep(ctx, r.Baseline/time.Duration(len(c.Nodes))); err != nil {
			return err
		}
	}
	return nil
}
