package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Severity says how urgent a finding is.
type Severity string

// The severities, the most urgent one first.
const (
	Failure  Severity = "failure"  // a node or shard does not serve
	Warning  Severity = "warning"  // an operator should act
	Progress Severity = "progress" // work is in progress and needs no action
)

// Finding is one thing that an operator should know.
type Finding struct {
	// ID stays the same while the numbers in Text change.
	ID       string   `json:"id"`
	Severity Severity `json:"severity"`
	Text     string   `json:"text"`
	Remedies []Remedy `json:"remedies,omitempty"`
	// Seconds is a lower bound on how long the finding has existed.
	Seconds float64 `json:"seconds"`
}

// Age returns Seconds as a duration in whole seconds.
func (f Finding) Age() time.Duration { return time.Duration(f.Seconds) * time.Second }

// Remedy is a command that the operator can run to resolve a finding.
type Remedy struct {
	Purpose string   `json:"purpose"`
	Command []string `json:"command"` // arguments of kvorum
}

// IDNotReady is the ID of the finding that replicas of a node are not ready.
func IDNotReady(node string) string { return "not-ready/" + node }

// IDMemory is the ID of the finding that a node's memory is almost full.
func IDMemory(node string) string { return "memory/" + node }

// IDDrained is the ID of the finding that a node is drained.
func IDDrained(node string) string { return "drained/" + node }

// IDNoLeader is the ID of the finding that a shard has no leader. One finding covers all shards
// that lack a leader for the same reason, and is named after the first of them.
func IDNoLeader(shard wire.Shard) string { return fmt.Sprint("no-leader/", shard) }

// Findings lists what is wrong with a cluster, and what is under way. Failures come first.
func Findings(status wire.ClusterStatus, plan wire.PlacementPlan) []Finding {
	nodes := Nodes(status)
	noLeaders := ofLeaders(status.Shards)
	failedNodes := ofNodes(nodes, plan, len(noLeaders) == 0)
	if len(noLeaders) > 0 {
		// Missing leaders must be fixed first. Until then no node can be removed and nothing can
		// move, so omit the advice about those things.
		plan.Blocked = nil
		for i := range failedNodes {
			failedNodes[i].Remedies = nil
		}
	}
	all := slices.Concat(noLeaders, failedNodes, ofReplication(status, nodes), OfSymptoms(status.Symptoms),
		ofLinks(nodes, plan), ofZones(status), ofReplicaCount(status.Table), ofLeaderZone(status.Table),
		ofMemory(nodes), ofShares(status), ofSmallDisks(nodes, plan), ofKeys(status), ofJoin(plan),
		ofMissingJoin(plan), ofPlan(plan), ofCopies(plan), ofSplits(status), ofAutomaticSplits(plan))
	isFailure := func(f Finding) bool { return f.Severity == Failure }
	failures := slices.DeleteFunc(slices.Clone(all), func(f Finding) bool { return !isFailure(f) })
	return append(failures, slices.DeleteFunc(all, isFailure)...)
}

func ofNodes(nodes []*Node, plan wire.PlacementPlan, hasLeaders bool) (all []Finding) {
	for _, n := range nodes {
		if n.lostData {
			all = append(all, ofLostData(n, hasLeaders))
			continue
		}
		switch n.Ready {
		case Unreachable:
			all = append(all, ofUnreachableNode(n, plan))
		case Starting:
			all = append(all, Finding{
				ID:       "starting/" + n.Name,
				Severity: Failure,
				Text:     fmt.Sprintf("node %s is starting: its log says what it waits for", n.Name),
			})
		case NotReady:
			for _, reason := range n.ownReasons {
				all = append(all, Finding{
					ID:       IDNotReady(n.Name),
					Severity: Failure,
					Text:     fmt.Sprintf("node %s is not ready: %s", n.Name, reason),
				})
			}
			for _, reason := range n.reasons.texts {
				where := ""
				if shards := n.reasons.shards[reason]; len(shards) < n.Replicas {
					where = " with " + ShardList(shards)
				}
				all = append(all, Finding{
					ID:       IDNotReady(n.Name),
					Severity: Failure,
					Text:     fmt.Sprintf("node %s is not ready%s: %s%s", n.Name, where, reason, adviceFor(reason)),
				})
			}
		}
	}
	return all
}

func ofLostData(n *Node, hasLeaders bool) Finding {
	advice := "it gets new replicas"
	if !hasLeaders {
		advice = "if a shard has no majority without it, bring its old data directory back, or restore a backup into " +
			"a new cluster; 'kvorum recover' makes one from the other nodes"
	}
	return Finding{
		ID:       "lost-data/" + n.Name,
		Severity: Failure,
		Text:     fmt.Sprintf("node %s runs without its data: %s", n.Name, advice),
	}
}

