package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kvorum/kvorum/bench/cluster"
	"github.com/kvorum/kvorum/bench/load"
	"github.com/kvorum/kvorum/bench/report"
)

// settleTime is how long to wait before memory is measured, so that followers have applied all
// entries.
const settleTime = 2 * time.Second

type values = map[report.Metric]float64

// trial is one side on a new cluster, while no other cluster runs.
type trial struct {
	side
	cluster *cluster.Cluster
	data    *load.Data
	// profiled runs a function, under the profiler if that was asked for.
	profiled func(func() error) error
}

// oneByOne returns a measure function for a scenario. The function measures each side once, on a
// new cluster, one side after another.
func oneByOne(measure func(context.Context, trial) (values, error)) func(
	context.Context, *options, scenario,
) ([]report.Series, error) {
	return func(ctx context.Context, o *options, s scenario) (series []report.Series, err error) {
		for _, d := range s.sides {
			c, err := o.start(ctx, s, d)
			if err != nil {
				return nil, err
			}
			measured, err := measure(ctx, trial{
				d,
				c,
				load.NewData(d.keys, d.valueBytes),
				func(during func() error) error {
					if o.profiles(d) {
						return o.saveProfiles(ctx, s, d, c, during)
					}
					return during()
				},
			})
			c.Close()
			if err != nil {
				return nil, fmt.Errorf("%s: %w", d.name(), err)
			}
			round := report.Round{Values: measured}
			progress("  %-20s %s", d.name(), round)
			series = append(series, report.Series{Scenario: s.name, Side: d.name(), Rounds: []report.Round{round}})
		}
		return series, nil
	}
}

func measureMemory(ctx context.Context, t trial) (values, error) {
	v := values{}
	progress("  loading %d keys into %s", t.keys, t.name())
	err := t.profiled(func() (err error) {
		start := time.Now()
		stall, err := fill(ctx, t.cluster, t.data)
		if err != nil {
			return err
		}
		v[report.Loading], v[report.Stall] = time.Since(start).Seconds(), stall.Seconds()
		if v[report.Resident], _, err = t.settledMegabytes(ctx); err == nil {
			v[report.Anonymous], err = anonymousMegabytes(t.cluster)
		}
		return err
	})
	if err != nil || t.system == "redis" {
		return v, err
	}
	t.cluster.Kill()
	start := time.Now()
	if err := t.cluster.StartNodes(ctx); err != nil {
		return nil, err
	}
	// Send requests to any node, because finding the leaders includes waiting until they are spread
	// evenly over the nodes, which must not count as restart time.
	pool, err := t.cluster.Direct(t.cluster.AnyOf(t.cluster.Nodes...), 1)
	if err != nil {
		return nil, err
	}
	defer pool.Close()
	first := load.Verify(ctx, pool.Clients[0], t.data, 1)
	v[report.Ready] = time.Since(start).Seconds()
	err = errors.Join(first, load.Verify(ctx, pool.Clients[0], t.data, 500))
	if err == nil {
		v[report.Restarted], _, err = t.settledMegabytes(ctx)
	}
	if err == nil {
		v[report.AnonymousRestarted], err = anonymousMegabytes(t.cluster)
	}
	return v, err
}

// measureIdle measures the memory that an idle connection uses. It spreads the connections over all
// nodes, because a node accepts only half as many connections as its limit of open files. Each
// connection carries one get before it becomes idle.
func measureIdle(ctx context.Context, t trial) (values, error) {
	if _, err := fill(ctx, t.cluster, t.data); err != nil {
		return nil, err
	}
	_, before, err := t.settledMegabytes(ctx)
	if err != nil {
		return nil, err
	}
	pool, err := t.cluster.Direct(t.cluster.AnyOf(t.cluster.Nodes...), t.clients)
	if err != nil {
		return nil, err
	}
	defer pool.Close()
	v := values{}
	return v, t.profiled(func() error {
		var connecting errgroup.Group
		connecting.SetLimit(16)
		for _, client := range pool.Clients {
			connecting.Go(func() error { return load.Verify(ctx, client, t.data, 1) })
		}
		if err := connecting.Wait(); err != nil {
			return err
		}
		_, after, err := t.settledMegabytes(ctx)
		v[report.Connection] = 1024 * (after - before) / float64(t.clients)
		return errors.Join(err, t.checkStillConnected())
	})
}

// checkStillConnected returns an error if the servers have closed some of the idle connections,
// which would make their memory use look too low.
func (t trial) checkStillConnected() error {
	open := 0
	for _, n := range t.cluster.Nodes {
		files, err := n.OpenFiles()
		if err != nil {
			return err
		}
		open += files
	}
	if open < t.clients {
		return fmt.Errorf("the servers have kept at most %d of %d connections", open, t.clients)
	}
	return nil
}

func (t trial) settledMegabytes(ctx context.Context) (largest, all float64, err error) {
	if err := errors.Join(load.Sleep(ctx, settleTime), t.cluster.CheckAlive()); err != nil {
		return 0, 0, err
	}
	return residentMegabytes(t.cluster)
}

func residentMegabytes(c *cluster.Cluster) (largest, all float64, err error) {
	for _, n := range c.Nodes {
		bytes, _, err := n.ResidentBytes()
		if err != nil {
			return 0, 0, err
		}
		megabytes := float64(bytes) / (1 << 20)
		largest, all = max(largest, megabytes), all+megabytes
	}
	return largest, all, nil
}

// anonymousMegabytes is the memory of the largest node without the files that it maps.
func anonymousMegabytes(c *cluster.Cluster) (largest float64, err error) {
	for _, n := range c.Nodes {
		all, files, err := n.ResidentBytes()
		if err != nil {
			return 0, err
		}
		largest = max(largest, float64(all-files)/(1<<20))
	}
	return largest, nil
}
