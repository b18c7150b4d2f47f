package oracles

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/store"
)

// These limits are from docs/grow.md. They are repeated here rather than imported, so that the
// oracle notices if the server's values change.
const (
	shardsPerNode = 3
	roomUpTo      = 0.7
	almostFull    = 0.8
)

// spread describes how the data is distributed over the nodes, according to the cluster's status.
type spread struct {
	*cluster.Cluster
	usable []string
	bytes  map[int]float64 // by shard
}

func (lv *liveness) spreadOf(status wire.ClusterStatus) spread {
	s := spread{Cluster: lv.Cluster, usable: lv.usable(status.Table, false), bytes: map[int]float64{}}
	for _, shard := range status.Shards {
		for _, r := range shard.Replicas {
			if r.Status != nil && r.ID == shard.Leader {
				s.bytes[int(shard.Shard)] = float64(r.Status.Bytes)
			}
		}
	}
	return s
}

// fullness returns the fraction of its memory quota that node n would use if it stored more
// additional bytes.
func (s spread) fullness(n *cluster.Node, more float64) float64 {
	for _, shard := range s.Topology.ShardsOf(n) {
		more += s.bytes[shard]
	}
	return more / float64(s.Schedule.Quota(n.Name))
}

// withRoomFor lists the usable nodes that have no replica of the shard and have room for the given
// number of bytes.
func (s spread) withRoomFor(shard int, bytes float64) (list []*cluster.Node) {
	for _, n := range s.Topology.NodesOf(s.usable) {
		if !s.Topology.HasReplica(n, shard) && s.fullness(n, bytes) < roomUpTo {
			list = append(list, n)
		}
	}
	return list
}

// againstCapacity describes a replica that should move to another node of its zone, because its
// node is too full or has too many replicas for its quota. It returns "" if there is none.
func (s spread) againstCapacity() string {
	density := func(n *cluster.Node, more int) float64 {
		return float64(len(s.Topology.ShardsOf(n))+more) / float64(s.Schedule.Quota(n.Name))
	}
	for _, r := range s.Topology.AllReplicas() {
		for _, other := range s.withRoomFor(r.Shard, s.bytes[r.Shard]) {
			if s.Schedule.ZoneOf(other.Name) != s.Schedule.ZoneOf(r.Node.Name) {
				continue
			}
			if full := s.fullness(r.Node, 0); full > almostFull {
				return fmt.Sprintf("%s is %.0f %% full, and %s has room for shard %d",
					r.Node.Name, 100*full, other.Name, r.Shard)
			}
			if 1.01*density(other, 1) < density(r.Node, 0) {
				return fmt.Sprintf("%s has too many replicas for its quota: %s could take shard %d",
					r.Node.Name, other.Name, r.Shard)
			}
		}
	}
	return ""
}

// missingSplit names a shard that should have been split by its size, or returns "".
func (s spread) missingSplit(settings wire.Settings, plan wire.PlacementPlan) string {
	limit, shards := splitBytes(s.Cluster), s.Topology.ShardNumbers()
	if limit == 0 || !settings.AutoSplit || len(shards) >= shardsPerNode*len(s.usable) {
		return ""
	}
	for _, shard := range shards {
		isRefused := slices.ContainsFunc(plan.AutomaticSplits, func(a wire.AutomaticSplit) bool {
			return int(a.Shard) == shard && a.Refusal != ""
		})
		if s.bytes[shard] >= limit && !isRefused && len(s.withRoomFor(shard, s.bytes[shard]/2)) > 0 {
			return fmt.Sprintf("shard %d has %.0f bytes, and is not split", shard, s.bytes[shard])
		}
	}
	return ""
}

// splitBytes is --split-bytes, or 0 if the schedule does not set it.
func splitBytes(c *cluster.Cluster) float64 {
	bytes, _ := c.Schedule.NumberOfFlag("split-bytes")
	return float64(bytes)
}

// checkGrowth implements the oracle "capacity", and the part of the oracle "automatic split" that
// waits for overdue splits. It fetches a new status only if the current status shows a problem.
func (lv *liveness) checkGrowth(status *wire.ClusterStatus) {
	check := func(oracle string, problem func() string) {
		lv.eventually(oracle, finishTime, func() string {
			if problem() == "" {
				return ""
			}
			unfinished := lv.unfinished(status)
			return cmp.Or(problem(), unfinished)
		})
	}
	check("automatic split", func() string {
		var plan wire.PlacementPlan
		if lv.spreadOf(*status).missingSplit(status.Table.Settings, plan) == "" {
			return ""
		}
		return cmp.Or(lv.call("plan", &plan), lv.spreadOf(*status).missingSplit(status.Table.Settings, plan))
	})
	check("capacity", func() string { return lv.spreadOf(*status).againstCapacity() })
}

