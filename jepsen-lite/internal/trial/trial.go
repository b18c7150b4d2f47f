package trial

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	lin "github.com/kvorum/kvorum/linearizability"
)

func (c *Config) fillDefaults() {
	if c.limits == (limits{}) {
		c.limits = defaultLimits()
	}
	if c.Say == nil {
		c.Say = func(string, ...any) {}
	}
}

// Run runs the trial. The Result is nil if the cluster could not be created or started. Otherwise
// it has all findings, and an error says which files of the directory could not be written.
//
// Whatever the nodes do, Run returns within Config.Time plus 2 minutes, not counting the build of
// images, and within 10 s after ctx ends. It then judges the history that it has. Goroutines that
// have missed their deadline may still run.
func Run(ctx context.Context, c Config) (*Result, error) {
	c.fillDefaults()
	p, err := newSystem(ctx, c)
	if err != nil {
		return nil, err
	}
	return runOn(ctx, c, p)
}

// runOn runs the trial on a system that has not started, and closes it.
func runOn(ctx context.Context, c Config, p system) (*Result, error) {
	phase, cancel := c.limits.begin(ctx, c.Time)
	defer cancel()
	closeSystem := func() error {
		return c.limits.await(phase.cleanup, func(context.Context) error { return p.close(phase.cluster) })
	}
	c.Say("starting %d nodes with %d shards%s",
		c.Nodes, c.Shards, map[bool]string{true: ", HAProxy and a router"}[c.Through == ThroughHAProxy])
	if err := c.limits.awaitRecovery(phase.cluster, p.start); err != nil {
		err = errors.Join(err, closeSystem())
		return nil, fmt.Errorf("the cluster does not start: %w\n%s", err, p.logTails(5))
	}
	rec := NewRecorder()
	r := newResult(c)
	r.clock = rec.Now
	clients := newClients(c, p, rec)
	clients.set.StartWatchers()
	r.faults, r.to = runWorkloadAndFaults(phase.cluster, c, p, clients, rec)
	r.periods = rec.viewer.Periods()
	states, recovered := r.inspect(phase.cluster, c, p, clients)
	history := rec.History()

	c.Say("%6.1fs removing the cluster", seconds(rec.Now()))
	go clients.set.StopWatchers() // what they see from now on is not judged
	r.succeeded(phase.cluster, "the shutdown", closeSystem())
	alarms, err := p.alarms()
	r.succeeded(phase.cluster, "reading the logs", err)
	r.Findings = append(r.Findings, alarms...)

	known := order{why: "the final state of the cluster is not known"}
	if recovered && len(r.unfinished) == 0 {
		known = r.checkFinalState(phase.check, p, states, history, clients.lists)
	}
	r.check(phase.check, c, history, clients, known)
	r.Interrupted = ctx.Err() != nil
	r.conclude(c, known)
	return r, c.limits.await(phase.report, func(context.Context) error { return r.writeFiles(c, history, known) })
}

// inspect waits for the clients, repairs the cluster and reads its final state. recovered says
// whether all keys were read.
func (r *Result) inspect(
	ctx context.Context, c Config, p system, clients *clients,
) (states []replicaState, recovered bool) {
	c.Say("%6.1fs stopping the clients, repairing, and reading everything at %d endpoints",
		seconds(r.to), len(p.everyEndpoint()))
	if r.succeeded(ctx, "the work of the clients", clients.wait(ctx)) {
		r.Applications = clients.report
		recovered = r.succeeded(ctx, "the recovery", c.limits.awaitRecovery(ctx, p.repair)) &&
			r.succeeded(ctx, "the final read", clients.readAll(ctx, p.everyEndpoint()))
	}
	replies := clients.unexpectedReplies()
	if recovered && r.succeeded(ctx, "the check of the set", r.checkSet(ctx, c, clients.set)) {
		replies = clients.unexpectedReplies()
	}
	r.Findings = append(replies, r.Findings...)
	if !recovered {
		return nil, false
	}
	states, err := waitUntilCaughtUp(ctx, c, p)
	r.succeeded(ctx, "the comparison of the replicas", err)
	return states, true
}

