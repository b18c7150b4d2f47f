package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// Kind is what a step does.
type Kind int

// The kinds of steps.
const (
	AddReplica     Kind = iota // make a replica of the shard on the node: a learner first, then a voter
	RemoveReplica              // remove the replica of the shard from the node
	MoveLeader                 // hand over the leadership of the shard to the node
	AddReadReplica             // make a replica of the shard on the node that never votes
)

// Step is a single change of the placement. It can be carried out, repeated and checked on its own.
type Step struct {
	Kind   Kind
	Shard  wire.Shard
	Node   string
	Bytes  int64  // how much is copied to the node
	Reason string // human-readable explanation
	// Waits is set if the copy relies on space that earlier steps of other shards still have to
	// free.
	Waits bool
}

func (s Step) String() string {
	switch s.Kind {
	case AddReplica:
		return fmt.Sprintf("add a replica of shard %d on node %s: %s", s.Shard, s.Node, s.Reason)
	case AddReadReplica:
		return fmt.Sprintf("add a read replica of shard %d on node %s: %s", s.Shard, s.Node, s.Reason)
	case RemoveReplica:
		return fmt.Sprintf("remove the replica of shard %d from node %s: %s", s.Shard, s.Node, s.Reason)
	default:
		return fmt.Sprintf("hand over leadership of shard %d to node %s: %s", s.Shard, s.Node, s.Reason)
	}
}

// Plan is a list of steps, to be carried out in order. At no point in the plan does a shard have
// fewer reachable voters than at the start, unless it had more voters than the replication factor.
type Plan struct {
	Steps []Step
	// Blocked holds human-readable messages about shards that cannot reach their desired placement,
	// and what would help.
	Blocked []string
}

// Bytes is how much data the plan copies between nodes.
func (p Plan) Bytes() (sum int64) {
	for _, s := range p.Steps {
		sum += s.Bytes
	}
	return sum
}

// Create places the first shards of a new cluster, numbered from 0, on its nodes.
func Create(nodes []Node, shards, factor int) []Shard {
	c := Cluster{Nodes: nodes, Factor: factor}
	for number := range shards {
		c.Shards = append(c.Shards, Shard{Number: wire.Shard(number)})
	}
	c = c.normal()
	voters, leaders := c.target()
	for i := range c.Shards {
		c.Shards[i].Voters, c.Shards[i].Leader = voters[i], leaders[i]
	}
	return c.Shards
}

// Rebalance plans the steps from the current placement to a good one. Once all steps have been
// carried out, the next plan is empty, unless something else has changed.
//
// The plan copies as few bytes as possible. There are two cases without this guarantee: when a node
// has barely enough capacity, and when shards differ so much in size that replicas are exchanged.
// In small clusters with such shards, 9 of 10 plans were optimal, and all plans together copied 3 %
// more than the optimum (see TestBytesWithLargeShards).
func Rebalance(c Cluster) Plan {
	_, plan := c.rebalance()
	return plan
}

// rebalance is like Rebalance, but also returns the cluster as it will be after the plan.
func (c Cluster) rebalance() (after Cluster, plan Plan) {
	p := planner{cluster: c.normal()}
	// Space becomes free only once a replica has been removed, so copies that need this space are
	// planned in a later pass.
	for more := true; more; {
		before := len(p.steps)
		p.pass()
		for i := before; before > 0 && i < len(p.steps); i++ {
			p.steps[i].Waits = p.steps[i].Kind == AddReplica
		}
		more = len(p.steps) > before
	}
	p.placeReadReplicas() // planned last, so that no step for a voter or leader waits for a read replica
	return p.cluster, Plan{Steps: p.steps, Blocked: p.cluster.blocked()}
}

// planner collects steps, and applies each step to its own copy of the cluster as it plans it.
type planner struct {
	cluster Cluster
	steps   []Step
}

