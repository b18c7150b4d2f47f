package trial

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/cluster"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/workload"
)

// Defaults of a Config.
const (
	defaultRecoveryTimeout = time.Minute
	defaultCheckTimeout    = 5 * time.Minute
)

func (c *Config) fillDefaults() {
	if c.RecoveryTimeout == 0 {
		c.RecoveryTimeout = defaultRecoveryTimeout
	}
	if c.CheckTimeout == 0 {
		c.CheckTimeout = defaultCheckTimeout
	}
	if c.Say == nil {
		c.Say = func(string, ...any) {}
	}
}

// Run runs the trial. It returns an error only if there was no trial, because the cluster could not
// be created or started. All findings about the cluster are in the Result, which is also written to
// the folder.
func Run(ctx context.Context, c Config) (*Result, error) {
	c.fillDefaults()
	p, err := newSystem(ctx, c)
	if err != nil {
		return nil, err
	}
	defer p.close() // for early returns; a second call does nothing
	if err := startCluster(ctx, c, p); err != nil {
		return nil, err
	}
	rec := NewRecorder()
	r := newResult(c)
	r.clock = rec.Now
	clients := newClients(c, p, rec)
	clients.set.StartWatchers()
	r.faults, r.to = runWorkloadAndFaults(ctx, c, p, clients, rec)
	r.periods = rec.film.Periods()
	if ctx.Err() != nil {
		r.Interrupted = true
	}
	ctx = context.WithoutCancel(ctx) // after an interrupt, the history until now is still checked
	c.Say("%6.1fs the clients are done: repairing, and reading everything at %d endpoints", seconds(r.to), len(p.everyEndpoint()))
	known := r.inspect(ctx, c, p, clients, rec)
	return r, r.finish(ctx, c, rec.History(), clients, known)
}

// inspect repairs and closes the cluster. It adds problems of the cluster to the findings, and
// returns the order in which the shards executed all writes.
func (r *Result) inspect(ctx context.Context, c Config, p system, clients *clients, rec *Recorder) order {
	err := recoverAll(ctx, c, p, clients, rec)
	recovered := err == nil
	r.addFinding("the cluster did not recover: ", err)
	if recovered {
		r.Set = checkSet(ctx, c, clients.set)
	}
	clients.set.StopWatchers()
	r.Findings = append(clients.unexpectedReplies(), r.Findings...)
	var states []replicaState
	if recovered {
		states, err = waitUntilCaughtUp(ctx, c, p)
		r.addFinding("", err)
	}
	r.addFinding("", p.close())
	alarms, err := p.alarms()
	r.addFinding("", err)
	r.Findings = append(r.Findings, alarms...)
	if !recovered {
		return order{why: "the cluster did not recover"}
	}
	r.Findings = append(r.Findings, judgeLists(rec.History().Operations, clients.lists)...)
	return p.order(states)
}

// checkSet gives the watchers of the set as much time to catch up as the cluster has to recover.
func checkSet(ctx context.Context, c Config, set *workload.Set) workload.SetCounts {
	ctx, cancel := context.WithTimeout(ctx, c.RecoveryTimeout)
	defer cancel()
	n := set.Check(ctx)
	c.Say("the set: %d adds and %d deletes acknowledged; %d watchers saw %d changes and %d gaps", n.Adds, n.Deletes, n.Watchers, n.Changes, n.Gaps)
	return n
}

// startCluster starts the cluster.
func startCluster(ctx context.Context, c Config, p system) error {
	c.Say("starting %d nodes with %d shards%s", c.Nodes, c.Shards, map[bool]string{true: ", HAProxy and a router"}[c.Through == ThroughHAProxy])
	if err := p.prepare(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.RecoveryTimeout)
	defer cancel()
	if err := p.start(ctx); err != nil {
		return fmt.Errorf("the cluster does not start: %w\n%s", err, p.logTails(5))
	}
	return nil
}

// progressEvery is the time between two progress messages if nothing else happens.
const progressEvery = 10 * time.Second

// runWorkloadAndFaults runs the clients and injects the faults of the schedule. It ends after the
// planned time, or after the last fault if that is later. until is the time at which the clients
// were told to stop.
func runWorkloadAndFaults(ctx context.Context, c Config, p system, clients *clients, rec *Recorder) (all []InjectedFault, until int64) {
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
			c.Say("%6.1fs of %s: %d applied, %d not applied, %d unknown or under way; %d writes acknowledged", seconds(rec.Now()), c.Time,
				outcomes[lin.Applied], outcomes[lin.NotApplied], outcomes[lin.Unknown], clients.written.Load())
		}
	}
	until = rec.Now()
	stop()
	<-worked
	return all, until
}

// recoverAll heals all faults and reads every key at every endpoint.
func recoverAll(ctx context.Context, c Config, p system, clients *clients, rec *Recorder) error {
	limited, cancel := context.WithTimeout(ctx, c.RecoveryTimeout)
	defer cancel()
	if err := p.repair(limited); err != nil {
		return err
	}
	limited, cancel = context.WithTimeout(ctx, c.RecoveryTimeout+time.Duration(len(clients.keys())+len(clients.probeKeys))*time.Second)
	defer cancel()
	everywhere := p.everyEndpoint()
	err := workload.ReadAll(limited, workload.Config{Credentials: clients.credentials, Seed: c.Seed, First: clients.next, Endpoints: everywhere, Keys: clients.keys()}, rec)
	// Each key of the probes is read only once, because there are many. The states of all replicas
	// are compared anyway.
	once := workload.Config{Credentials: clients.credentials, Seed: c.Seed, First: clients.next + len(everywhere), Endpoints: everywhere[:1], Keys: clients.probeKeys}
	return errors.Join(err, workload.ReadAll(limited, once, rec))
}

// waitUntilCaughtUp waits until all replicas of each shard have executed the same entries, and
// returns their states. At this point nobody writes any more.
func waitUntilCaughtUp(ctx context.Context, c Config, p system) (states []replicaState, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.RecoveryTimeout)
	defer cancel()
	err = cluster.WaitFor(ctx, "all replicas to execute the same entries", func(ctx context.Context) error {
		all, err := p.replicaStates(ctx)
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
	furthest := map[uint32]replicaState{}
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

// addFinding adds a problem of the cluster to the findings.
func (r *Result) addFinding(what string, err error) {
	if err != nil {
		r.Findings = append(r.Findings, what+err.Error())
	}
}

// CheckSocketPath returns an error if the path of the folder is too long for the path of HAProxy's
// admin socket in it. Operating systems allow about 100 bytes.
func CheckSocketPath(out string) error {
	const most, needed = 107, len("/" + dataFolder + "/haproxy/admin.sock.1234567.tmp")
	path, err := filepath.Abs(out)
	if err == nil && len(path)+needed > most {
		err = errors.New("the path of the folder is too long for HAProxy's socket in it: name a shorter one with --out")
	}
	return err
}