// checkFinalState checks the lists, and returns the order in which the shards executed all writes.
func (r *Result) checkFinalState(
	ctx context.Context, p system, states []replicaState, h lin.History, lists []string,
) order {
	var known order
	err := cluster.Await(ctx, func() error {
		known = p.order(states)
		known.findings = append(judgeLists(h.Operations, lists), known.findings...)
		return nil
	})
	if !r.succeeded(ctx, "the check of lists and disks", err) {
		return order{why: err.Error()}
	}
	r.Findings = append(r.Findings, known.findings...)
	return known
}

// checkSet gives the watchers of the set as much time to catch up as the cluster has to recover.
func (r *Result) checkSet(ctx context.Context, c Config, set *workload.Set) error {
	var n workload.SetCounts
	err := c.limits.awaitRecovery(ctx, func(limited context.Context) error {
		n = set.Check(limited)
		return context.Cause(ctx)
	})
	if err == nil {
		r.Set = n
		c.Say("the set: %d adds and %d deletes acknowledged; %d watchers saw %d changes and %d gaps",
			n.Adds, n.Deletes, n.Watchers, n.Changes, n.Gaps)
	}
	return err
}

// progressEvery is the time between two progress messages if nothing else happens.
const progressEvery = 10 * time.Second

// runWorkloadAndFaults runs the clients and injects the faults of the schedule. It ends after the
// planned time, or after the last fault if that is later. until is the time at which the clients
// were told to stop.
func runWorkloadAndFaults(
	ctx context.Context, c Config, p system, clients *clients, rec *Recorder,
) (all []InjectedFault, until int64) {
	working, stop := context.WithCancel(ctx)
	defer stop()
	worked := make(chan struct{})
	go func() { // ends with working; waited for below
		defer close(worked)
		clients.run(working)
	}()
	injected := make(chan []InjectedFault, 1)
	go func() { injected <- newInjector(c, rec.target(p.nemesisTarget()), rec).run(ctx) }() // waited for below
	up := time.NewTimer(c.Time - time.Since(rec.start))
	defer up.Stop()
	tell := time.NewTicker(progressEvery)
	defer tell.Stop()
	for timeUp, over := false, false; !timeUp || !over; {
		select {
		case <-ctx.Done():
			timeUp = true
			if !over {
				all, over = <-injected, true
			}
		case <-up.C:
			timeUp = true
		case all = <-injected:
			over = true
		case <-tell.C:
			outcomes := rec.counts()
			c.Say("%6.1fs of %s: %d applied, %d not applied, %d unknown or under way; %d writes acknowledged",
				seconds(rec.Now()), c.Time,
				outcomes[lin.Applied], outcomes[lin.NotApplied], outcomes[lin.Unknown], clients.written.Load())
		}
	}
	until = rec.Now()
	stop()
	<-worked
	return all, until
}

// waitUntilCaughtUp waits until all replicas of each shard have executed the same entries, and
// returns their states. At this point nobody writes any more.
func waitUntilCaughtUp(ctx context.Context, c Config, p system) (states []replicaState, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.limits.recovery)
	defer cancel()
	err = cluster.WaitFor(ctx, "all replicas to execute the same entries", func(ctx context.Context) error {
		var all []replicaState
		err := cluster.Await(ctx, func() (err error) {
			all, err = p.replicaStates(ctx)
			return err
		})
		if err == nil {
			states, err = all, findLagging(all)
		}
		return err
	})
	return states, err
}

// findLagging returns an error that names a replica that has executed less than another one of its
// shard.
func findLagging(all []replicaState) error {
	furthest := map[wire.Shard]replicaState{}
	for _, s := range all {
		if s.applied >= furthest[s.shard].applied {
			furthest[s.shard] = s
		}
	}
	for _, s := range all {
		if f := furthest[s.shard]; s.applied < f.applied {
			return fmt.Errorf("%s has executed up to entry %d, %s up to %d", s, s.applied, f, f.applied)
		}
	}
	return nil
}

// CheckSocketPath returns an error if the path of the directory is too long for the path of
// HAProxy's admin socket in it. Operating systems allow about 100 bytes.
func CheckSocketPath(out string) error {
	const most, needed = 107, len("/" + dataDirectory + "/haproxy/admin.sock.1234567.tmp")
	path, err := filepath.Abs(out)
	if err == nil && len(path)+needed > most {
		err = errors.New(
			"the path of the directory is too long for HAProxy's socket in it: name a shorter one with --out")
	}
	return err
}
