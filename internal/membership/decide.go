package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/store"
)

// answer is what the node at an address said, or why it did not.
type answer struct {
	address string
	info    Info
	err     error
}

// step is what a node does next on its way into a cluster.
type step struct {
	adopt    *Plan  // this cluster exists, and the node belongs to it
	founders []Node // these may create a cluster if they are told to; the first one proposes it
	forget   bool   // the accepted plan can never be completed
	wait     string // why there is nothing to do yet
}

// decide is the whole protocol of one node: from its record and what the nodes at the addresses of
// --join said, to the next step. See README.md.
func decide(self record, answers []answer) step {
	if plan, wait := createdCluster(answers); plan != nil || wait != "" {
		if plan != nil && self.Plan != nil && self.Plan.ID != plan.ID && !plan.hasDisk(self.Disk) && isPromised(self, answers) {
			// That node may still create a cluster which needs this one.
			return step{wait: fmt.Sprintf("a cluster is there, but this node has promised to join another one, of node %s: correct --join", self.Plan.Nodes[0].Name)}
		}
		return step{adopt: plan, wait: wait}
	}
	var missing []string
	for _, a := range answers {
		if a.err != nil {
			missing = append(missing, fmt.Sprintf("%s: %v", a.address, a.err))
		}
	}
	if len(missing) > 0 {
		return step{wait: "no node of --join that answers has a cluster, and 'kvorum cluster init' creates one only if all answer; missing: " + strings.Join(missing, "; ")}
	}
	if wait := disagreement(answers); wait != "" {
		return step{wait: wait}
	}
	next := step{wait: "no node of --join has a cluster: for a new one, run 'kvorum cluster init' once; a node that has lost its data waits until its cluster finds it"}
	for _, a := range answers {
		next.founders = append(next.founders, Node{Name: a.info.Name, Disk: a.info.Disk, Zone: a.info.Zone, NonVoting: a.info.NonVoting, Capacity: a.info.Capacity, PeerAddress: a.address, APIAddress: WithHost(a.info.APIAddress, hostOf(a.address))})
	}
	if !slices.ContainsFunc(next.founders, func(n Node) bool { return n.Disk == self.Disk }) {
		next.wait = "no cluster is there yet, and none of the addresses of --join leads to this node: it joins when 'kvorum cluster init' has created one"
		return next
	}
	next.forget = self.Plan != nil && self.Plan.Nodes[0].Disk != next.founders[0].Disk
	return next
}

// createdCluster returns the cluster that the nodes belong to, nil if there is none. If they belong
// to different ones it returns why this node can't join.
func createdCluster(answers []answer) (plan *Plan, wait string) {
	var at string
	for _, a := range answers {
		switch {
		case a.err != nil || !a.info.Created:
		case plan == nil:
			plan, at = a.info.Plan, a.address
		case plan.ID != a.info.Plan.ID:
			return nil, fmt.Sprintf("the nodes at %s and %s belong to different clusters: correct --join", at, a.address)
		}
	}
	return plan, ""
}

// isPromised reports whether another node has proposed the plan of self, answers, and may still
// complete that plan.
func isPromised(self record, answers []answer) bool {
	proposer := self.Plan.Nodes[0].Disk
	return proposer != self.Disk && slices.ContainsFunc(answers, func(a answer) bool { return a.err == nil && a.info.Disk == proposer && !a.info.Created })
}

// disagreement says why the nodes cannot form one cluster: somebody has to correct their flags.
func disagreement(answers []answer) string {
	byDisk, byName := map[string]string{}, map[string]string{}
	for _, a := range answers {
		if other := byDisk[a.info.Disk]; other != "" {
			return fmt.Sprintf("%s and %s lead to the same node: correct --join", other, a.address)
		}
		if other := byName[a.info.Name]; other != "" {
			return fmt.Sprintf("the nodes at %s and %s are both named %s: give one another --name", other, a.address, a.info.Name)
		}
		byDisk[a.info.Disk], byName[a.info.Name] = a.address, a.address
		if !slices.Equal(a.info.Join, answers[0].info.Join) {
			return fmt.Sprintf("node %s was started with --join=%s, node %s with --join=%s: use the same list everywhere", answers[0].info.Name, strings.Join(answers[0].info.Join, ","), a.info.Name, strings.Join(a.info.Join, ","))
		}
		if first, own := answers[0].info.Settings.flags(), a.info.Settings.flags(); own != first {
			return fmt.Sprintf("node %s was started with %s, node %s with %s: use the same values everywhere", answers[0].info.Name, first, a.info.Name, own)
		}
	}
	if !slices.ContainsFunc(answers, func(a answer) bool { return !a.info.NonVoting }) {
		return "all nodes of --join have --non-voting: name at least one that votes"
	}
	return ""
}

// flags leaves out IdempotencyBytes, whose default depends on the memory of a node.
func (s Settings) flags() string {
	return fmt.Sprintf("--shards=%d --replicas=%d --slot-function=%s", s.ShardCount, cmp.Or(s.Replicas, store.DefaultReplicas), s.SlotFunction)
}