func (p *planner) pass() {
	voters, leaders := p.cluster.continuedTarget()
	for _, i := range p.cluster.urgent() {
		s := &p.cluster.Shards[i]
		if p.cluster.waits(s) == (reason{}) && s.Leader != "" {
			if p.removeSpare(s, voters[i], leaders[i]) {
				p.moveReplicas(s, voters[i], leaders[i])
			} else {
				leaders[i] = s.Leader
			}
		}
	}
	for i := range p.cluster.Shards {
		if s := &p.cluster.Shards[i]; s.Leader != "" && leaders[i] != "" && s.Leader != leaders[i] {
			p.do(Step{Kind: MoveLeader, Shard: s.Number, Node: leaders[i], Reason: p.cluster.whyLead(s, leaders[i])})
		}
	}
}

// continuedTarget is like target, but tries not to abandon copies that are in progress. It computes
// the target as if those copies had not begun, and uses the result if it includes all of them. This
// is needed because capacity and exchanges are decided greedily: starting a copy could change the
// target so that the copy is abandoned, which would restore the old target, and so on forever.
func (c *Cluster) continuedTarget() (voters [][]string, leaders []string) {
	before := c.normal()
	for _, s := range c.Shards {
		for _, name := range s.Learners {
			before.apply(Step{Kind: RemoveReplica, Shard: s.Number, Node: name})
		}
	}
	voters, leaders = before.target()
	for i, s := range c.Shards {
		if len(without(s.Learners, voters[i])) > 0 {
			return c.target()
		}
	}
	return voters, leaders
}

// urgent returns the indexes of all shards, sorted so that the shards with the fewest reachable
// voters come first.
func (c *Cluster) urgent() []int {
	order, reachable := make([]int, len(c.Shards)), make([]int, len(c.Shards))
	for i := range order {
		order[i], reachable[i] = i, len(c.reachableVoters(&c.Shards[i]))
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(reachable[a], reachable[b]) })
	return order
}

// removeSpare removes the surplus replicas of a shard, which are those that need no replacement.
// This is done before any replica is added, to keep majorities small. It reports false if a surplus
// voter cannot be removed at the moment because the majority depends on it.
func (p *planner) removeSpare(s *Shard, target []string, leader string) bool {
	for _, name := range without(s.Learners, target) {
		p.do(Step{
			Kind:   RemoveReplica,
			Shard:  s.Number,
			Node:   name,
			Reason: "it was added for an earlier plan and is no longer needed",
		})
	}
	for len(s.Voters) > len(target) {
		spare := without(s.Voters, slices.Concat(target, p.cluster.neededForMajority(s)))
		if len(spare) == 0 {
			for _, name := range slices.Clone(s.Learners) {
				p.do(Step{
					Kind:   RemoveReplica,
					Shard:  s.Number,
					Node:   name,
					Reason: "the shard has too many replicas already",
				})
			}
			return false
		}
		from := p.cluster.nextRemoved(s, spare, "")
		p.remove(s, from, p.cluster.successor(s, from, target, leader),
			fmt.Sprintf("the shard has %d replicas, and shall have %d", len(s.Voters), p.cluster.Factor))
	}
	return true
}

// neededForMajority returns the working voters of a shard if they form a majority that would be
// lost by removing any one of them, and nil otherwise. A voter with a failing disk does not count
// as working, because it is reachable but cannot store entries.
func (c *Cluster) neededForMajority(s *Shard) []string {
	working := slices.DeleteFunc(c.reachableVoters(s), func(name string) bool { return c.node(name).DiskFails })
	if 2*len(working) != len(s.Voters)+1 {
		return nil
	}
	return working
}

