package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/kvorum/kvorum/bench/cluster"
	"github.com/kvorum/kvorum/bench/driver"
	"github.com/kvorum/kvorum/bench/load"
	"github.com/kvorum/kvorum/bench/report"
)

// runner measures the rounds of one side.
type runner struct {
	side
	cluster  *cluster.Cluster
	data     *load.Data
	leaders  []string // addresses of the leaders when the pool was opened
	pool     *driver.Pool
	connects bool          // the pool is new in this round
	stall    time.Duration // duration of the slowest request while loading the keys, if this side loaded them
	rounds   []report.Round
}

func (r *runner) round(ctx context.Context, t timing) (report.Round, error) {
	target, err := r.cluster.Leaders(ctx)
	if err != nil {
		return report.Round{}, err
	}
	t.reconnect = t.reconnect || r.entry == haproxy // HAProxy closes connections that are idle between rounds
	if r.pool == nil || !slices.Equal(r.leaders, target.Addresses) {
		if err := r.connect(ctx, target); err != nil {
			return report.Round{}, err
		}
		if !t.reconnect {
			t.warmUp += t.window // for the handshakes
		}
	}
	r.connects = t.reconnect
	if t.reconnect {
		defer r.disconnect()
	}
	if r.beside != nil {
		return r.beside(ctx, r, t)
	}
	return r.measureFor(ctx, t)
}

func (r *runner) connect(ctx context.Context, target driver.Target) (err error) {
	r.disconnect()
	r.leaders = target.Addresses
	switch r.entry {
	case anyNode:
		target = r.cluster.AnyOf(r.cluster.Nodes...)
	case follower:
		target = r.cluster.AnyOf(r.follower())
	case haproxy:
		if target, err = r.cluster.ThroughHAProxy(ctx); err != nil {
			return err
		}
	}
	if r.maxStale > 0 {
		target.GetQuery = "?consistency=bounded&max_stale=" + r.maxStale.String()
	}
	target.NoRetries, target.WriteIDs = r.noRetries, r.writeIDs
	open := r.cluster.Direct
	if r.library {
		open = r.cluster.Library
	}
	r.pool, err = open(target, r.clients)
	return err
}

// follower returns a node that does not lead. The cluster must have one shard.
func (r *runner) follower() *cluster.Node {
	return r.cluster.Nodes[slices.IndexFunc(r.cluster.Nodes, func(n *cluster.Node) bool {
		return n.Address != r.leaders[0]
	})]
}

// chooser returns the Choose of a load.Plan.
func (r *runner) chooser() func(client int) int {
	switch {
	case r.oneKey:
		return func(int) int { return 0 }
	case !r.evenShards:
		return nil
	case r.entry == leader:
		return func(client int) int { return r.data.KeyOfShard(client%r.shards, r.shards) }
	}
	return func(int) int { return r.data.KeyOfShard(rand.IntN(r.shards), r.shards) }
}

func (r *runner) disconnect() {
	if r.pool != nil {
		r.pool.Close()
		r.pool = nil
	}
}

func (r *runner) measureFor(ctx context.Context, t timing) (report.Round, error) {
	return r.measureDuring(ctx, t.warmUp, func() error { return load.Sleep(ctx, t.window) })
}

func (r *runner) measureDuring(ctx context.Context, warmUp time.Duration, window func() error) (report.Round, error) {
	var used usage
	result, err := load.Run(ctx, load.Plan{Clients: r.pool.Clients, Operation: r.operation, Data: r.data,
		Choose: r.chooser(), Connects: r.connects, WarmUp: warmUp, Pause: r.pause,
		Window: func() (err error) {
			used, err = usageDuring(r.cluster, window)
			return err
		}})
	if err = errors.Join(err, r.cluster.CheckAlive()); err != nil {
		return report.Round{}, err
	}
	round := newRound(result, used)
	round.Values[report.Resident], _, err = residentMegabytes(r.cluster)
	return round, err
}

// usage is CPU time, and the kilobytes that were written to disk.
type usage struct {
	servers, generator, idle time.Duration
	written                  int
}

func readUsage(c *cluster.Cluster) (usage, error) {
	idle, idleErr := cluster.MachineIdle()
	written, err := cluster.MachineWritten()
	return usage{c.CPU(), cluster.ProcessCPU(os.Getpid()), idle, written}, errors.Join(idleErr, err)
}

func usageDuring(c *cluster.Cluster, window func() error) (usage, error) {
	a, err := readUsage(c)
	if err = errors.Join(err, window()); err != nil {
		return usage{}, err
	}
	b, err := readUsage(c)
	return usage{b.servers - a.servers, b.generator - a.generator, b.idle - a.idle, b.written - a.written}, err
}

func newRound(result load.Result, used usage) report.Round {
	operations, machine := float64(result.Operations), float64(result.Elapsed)*float64(runtime.NumCPU())
	values := map[report.Metric]float64{
		report.Window:  result.Elapsed.Seconds(),
		report.Rate:    operations / result.Elapsed.Seconds(),
		report.Median:  1e3 * load.Quantile(result.Latencies, 0.5).Seconds(),
		report.P99:     1e3 * load.Quantile(result.Latencies, 0.99).Seconds(),
		report.Slowest: 1e3 * load.Quantile(result.Latencies, 1).Seconds(),
		report.Idle:    100 * float64(used.idle) / machine,
		report.Others:  max(0, 100-100*float64(used.idle+used.servers+used.generator)/machine),
	}
	if operations > 0 {
		values[report.Written] = float64(used.written) / operations
		values[report.ServerCPU] = 1e6 * used.servers.Seconds() / operations
		values[report.GeneratorCPU] = 1e6 * used.generator.Seconds() / operations
	}
	if result.Connecting > 0 {
		values[report.Connecting] = result.Connecting.Seconds()
	}
	if len(result.Refusals) > 0 {
		values[report.Refused] = float64(len(result.Refusals))
		values[report.RefusalP99] = 1e3 * load.Quantile(result.Refusals, 0.99).Seconds()
	}
	return report.Round{Values: values, Errors: result.Errors}
}
