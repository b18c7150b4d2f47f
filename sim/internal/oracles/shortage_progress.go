package oracles

import (
	"fmt"
	"slices"
	"time"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/shortage"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

const (
	// longestOutage is how long writes may fail before the modest application must have made
	// progress, and before the status must show the failure.
	longestOutage = 15 * time.Second
	// longestOutageOfAStop is how long writes may fail after a stop that the cluster has allowed.
	// It leaves time for two elections.
	longestOutageOfAStop = 10 * time.Second
)

// progressChecker implements the oracles modest-progress and honest-status, and the part of
// own-work that is about stopped nodes.
type progressChecker struct {
	circumstances
	// failingCalls has the time since which a call has failed without a success or an excuse.
	failingCalls map[modestCall]timeline.Time
	// failingShards has the time since which all of the modest application's writes to a shard have
	// failed, whatever the reason.
	failingShards map[int]timeline.Time
	isReady       map[string]bool // by node, according to the node's latest answer
	stoppedAt     timeline.Time   // when an allowed stop was first seen; 0 if there is none
}

// modestCall identifies a call that the modest application repeats.
type modestCall struct {
	call  shortage.Call
	node  string
	shard int
}

func (c modestCall) String() string {
	if c.node == "" {
		return fmt.Sprintf("each %s in shard %d", c.call, c.shard)
	}
	return fmt.Sprintf("each %s in shard %d at %s, which says that it is ready,", c.call, c.shard, c.node)
}

func newProgressChecker(c circumstances) *progressChecker {
	return &progressChecker{
		circumstances: c,
		failingCalls:  map[modestCall]timeline.Time{},
		failingShards: map[int]timeline.Time{},
		isReady:       map[string]bool{},
	}
}

func (p *progressChecker) observe(o shortage.Observation) {
	began := p.Timeline.Now().Add(-o.Took)
	switch o.Call {
	case shortage.Readiness:
		p.isReady[o.Node] = o.Error == ""
	case shortage.Status:
		if o.Error == "" {
			p.checkHealthyStatus(o.Node, began)
		}
	case shortage.Watch:
		// After other faults the watch may have to resume, and then a gap can be justified.
		if p.hasOnlyFaults(faults.Greedy, faults.StalledClients, faults.FillUp) {
			p.report(0, modestProgress, "watch", "another application has ended the watch: %s", o.Error)
		}
	case shortage.Overwrite, shortage.Renewal:
		p.checkCall(o, began)
		p.noteWrite(o, began)
	case shortage.Addition:
		p.noteWrite(o, began)
	case shortage.Scrape:
	}
}

// checkCall checks a write that needs no memory, and so must succeed during any shortage.
func (p *progressChecker) checkCall(o shortage.Observation, began timeline.Time) {
	call := modestCall{o.Call, o.Node, o.Shard}
	if o.Error == "" || p.Events.Over || p.isExcused(call) {
		delete(p.failingCalls, call)
		return
	}
	since, isFailing := p.failingCalls[call]
	if !isFailing {
		p.failingCalls[call] = p.Timeline.Now() // not began, because an excuse may have ended in between
		return
	}
	if failing := began.Sub(since); failing >= longestOutage+p.timeForLargeWrites() {
		p.report(since, modestProgress, string(o.Call), "%s has failed for %s: %s",
			call, failing.Round(time.Second), o.Error)
	}
}

// isExcused reports whether the cluster cannot be expected to execute the call now.
func (p *progressChecker) isExcused(call modestCall) bool {
	if call.node != "" && (!p.isReady[call.node] || !p.Topology.Node(call.node).Up) {
		return true // a load balancer would not use this node
	}
	return p.hasOrdinaryFault() || !p.canCommit(call.shard)
}

// timeForLargeWrites returns twice the time that the slowest link needs for all large writes of the
// schedule. Small writes cannot pass large writes in the log.
func (p *progressChecker) timeForLargeWrites() (sum time.Duration) {
	bandwidth := p.lowestBandwidth()
	for _, f := range p.Schedule.Faults {
		if f.ID == faults.LargeWrites && bandwidth > 0 {
			sum += 2 * transferTime(int64(f.Amount)*f.Bytes, bandwidth)
		}
	}
	return sum
}

// noteWrite keeps track of the shards in which all writes fail.
func (p *progressChecker) noteWrite(o shortage.Observation, began timeline.Time) {
	p.noteStop()
	if o.Error == "" {
		delete(p.failingShards, o.Shard)
		return
	}
	if o.Node != "" && !p.Topology.Node(o.Node).Up {
		return // the write has not reached the cluster
	}
	if _, isFailing := p.failingShards[o.Shard]; !isFailing {
		p.failingShards[o.Shard] = began
	}
	// Writes that failed before the stop have another cause.
	since := p.failingShards[o.Shard]
	followsStop := p.stoppedAt != 0 && since.Sub(p.stoppedAt).Abs() < 2*observationPeriod
	if failing := began.Sub(max(since, p.stoppedAt)); followsStop && failing >= longestOutageOfAStop {
		p.report(since, ownWork, "stop", "the cluster allowed a node to stop, and then all writes to shard %d "+
			"have failed for %s: %s", o.Shard, failing.Round(time.Second), o.Error)
	}
}

// observationPeriod is the time between two equal calls of the modest application.
const observationPeriod = shortage.Period * time.Second

// noteStop keeps stoppedAt up to date. A stop does not count while another fault is active that can
// delay writes.
func (p *progressChecker) noteStop() {
	isStopped := slices.ContainsFunc(p.active(faults.CheckedStop), func(f faults.ActiveFault) bool {
		return f.Affected[0].StopRequested
	})
	switch {
	case !isStopped || p.hasOrdinaryFault() || len(p.active(faults.LargeWrites)) > 0:
		p.stoppedAt = 0
	case p.stoppedAt == 0:
		p.stoppedAt = p.Timeline.Now()
	}
}

// checkHealthyStatus checks a status that a node has called healthy, and that was requested at the
// time asked.
func (p *progressChecker) checkHealthyStatus(node string, asked timeline.Time) {
	for _, shard := range p.Topology.ShardNumbers() {
		since, isFailing := p.failingShards[shard]
		if !isFailing {
			continue
		}
		since = max(since, p.lastWriteOfHistory(shard))
		if failing := asked.Sub(since); failing >= longestOutage {
			p.report(since, honestStatus, "", "all writes to shard %d have failed for %s, and the status at %s "+
				"is healthy", shard, failing.Round(time.Second), node)
		}
	}
}

// lastWriteOfHistory returns when the other clients last stored a value in the shard. Deletes do
// not count: they succeed in a full cluster, which nevertheless is of no use to its clients.
func (p *progressChecker) lastWriteOfHistory(shard int) (last timeline.Time) {
	for i := range p.History.Ops {
		o := &p.History.Ops[i]
		if o.Outcome == lin.Applied && o.Input.Value != "" && p.Topology.ShardOf(o) == shard {
			last = max(last, timeline.Time(o.Return))
		}
	}
	return last
}
