package oracles

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/shortage"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// The oracles of runs with shortages.
const (
	resourceLimits = "resource-limits"
	modestProgress = "modest-progress"
	honestStatus   = "honest-status"
	ownWork        = "own-work"
	roomIsUsed     = "room-is-used"
	copyEnds       = "copy-ends"
)

func shortageOracles() []Oracle {
	return []Oracle{
		{
			resourceLimits,
			"with shortages: no node exceeds its limits for data, safe retries, requests and connections, " +
				"and its process uses no more memory than these limits explain. Within 65 s after data " +
				"is deleted, the snapshots on each disk are at most ten times as large as the data that is left",
		},
		{
			modestProgress,
			"with shortages: a modest application can overwrite its keys at each node that is ready, and can renew " +
				"its locks, at least once in 15 s plus the time that slow links need for large writes. " +
				"Other applications do not end its watch",
		},
		{honestStatus, "with shortages: if all writes sent to a shard fail for 15 s, the status is not healthy"},
		{
			ownWork,
			"with shortages: the replicas that the cluster copies do not fill a node so far that writes are refused, " +
				"and a stop of a node that the cluster has allowed does not interrupt the writes for 10 s",
		},
		{roomIsUsed, "with shortages: after a node was added, a cluster that is at most 80 % full accepts new keys"},
		{copyEnds, "with shortages: a replica catches up if its link is at least twice as fast as the writes"},
	}
}

// shortageChecker runs the modest application and the operator of package shortage, and passes
// their observations to the oracles of runs with shortages.
type shortageChecker struct {
	circumstances
	observer  *cluster.Client
	progress  *progressChecker
	memory    *memoryChecker
	resources *resourceChecker
}

func newShortageChecker(x *faults.Nemesis, logs *LogChecker) *shortageChecker {
	c := circumstances{Cluster: x.Cluster, nemesis: x, reported: map[string]bool{}}
	resources := &resourceChecker{circumstances: c, logs: logs, data: map[*cluster.Node]int64{}}
	return &shortageChecker{
		circumstances: c,
		progress:      newProgressChecker(c),
		memory:        newMemoryChecker(c, resources),
		resources:     resources,
	}
}

// start starts the observations and the oracles that poll the cluster.
func (sc *shortageChecker) start() {
	action := fmt.Sprint("observe ", sc.memory.additionBytes())
	sc.observer = sc.Clients.StartShortage(sc.Clients.Host, sc.Topology.Nodes, time.Hour, action)
	sc.observer.OnReply = sc.observe
	copies := &copyChecker{circumstances: sc.circumstances, logs: sc.resources.logs, lags: map[cluster.Replica]lag{}}
	sc.Timeline.Repeat(func() time.Duration { return time.Second }, func() {
		sc.resources.checkProcesses()
		if !sc.Events.Over {
			copies.check()
		}
	})
}

func (sc *shortageChecker) observe(reply json.RawMessage) {
	var o shortage.Observation
	if err := json.Unmarshal(reply, &o); err != nil {
		sc.Journal.Fail("history", fmt.Sprintf("the modest application printed %q: %v", reply, err))
		return
	}
	if o.Error != "" {
		sc.Journal.LogEvent("observed: %s %s shard %d: %s", o.Call, o.Node, o.Shard, o.Error)
	} else if o.Call == shortage.Overwrite {
		sc.Journal.Reach(ProbeModestWrite)
	}
	sc.progress.observe(o)
	sc.memory.observe(o)
	sc.resources.observe(o)
}

// ProbeModestWrite counts the writes of the modest application that have succeeded. A run with
// shortages proves nothing without them.
const ProbeModestWrite = "write of the modest application"

// finish runs the checks that follow the last fault. It then deletes the data that has filled the
// memory, so that the ordinary checks can write again.
func (sc *shortageChecker) finish() {
	sc.memory.checkRoomIsUsed()
	if sc.observer.Done {
		sc.Journal.Fail("exit", "the program of the modest application: "+sc.observer.LastOutput())
	}
	sc.observer.VM.Kill()
	cleaner := sc.Clients.StartShortage(sc.Clients.Host, sc.Topology.Alive(), convergenceTime, "clean-up")
	sc.AwaitClient(cleaner, convergenceTime+maxOperationTime)
	sc.resources.checkDisks()
}

// circumstances answers what the oracles of shortages need to know about the faults.
type circumstances struct {
	*cluster.Cluster
	nemesis  *faults.Nemesis
	reported map[string]bool // by oracle and subject
}

// report records a failure, but only the first for each subject of an oracle. The run continues,
// because one shortage often has several bad effects, of which the first would hide the others.
func (c circumstances) report(since timeline.Time, oracle, subject, format string, args ...any) {
	if name := oracle + " " + subject; !c.reported[name] {
		c.reported[name] = true
		c.Journal.FailAndContinue(since, oracle, fmt.Sprintf(format, args...))
	}
}

// active returns the active faults of the given classes.
func (c circumstances) active(classes ...string) []faults.ActiveFault {
	return slices.DeleteFunc(c.nemesis.Active(), func(f faults.ActiveFault) bool {
		return !slices.Contains(classes, f.ID)
	})
}

// hasOrdinaryFault reports whether a fault is active that may interrupt the service, such as a
// crash or a partition.
func (c circumstances) hasOrdinaryFault() bool {
	harmless := slices.Concat(faults.ClassesOf(faults.Shortage), []string{"drain", "remove-node"})
	return len(c.active(harmless...)) < len(c.nemesis.Active())
}

// hasOnlyFaults reports whether all faults of the schedule are of the given classes.
func (c circumstances) hasOnlyFaults(classes ...string) bool {
	for _, f := range c.Schedule.Faults {
		if !slices.Contains(classes, f.ID) {
			return false
		}
	}
	return true
}

// lowestBandwidth returns the bytes per second of the slowest link, or 0 if no link is limited.
func (c circumstances) lowestBandwidth() (lowest int64) {
	for _, f := range c.active(faults.SlowLink) {
		if lowest == 0 || f.Bytes < lowest {
			lowest = f.Bytes
		}
	}
	return lowest
}

// canCommit reports whether a running voter of the shard reaches a majority of its voters.
func (c circumstances) canCommit(shard int) bool {
	voters := c.Topology.Voters(shard)
	return slices.ContainsFunc(voters, func(leader *cluster.Node) bool {
		reached := map[*cluster.Node]bool{}
		for _, n := range voters {
			reached[n] = c.areConnected(leader, n)
		}
		return cluster.IsMajority(reached, voters)
	})
}

// areConnected reports whether two nodes run, and their link is not cut.
func (c circumstances) areConnected(a, b *cluster.Node) bool {
	return a.Up && b.Up && !c.Network.Link(a.Host, b.Host).Conditions().Cut &&
		!c.Network.Link(b.Host, a.Host).Conditions().Cut
}

// transferTime returns how long a link of the given bytes per second needs for some bytes.
func transferTime(bytes, bandwidth int64) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(bandwidth)
}