// automaticSplit is an automatic split whose plan shard 0 has accepted.
type automaticSplit struct {
	parent, newShard wire.Shard
	at               timeline.Time // when it was proposed
}

func automaticSplits(logs CommittedLogs) (all []automaticSplit) {
	log, exists := logs.of(0)
	if !exists {
		return nil
	}
	for _, step := range log.Steps {
		for i, c := range step.Commands {
			if c.Kind == store.CommandPlanAutomaticSplit && step.Results[i].Code == store.OK {
				all = append(all, automaticSplit{c.Split.Parent, step.Results[i].Shard, log.Entry(step.Index).Sent})
			}
		}
	}
	return all
}

// splitWatch is the part of the oracle "automatic split" that judges each split. The reference
// model checks that there is one at a time, and none while they are turned off.
type splitWatch struct {
	*cluster.Cluster
	began    timeline.Time
	longDown []downVoter
}

// downVoter records a moment at which a node with a voter had been down for longer than
// noticedWithin.
type downVoter struct {
	name string
	at   timeline.Time
}

const (
	splitWatchPeriod = 250 * time.Millisecond
	// noticedWithin is the time in which the leader of shard 0 must notice that a node is down. It
	// is longer than one round of that leader's checks plus the proposal that follows.
	noticedWithin = 6 * time.Second
)

func (w *splitWatch) watch() {
	w.began = w.Timeline.Now()
	downFor := map[*cluster.Node]time.Duration{}
	w.Timeline.Repeat(func() time.Duration { return splitWatchPeriod }, func() {
		for _, n := range w.Topology.Nodes {
			if n.Up || len(w.Topology.ShardsOf(n)) == 0 {
				delete(downFor, n)
			} else if downFor[n] += splitWatchPeriod; downFor[n] > noticedWithin {
				w.longDown = append(w.longDown, downVoter{n.Name, w.Timeline.Now()})
			}
		}
	})
}

func (w *splitWatch) check(logs CommittedLogs) {
	for _, s := range automaticSplits(logs) {
		w.Journal.Reach("automatic split")
		if why := cmp.Or(w.beyondLimits(s), w.whileUnhealthy(s), w.tooSmall(s, logs)); why != "" {
			w.Journal.FailSince(s.at, "automatic split",
				fmt.Sprintf("shard %d is split into shard %d, but %s", s.parent, s.newShard, why))
		}
	}
}

func (w *splitWatch) beyondLimits(s automaticSplit) string {
	after, _ := time.ParseDuration(w.Schedule.Flag("split-after"))
	switch nodes := len(w.Topology.Present()); {
	case int(s.newShard) >= shardsPerNode*nodes:
		return fmt.Sprintf("there are only %d nodes", nodes)
	case splitBytes(w.Cluster) > 0:
	case w.Schedule.Flag("split-load") == "":
		return "no run reaches the default limits"
	case s.at.Sub(w.began) < time.Duration(w.Schedule.Workload.Begin)+after*8/10: // clocks may be fast
		return fmt.Sprintf("the clients have not worked for %s", after)
	}
	return ""
}

// isPrompt reports whether the schedule has no fault that can delay a command. Only then is a split
// proposed immediately after the leader of shard 0 has observed the state on which it based its
// decision.
func (w *splitWatch) isPrompt() bool {
	for _, f := range w.Schedule.Faults {
		if !slices.Contains([]string{"kill", "power", "new-node", faults.Fill, faults.AutoSplitOff}, f.ID) ||
			f.On != nil {
			return false
		}
	}
	return true
}

func (w *splitWatch) whileUnhealthy(s automaticSplit) string {
	for _, down := range w.longDown {
		if down.at >= s.at && down.at < s.at.Add(splitWatchPeriod) && w.isPrompt() {
			return fmt.Sprintf("%s has been down for %s", down.name, noticedWithin)
		}
	}
	return ""
}

// tooSmall returns an error text if a shard was split by size although it was below --split-bytes.
// It skips runs in which features have their own clients, because their data may shrink at any
// time.
func (w *splitWatch) tooSmall(s automaticSplit, logs CommittedLogs) string {
	log, exists := logs.of(s.parent)
	if !exists || w.Schedule.Flag("split-load") != "" || len(w.Schedule.Workload.ApplicationFeatures()) > 0 ||
		!w.isPrompt() {
		return ""
	}
	var index uint64
	for _, e := range log.Sent {
		if e.Sent <= s.at {
			index = e.Index
		}
	}
	// allow for the workload's keys, which may just have been deleted
	bytes := w.Schedule.Workload.Keys * (w.Schedule.Workload.ValueBytes + 2*store.RowOverhead)
	for key, row := range log.StateAt(index).Rows {
		bytes += len(key) + len(row.Value) + store.RowOverhead
	}
	if float64(bytes) < splitBytes(w.Cluster) {
		return fmt.Sprintf("it has at most %d bytes", bytes)
	}
	return ""
}
