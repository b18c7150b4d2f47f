package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/store"
)

// answer is the result of probing one address: the Info of the node there, or an error.
type answer struct {
	address string
	info    Info
	err     error
}

// step is the next action of a node that does not belong to a cluster yet.
type step struct {
	adopt    *Plan  // join this existing cluster
	founders []Node // these nodes can create a cluster on request; the first is the proposer
	forget   bool   // discard the accepted plan, because it can never be completed
	wait     string // why there is nothing to do yet
}

// decide computes a node's next step from its own record and from the answers of the nodes at the
// addresses of --join. It contains all decisions of the protocol that README.md describes.
func decide(self record, answers []answer) step {
	if plan, wait := createdCluster(answers); plan != nil || wait != "" {
		if plan != nil && self.Plan != nil && self.Plan.ID != plan.ID && !plan.hasDisk(self.Disk) &&
			isPromised(self, answers) {
			// The proposer of the accepted plan may still create its cluster, which would need this
			// node.
			return step{
				wait: fmt.Sprintf(
					"a cluster is there, but this node has promised to join another one, of node %s: correct --join",
					self.Plan.Nodes[0].Name),
			}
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
		return step{
			wait: "no node of --join that answers has a cluster, and 'kvorum cluster init' creates one only if all " +
				"answer; missing: " + strings.Join(missing, "; "),
		}
	}
	if wait := disagreement(answers); wait != "" {
		return step{wait: wait}
	}
	next := step{
		wait: "no node of --join has a cluster: for a new one, run 'kvorum cluster init' once; " +
			"a node that has lost its data waits until its cluster finds it",
	}
	for _, a := range answers {
		next.founders = append(next.founders, Node{
			Name:        a.info.Name,
			Disk:        a.info.Disk,
			Zone:        a.info.Zone,
			NonVoting:   a.info.NonVoting,
			Capacity:    a.info.Capacity,
			PeerAddress: a.address,
			APIAddress:  WithHost(a.info.APIAddress, hostOf(a.address)),
		})
	}
	if !slices.ContainsFunc(next.founders, func(n Node) bool { return n.Disk == self.Disk }) {
		next.wait = "no cluster is there yet, and none of the addresses of --join leads to this node: " +
			"it joins when 'kvorum cluster init' has created one"
		return next
	}
	next.forget = self.Plan != nil && self.Plan.Nodes[0].Disk != next.founders[0].Disk
	return next
}

// createdCluster returns the cluster that the answering nodes belong to, or nil if there is none.
// If they belong to different clusters, it returns nil and the reason why this node cannot join.
func createdCluster(answers []answer) (plan *Plan, wait string) {
	var at string
	for _, a := range answers {
		switch {
		case a.err != nil || !a.info.Created:
		case plan == nil:
			plan, at = a.info.Plan, a.address
		case plan.ID != a.info.Plan.ID:
			return nil, fmt.Sprintf("the nodes at %s and %s belong to different clusters: correct --join",
				at, a.address)
		}
	}
	return plan, ""
}

// isPromised reports whether this node has accepted the plan of another node that is still
// reachable and may still complete the plan.
func isPromised(self record, answers []answer) bool {
	proposer := self.Plan.Nodes[0].Disk
	return proposer != self.Disk && slices.ContainsFunc(answers, func(a answer) bool {
		return a.err == nil && a.info.Disk == proposer && !a.info.Created
	})
}

// disagreement returns a message if conflicting flags keep the nodes from forming one cluster, and
// "" otherwise.
func disagreement(answers []answer) string {
	byDisk, byName := map[string]string{}, map[string]string{}
	for _, a := range answers {
		if other := byDisk[a.info.Disk]; other != "" {
			return fmt.Sprintf("%s and %s lead to the same node: correct --join", other, a.address)
		}
		if other := byName[a.info.Name]; other != "" {
			return fmt.Sprintf("the nodes at %s and %s are both named %s: give one another --name",
				other, a.address, a.info.Name)
		}
		byDisk[a.info.Disk], byName[a.info.Name] = a.address, a.address
		if !slices.Equal(a.info.Join, answers[0].info.Join) {
			return fmt.Sprintf(
				"node %s was started with --join=%s, node %s with --join=%s: use the same list everywhere",
				answers[0].info.Name, strings.Join(answers[0].info.Join, ","), a.info.Name,
				strings.Join(a.info.Join, ","))
		}
		if first, own := answers[0].info.Settings.flags(), a.info.Settings.flags(); own != first {
			return fmt.Sprintf("node %s was started with %s, node %s with %s: use the same values everywhere",
				answers[0].info.Name, first, a.info.Name, own)
		}
	}
	if !slices.ContainsFunc(answers, func(a answer) bool { return !a.info.NonVoting }) {
		return "all nodes of --join have --non-voting: name at least one that votes"
	}
	return ""
}

// flags formats the settings as the command-line flags that must be equal on all nodes. It omits
// IdempotencyBytes, whose default depends on each node's memory.
func (s Settings) flags() string {
	return fmt.Sprintf("--shards=%d --replicas=%d --slot-function=%s",
		s.ShardCount, cmp.Or(s.Replicas, store.DefaultReplicas), s.SlotFunction)
}