func ofUnreachableNode(n *Node, plan wire.PlacementPlan) Finding {
	why := strings.TrimPrefix(n.whyUnreachable, "node "+n.Name+" could not be reached: ")
	f := Finding{
		ID:       "silent/" + n.Name,
		Severity: Failure,
		Text:     fmt.Sprintf("node %s does not answer: start it, or repair the network (%s)", n.Name, why),
	}
	// Suggest removing the node only if the leader of shard 0 cannot reach it either. Otherwise
	// only one network link is broken.
	for _, planned := range plan.Nodes {
		if planned.Name == n.Name && planned.UnreachableSeconds > 0 {
			f.Seconds = planned.UnreachableSeconds
			f.Remedies = []Remedy{{"if it is lost for good", []string{"cluster", "remove", n.Name}}}
		}
	}
	return f
}

// ofLinks reports nodes that answered the status request but that the leader of shard 0 cannot
// reach. That leader will eventually replace their replicas.
func ofLinks(nodes []*Node, plan wire.PlacementPlan) (all []Finding) {
	for _, planned := range plan.Nodes {
		isUnreachable := slices.ContainsFunc(nodes, func(n *Node) bool {
			return n.Name == planned.Name && (n.Ready == Unreachable || n.lostData)
		})
		if planned.UnreachableSeconds > 0 && !isUnreachable {
			text := fmt.Sprintf("node %s does not answer the leader of shard 0: check the network between them",
				planned.Name)
			all = append(all, Finding{
				ID:       "silent/" + planned.Name,
				Severity: Warning,
				Text:     text,
				Seconds:  planned.UnreachableSeconds,
			})
		}
	}
	return all
}

// adviceFor returns advice for a reason that a replica gives for not being ready, or "" if the
// problem needs no action.
func adviceFor(reason string) string {
	switch {
	case strings.Contains(reason, "disk full"):
		return "; free space on its disk"
	case strings.Contains(reason, "disk stalled"):
		return "; check its disk and the log of the kernel"
	case strings.Contains(reason, "failed: "):
		return "; its log says more"
	}
	return ""
}

// ofLeaders reports the shards that have no leader, and what they need to elect one.
func ofLeaders(shards []wire.ShardStatus) (all []Finding) {
	var without byReason
	for _, shard := range shards {
		var missing []string
		for _, replica := range shard.Replicas {
			if replica.Status == nil {
				missing = append(missing, replica.ID)
			}
		}
		slices.Sort(missing)
		switch {
		case len(shard.Replicas) == 0:
			without.add("start the nodes with its replicas", shard.Shard)
		case shard.Leader == "" && 2*len(missing) >= len(shard.Replicas):
			without.add("a majority of the replicas must be up, and those on "+strings.Join(missing, ", ")+
				" are not; if they are lost for good, see 'kvorum recover --help'", shard.Shard)
		case shard.Leader == "":
			without.add("an election takes some seconds", shard.Shard)
		}
	}
	for _, reason := range without.texts {
		shards := without.shards[reason]
		all = append(all, Finding{
			ID:       IDNoLeader(shards[0]),
			Severity: Failure,
			Text:     fmt.Sprintf("no leader of %s: %s", ShardList(shards), reason),
		})
	}
	return all
}

// IsAlmostFull reports whether data takes more than 80 % of the memory quota, as the alert
// MemoryAlmostFull does. Both are in bytes; quota 0 means no limit.
func IsAlmostFull(data, quota uint64) bool { return quota > 0 && data > quota/5*4 }

// ofMemory gives one finding for all nodes, because replicas fill up together.
func ofMemory(nodes []*Node) []Finding {
	full := slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !IsAlmostFull(n.Bytes, n.Quota) })
	if len(full) == 0 {
		return nil
	}
	var usages []string
	for _, n := range full {
		usages = append(usages, fmt.Sprintf("%s (%.0f %%)", n.Name, percent(n.Bytes, n.Quota)))
	}
	text := "memory is almost full on " + strings.Join(usages, ", ") +
		": puts that do not fit are refused; delete keys, raise --memory-quota, or add a node"
	return []Finding{
		{
			ID:       IDMemory(full[0].Name),
			Severity: Warning,
			Text:     text,
			Remedies: []Remedy{{"to delete keys that you do not need", []string{"delete", "--prefix", "PREFIX"}}},
		},
	}
}

// fewKeys is the number of keys below which their distribution over the shards is not judged.
const fewKeys = 1000

