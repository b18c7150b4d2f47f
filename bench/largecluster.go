package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/bench/load"
	"github.com/kvorum/kvorum/bench/report"
)

const (
	largeCluster = "large-cluster"
	// idleWindow is how long idle nodes are measured. It is twice the longest period of a node's
	// background work.
	idleWindow = 40 * time.Second
)

// largeClusterScenario compares the CPU time of idle nodes in a cluster of 3 nodes and in a cluster
// of 30. In both clusters each node has six replicas.
func (o *options) largeClusterScenario() scenario {
	var sides []side
	for _, nodes := range []int{3, 30} {
		d := o.side(load.Get, 1).as(fmt.Sprint(nodes))
		d.layout.Nodes, d.shards = nodes, 2*nodes
		sides = append(sides, d.on("kvorum", "secure")...)
	}
	return scenario{largeCluster, oneByOne(measureIdleNodes), sides}
}

func measureIdleNodes(ctx context.Context, t trial) (values, error) {
	leaders, err := t.cluster.Leaders(ctx)
	if err = errors.Join(err, load.Sleep(ctx, 5*settleTime)); err != nil {
		return nil, err
	}
	var manager float64 // CPU time of the node that leads shard 0; that shard owns slot 0, so the node is Addresses[0]
	var others []float64
	err = t.profiled(func() error {
		var before []time.Duration
		for _, n := range t.cluster.Nodes {
			before = append(before, n.CPU())
		}
		if err := errors.Join(load.Sleep(ctx, idleWindow), t.cluster.CheckAlive()); err != nil {
			return err
		}
		for i, n := range t.cluster.Nodes {
			if used := 1e3 * (n.CPU() - before[i]).Seconds() / idleWindow.Seconds(); n.Address == leaders.Addresses[0] {
				manager = used
			} else {
				others = append(others, used)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if now, err := t.cluster.Leaders(ctx); err != nil || !slices.Equal(now.Addresses, leaders.Addresses) {
		return nil, errors.Join(errors.New("leaders have changed, so the cluster was not idle"), err)
	}
	slices.Sort(others)
	return values{
		report.IdleNode:        others[len(others)/2],
		report.BusiestIdleNode: slices.Max(others),
		report.IdleManager:     manager,
	}, nil
}
