package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// maxOperationTime is the maximum duration of an operation: a little more than the longest timeout
// of a client.
const maxOperationTime = 12 * time.Second

// startHistoryClients starts the clients whose operations are checked for linearizability.
func (w *Simulation) startHistoryClients(end timeline.Time) *client {
	c := w.Workload
	clients := w.startClient(w.clientHost, w.endpoints(w.entrances()), "-clients", fmt.Sprint(c.Clients), "-bound", fmt.Sprint(c.Bound), "-seed", fmt.Sprint(w.Seed),
		"-pause", time.Duration(c.Pause).String(), "-keys", fmt.Sprint(c.Keys), "-value-bytes", fmt.Sprint(c.ValueBytes),
		"-operations", fmt.Sprint(c.Operations), "-rate", fmt.Sprint(c.Rate), "-tick", time.Duration(c.Tick).String(), "-for", end.Sub(w.timeline.Now()).String(),
		fmt.Sprintf("-shared=%v", c.Shared), fmt.Sprintf("-backups=%v", c.Has(workload.FeatureBackups)), fmt.Sprintf("-restore=%v", c.Has(workload.FeatureRestore)))
	clients.machine.MemoryHash = w.memoryHash
	return clients
}

// endHistoryClients waits for their last operations. Call it when the faults have ended.
func (w *Simulation) endHistoryClients(clients *client) {
	w.awaitClient(clients, maxOperationTime)
	for i := range w.history.ops {
		if o := &w.history.ops[i]; o.Return != lin.NoReturn && o.Return-o.Call > int64(maxOperationTime) {
			w.fail("operations end", fmt.Sprintf("it took %s: %s", time.Duration(o.Return-o.Call), o))
		}
	}
	clients.machine.HashMemory(w.memoryHash) // if it has ended, it was hashed then
	clients.machine.Kill()
}

// catchUpTime is for the cluster to recover, and for clients to leave connections that are silent.
const catchUpTime = convergenceTime + 15*time.Second

// startApplications starts the programs of the features. It returns nil if there are none. A
// restore needs an empty cluster, so the simulation first runs until that has ended.
func (w *Simulation) startApplications(end timeline.Time) *client {
	c := w.Workload
	if len(c.ApplicationFeatures()) == 0 {
		return nil
	}
	if c.Has(workload.FeatureRestore) {
		w.advance(end, func() bool { return len(w.history.ops) > 0 && w.history.ops[0].Return != lin.NoReturn })
	}
	return w.startClient(w.clientHost, w.endpoints(w.entrances()), "-action", "applications "+strings.Join(c.Features, ","), "-seed", fmt.Sprint(w.Seed),
		"-pause", time.Duration(c.FeaturePause).String(), "-tick", time.Duration(c.Tick).String(), "-for", end.Sub(w.timeline.Now()).String(), "-catch-up", catchUpTime.String())
}

// endApplications waits for the applications. They get catchUpTime for each of these: missing
// successes, their last writes, and the last events of their watches.
func (w *Simulation) endApplications(a *client) {
	if a == nil {
		return
	}
	w.awaitClient(a, 3*(catchUpTime+maxOperationTime))
	w.takeApplicationsReport(a.replies)
	a.machine.Kill()
}

// awaitClient runs the simulation until a client has ended, which it must do in time.
func (w *Simulation) awaitClient(c *client, limit time.Duration) {
	w.advance(w.timeline.Now().Add(limit), func() bool { return c.done })
	switch {
	case !c.done:
		w.fail("operations end", fmt.Sprintf("clients still wait %s after the last fault", limit))
	case c.code != 0:
		w.fail("exit", "the program of the clients: "+c.lastOutput())
	}
}

// A run needs MinWrites acknowledged writes in its history, and minWritesWithFaults of them before
// the faults end.
const (
	MinWrites           = 50
	minWritesWithFaults = 5
)

// whyVacuous says why the run proves too little, or returns "". A feature that achieves too little
// is a failure: see workload.FeatureProgress.
func (w *Simulation) whyVacuous() string {
	if n := w.history.writes(); n < MinWrites {
		return fmt.Sprintf("%d writes were acknowledged, fewer than %d", n, MinWrites)
	}
	if n := w.writesWithFaults; n < minWritesWithFaults {
		return fmt.Sprintf("%d writes were acknowledged before the faults ended, fewer than %d", n, minWritesWithFaults)
	}
	return ""
}
