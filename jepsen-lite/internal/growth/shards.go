package growth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/trial"
	lin "github.com/kvorum/kvorum/linearizability"
)

const manyShards = 12

// compareShards measures the puts per second of a cluster with one shard and of a cluster with
// many. The load alternates between the two clusters, and both keep running, so that other activity
// on the host affects both alike.
func compareShards(ctx context.Context, r *run) error {
	one, many, err := r.startBoth(ctx)
	if err != nil {
		return err
	}
	defer one.Close()
	defer many.Close()
	const turns = 3
	var puts [2]int
	wrong := newWrongKeys()
	for turn := range turns {
		for side, c := range []*cluster.Cluster{one, many} {
			operations, err := r.putOnly(ctx, c, turn)
			if err != nil {
				return err
			}
			report := lin.Check(ctx, operations, lin.Options{Timeout: checkTimeout})
			wrong.addWrongKeys(report)
			puts[side] += len(operations) - len(failed(operations))
		}
	}
	speed := func(side int) float64 { return float64(puts[side]) / (r.Baseline * turns).Seconds() }
	r.add(wrong)
	r.add(Figure{
		Name:    fmt.Sprintf("puts per second of %d clients, 12 shards against 1", r.ManyClients),
		Value:   100 * speed(1) / speed(0),
		Unit:    "%",
		Bar:     80,
		AtLeast: true,
		Note:    fmt.Sprintf("%.0f against %.0f", speed(1), speed(0)),
	})
	return nil
}

// startBoth starts a cluster with one shard and one with many, of three nodes each.
func (r *run) startBoth(ctx context.Context) (one, many *cluster.Cluster, err error) {
	if one, err = r.start(ctx, "one", 1, 3); err != nil {
		return nil, nil, err
	}
	if many, err = r.start(ctx, "many", manyShards, 3); err != nil {
		return nil, nil, errors.Join(err, one.Close())
	}
	return one, many, nil
}

// putOnly lets many clients put for a while. Each has its own key.
func (r *run) putOnly(ctx context.Context, c *cluster.Cluster, turn int) ([]lin.Operation, error) {
	recorder := trial.NewRecorder()
	var working []workload.Config
	for client := range r.ManyClients {
		working = append(working, workload.Config{
			Clients:          1,
			First:            client,
			Endpoints:        c.Endpoints(),
			EndpointsOnly:    true,
			Keys:             []string{fmt.Sprintf("m%d-%05d%c", turn, client, lastBytes[client%len(lastBytes)])},
			Pause:            1,
			FullTimeout:      true,
			PutsOnly:         true,
			AttemptTimeout:   operationTimeout,
			OperationTimeout: operationTimeout,
		})
	}
	limited, cancel := context.WithTimeout(ctx, r.Baseline)
	defer cancel()
	results := make(chan error, len(working))
	for _, config := range working {
		go func() { results <- workload.Run(limited, config, recorder) }() // waited for below
	}
	var failures []error
	for range working {
		select {
		case err := <-results:
			failures = append(failures, err)
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return recorder.History().Operations, errors.Join(failures...)
}

// compareIdle measures how much memory and CPU time a node without clients needs for each
// replica beyond the first.
func compareIdle(ctx context.Context, r *run) error {
	one, many, err := r.startBoth(ctx)
	if err != nil {
		return err
	}
	defer one.Close()
	defer many.Close()
	if err := cluster.Sleep(ctx, r.Baseline); err != nil { // let the start-up work finish
		return err
	}
	start := time.Now()
	_, before, err := resourcesOf(one, many)
	if err != nil {
		return err
	}
	if err := cluster.Sleep(ctx, 2*r.Baseline); err != nil {
		return err
	}
	memory, after, err := resourcesOf(one, many)
	if err != nil {
		return err
	}
	replicas := float64(3 * (manyShards - 1))
	cpu := func(side int) float64 {
		return 100 * (after[side] - before[side]).Seconds() / time.Since(start).Seconds()
	}
	const mib = 1 << 20
	r.add(Figure{
		Name:  "memory of an idle replica",
		Value: float64(memory[1]-memory[0]) / replicas / mib,
		Unit:  "MiB",
		Bar:   3,
		Note: fmt.Sprintf("three nodes with 1 replica each %.0f MiB, with %d each %.0f MiB",
			float64(memory[0])/mib, manyShards, float64(memory[1])/mib),
	})
	r.add(Figure{
		Name:  "CPU time of an idle replica",
		Value: (cpu(1) - cpu(0)) / replicas,
		Unit:  "% of a core",
		Bar:   0.1,
		Note:  fmt.Sprintf("three nodes with 1 replica each %.2g %%, with %d each %.2g %%", cpu(0), manyShards, cpu(1)),
	})
	return nil
}

// resourcesOf returns what all nodes of each cluster use together.
func resourcesOf(clusters ...*cluster.Cluster) (memory []int64, used []time.Duration, err error) {
	for _, c := range clusters {
		var bytes int64
		var times time.Duration
		for _, n := range c.Nodes {
			m, t, err := n.Resources()
			if err != nil {
				return nil, nil, err
			}
			bytes, times = bytes+m, times+t
		}
		memory, used = append(memory, bytes), append(used, times)
	}
	return memory, used, nil
}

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
	r.add(Figure{
		Name:  "the same while a new shard took the slot over",
		Value: seconds(slices.Max(pauses)),
		Unit:  "s",
		Bar:   0.2,
		Note:  fmt.Sprintf("median of %d: %.3g s", len(pauses), seconds(pauses[len(pauses)/2])),
	})
	return nil
}

// splitAll splits each shard, and waits until all new ones are complete.
func splitAll(ctx context.Context, n *cluster.Node, shards int) error {
	for shard := range shards {
		if _, err := n.Split(ctx, wire.Shard(shard), ""); err != nil {
			return err
		}
	}
	return waitWhole(ctx, n, 2*shards)
}