// ofKeys reports a shard that holds most of all keys, and far more than it would in an even
// distribution.
func ofKeys(status wire.ClusterStatus) []Finding {
	var all, most uint64
	var fullest wire.Shard
	for _, shard := range status.Shards {
		var keys uint64
		for _, replica := range shard.Replicas {
			if replica.Status != nil {
				keys = max(keys, replica.Status.Keys)
			}
		}
		if all += keys; keys > most {
			fullest, most = shard.Shard, keys
		}
	}
	if all < fewKeys || percent(most, all) <= max(60, 160/float64(len(status.Shards))) {
		return nil
	}
	text := fmt.Sprintf(
		"shard %d has %.0f %% of all keys, probably because they end alike: a split by size spreads them",
		fullest, percent(most, all))
	return []Finding{
		{
			ID:       "keys-end-alike",
			Severity: Warning,
			Text:     text,
			Remedies: []Remedy{{"to spread them", []string{"cluster", "split", "--largest"}}},
		},
	}
}

// ofJoin reports addresses in --join that no longer belong to a node of the cluster. They are
// dangerous because, if new nodes get all of these addresses, 'kvorum cluster init' would create a
// second cluster.
func ofJoin(plan wire.PlacementPlan) []Finding {
	var nodes, addresses []string
	for _, n := range plan.Nodes {
		if len(n.StaleJoin) > 0 {
			nodes, addresses = append(nodes, n.Name), append(addresses, n.StaleJoin...)
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	slices.Sort(addresses)
	text := fmt.Sprintf("--join of %s names %s, where the cluster has no node any more: give the addresses of "+
		"current nodes at the next start", strings.Join(nodes, ", "), strings.Join(slices.Compact(addresses), ", "))
	return []Finding{{ID: "stale-join", Severity: Warning, Text: text}}
}

// ofMissingJoin reports nodes of a multi-node cluster that have no other node in --join, and so
// could not find the cluster after losing their disk.
func ofMissingJoin(plan wire.PlacementPlan) (all []Finding) {
	for _, n := range plan.Nodes {
		if n.LacksJoin && len(plan.Nodes) > 1 {
			text := fmt.Sprintf("node %s has no other node in --join, so it could become a second cluster if it "+
				"loses its data: start it with the peer addresses of the others in --join", n.Name)
			all = append(all, Finding{ID: "missing-join/" + n.Name, Severity: Warning, Text: text})
		}
	}
	return all
}

// ofPlan says what cannot move, which nodes are drained, and what moves next.
func ofPlan(plan wire.PlacementPlan) (all []Finding) {
	for _, reason := range plan.Blocked {
		all = append(all, Finding{ID: "blocked/" + reason, Severity: Warning, Text: reason})
	}
	for _, n := range plan.Nodes {
		switch {
		case n.Draining && n.Replicas > 0:
			all = append(all, Finding{
				ID:       IDDrained(n.Name),
				Severity: Progress,
				Text:     fmt.Sprintf("node %s is drained: %s left", n.Name, counted(n.Replicas, "replica")),
			})
		case n.Draining:
			all = append(all, Finding{
				ID:       IDDrained(n.Name),
				Severity: Warning,
				Text:     fmt.Sprintf("node %s is drained and has no replicas", n.Name),
				Remedies: []Remedy{
					{"to use it again", []string{"cluster", "drain", n.Name, "--cancel"}},
					{"to take it out of the cluster", []string{"cluster", "remove", n.Name}},
				},
			})
		}
	}
	if len(plan.Steps) > 0 {
		all = append(all, Finding{
			ID:       "moves",
			Severity: Progress,
			Text:     "next: " + plan.Steps[0].Step,
			Remedies: []Remedy{
				{counted(len(plan.Steps), "step") + " in all", []string{"cluster", "rebalance", "--dry-run"}},
			},
		})
	}
	return all
}

func ofSplits(status wire.ClusterStatus) (all []Finding) {
	for _, s := range status.Table.Splits {
		text := fmt.Sprintf("shard %d is splitting: shard %d gets %s", s.Shard, s.NewShard, s.Slots)
		if nodes := withoutFirstSnapshot(status, s.NewShard); len(nodes) > 0 {
			text += ", and waits for its first snapshot on " + strings.Join(nodes, ", ")
		}
		all = append(all, Finding{ID: fmt.Sprint("split/", s.NewShard), Severity: Progress, Text: text})
	}
	return all
}

// withoutFirstSnapshot lists the nodes whose replica of a new shard has no snapshot of its own yet,
// or did not answer.
func withoutFirstSnapshot(status wire.ClusterStatus, shard wire.Shard) (nodes []string) {
	for _, s := range status.Shards {
		for _, r := range s.Replicas {
			if s.Shard == shard && (r.Status == nil || r.Status.NeedsSplitSnapshot) {
				nodes = append(nodes, r.ID)
			}
		}
	}
	return nodes
}

// ShardList names shards in a sentence: "shard 1" or "shards 1, 2".
func ShardList(shards []wire.Shard) string {
	name := "shards "
	if len(shards) == 1 {
		name = "shard "
	}
	return name + strings.Trim(strings.ReplaceAll(fmt.Sprint(shards), " ", ", "), "[]")
}

func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

func percent(part, all uint64) float64 { return 100 * float64(part) / float64(cmp.Or(all, 1)) }