// moveReplicas plans the steps that bring a shard without surplus replicas to its target. An old
// replica is removed only after its replacement has been added.
func (p *planner) moveReplicas(s *Shard, target []string, leader string) {
	added, removed := without(target, s.Voters), without(s.Voters, target)
	// add the future leader first, so that it can take over before the old leader is removed
	if slices.Contains(added, leader) {
		added = append([]string{leader}, without(added, []string{leader})...)
	}
	for i, name := range added {
		from := ""
		if len(removed) >= len(added)-i {
			from = p.cluster.nextRemoved(s, removed, name)
		}
		add := Step{
			Kind:   AddReplica,
			Shard:  s.Number,
			Node:   name,
			Bytes:  s.Bytes,
			Reason: p.cluster.whyAdd(s, from, name),
		}
		if slices.Contains(s.Learners, name) {
			add.Bytes = 0 // these bytes were counted when the copy began
		}
		p.do(add)
		if from != "" {
			p.remove(s, from, leader, "the one on node "+name+" replaces it")
			removed = without(removed, []string{from})
		}
	}
}

// successor returns the node that should take over leadership before the replica on node from is
// removed. That is the planned leader if it is already a reachable voter. Otherwise it is another
// reachable voter, preferably one that is part of the target.
func (c *Cluster) successor(s *Shard, from string, target []string, leader string) string {
	others := without(c.reachableVoters(s), []string{from})
	for _, name := range slices.Concat([]string{leader}, target, others) {
		if slices.Contains(others, name) {
			return name
		}
	}
	return leader
}

// remove plans the removal of the replica on node. If that replica leads the shard, leadership is
// first handed to leader.
func (p *planner) remove(s *Shard, node, leader, reason string) {
	if s.Leader == node {
		p.do(Step{
			Kind:   MoveLeader,
			Shard:  s.Number,
			Node:   leader,
			Reason: "the replica on node " + node + " will be removed",
		})
	}
	p.do(Step{Kind: RemoveReplica, Shard: s.Number, Node: node, Reason: reason})
}

func (p *planner) do(s Step) {
	p.steps = append(p.steps, s)
	p.cluster.apply(s)
}

// apply updates the cluster as if the step had been carried out.
func (c *Cluster) apply(step Step) {
	s, n := c.shard(step.Shard), c.node(step.Node)
	only := []string{step.Node}
	switch step.Kind {
	case AddReplica:
		s.Voters = slices.Sorted(slices.Values(append(without(s.Voters, only), step.Node)))
		s.Learners = without(s.Learners, only)
		n.FreeBytes -= step.Bytes
	case AddReadReplica:
		s.ReadReplicas, s.NewReadReplicas = append(without(s.ReadReplicas, only),
			step.Node), without(s.NewReadReplicas, only)
		n.FreeBytes -= step.Bytes
	case RemoveReplica:
		s.Voters, s.Learners = without(s.Voters, only), without(s.Learners, only)
		s.ReadReplicas, s.NewReadReplicas = without(s.ReadReplicas, only), without(s.NewReadReplicas, only)
		n.FreeBytes += s.Bytes
	case MoveLeader:
		s.Leader = step.Node
	}
}

// nextRemoved chooses which of the nodes in removed loses its replica next, assuming that a replica
// has just been added on the node added (if that is not ""). In order of priority, it prefers an
// unreachable node, a node whose removal does not cost the shard a zone, a node in the zone with
// the most other voters, and a node that is not the leader.
func (c *Cluster) nextRemoved(s *Shard, removed []string, added string) string {
	voters := c.reachableVoters(s)
	if added != "" {
		voters = append(voters, added)
	}
	staying := c.staying(voters) // a leaving node does not count as covering its zone
	rank := func(name string) (r [4]int) {
		if c.node(name).isReachable() {
			r[0] = 1
		}
		if slices.Contains(staying, name) && c.othersInZone(staying, name) == 0 {
			r[1] = 1
		}
		r[2] = -c.othersInZone(voters, name)
		if name == s.Leader {
			r[3] = 1
		}
		return r
	}
	return slices.MinFunc(removed, func(a, b string) int {
		x, y := rank(a), rank(b)
		return slices.Compare(x[:], y[:])
	})
}

// without lists what is in all and not in others.
func without(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(others, s) })
}
