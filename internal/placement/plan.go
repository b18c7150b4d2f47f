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

// Step is one change. It can be carried out, repeated and checked alone.
type Step struct {
	Kind   Kind
	Shard  wire.Shard
	Node   string
	Bytes  int64  // how much is copied to the node
	Reason string // for people
	// Waits says that the copy counts on room that earlier steps of other shards have yet to free.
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

// Plan is a list of steps, to be carried out in this order. Between two steps, no shard has fewer
// voters that answer than before, unless it had more than the replication factor asks for.
type Plan struct {
	Steps []Step
	// Blocked says, for people, which shards cannot be as they should, and what would help.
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

// Rebalance plans the way from the present placement to a good one. When all steps have been
// carried out, and nothing else has changed, the next plan has no steps.
//
// It copies the fewest bytes that are possible, with two exceptions. Where a node has hardly enough
// capacity, or shards differ so much in size that replicas are exchanged, nothing is proved. In
// small clusters with such shards, 9 of 10 plans copied the fewest bytes, and all together 3 % more
// (TestBytesWithLargeShards).
func Rebalance(c Cluster) Plan {
	_, plan := c.rebalance()
	return plan
}

// rebalance also returns the cluster as it is when the plan has been carried out.
func (c Cluster) rebalance() (after Cluster, plan Plan) {
	p := planner{cluster: c.normal()}
	// Capacity becomes free only when a replica has been removed. What needs it is planned
	// afterwards.
	for more := true; more; {
		before := len(p.steps)
		p.pass()
		for i := before; before > 0 && i < len(p.steps); i++ {
			p.steps[i].Waits = p.steps[i].Kind == AddReplica
		}
		more = len(p.steps) > before
	}
	p.placeReadReplicas() // last: no voter and no leader waits for them
	return p.cluster, Plan{Steps: p.steps, Blocked: p.cluster.blocked()}
}

// planner carries out each step that it plans on its copy of the cluster.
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

// continuedTarget is the target as it was before the present copies began, if that needs them all.
// Capacity and exchanges are judged greedily, so a copy that has begun could lead to another
// target, which gives that copy up, and so on for ever.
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

// urgent lists the indexes of the shards, those with the fewest voters that answer first.
func (c *Cluster) urgent() []int {
	order, reachable := make([]int, len(c.Shards)), make([]int, len(c.Shards))
	for i := range order {
		order[i], reachable[i] = i, len(c.reachableVoters(&c.Shards[i]))
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(reachable[a], reachable[b]) })
	return order
}

// removeSpare removes the replicas that no other one replaces. That comes first, so that majorities
// stay small. It reports false if the shard cannot do without one of them at the moment.
func (p *planner) removeSpare(s *Shard, target []string, leader string) bool {
	for _, name := range without(s.Learners, target) {
		p.do(Step{Kind: RemoveReplica, Shard: s.Number, Node: name, Reason: "it was begun for an earlier plan"})
	}
	for len(s.Voters) > len(target) {
		spare := without(s.Voters, slices.Concat(target, p.cluster.neededForMajority(s)))
		if len(spare) == 0 {
			for _, name := range slices.Clone(s.Learners) {
				p.do(Step{Kind: RemoveReplica, Shard: s.Number, Node: name, Reason: "the shard has too many replicas already"})
			}
			return false
		}
		from := p.cluster.nextRemoved(s, spare, "")
		p.remove(s, from, p.cluster.successor(s, from, target, leader), fmt.Sprintf("the shard has %d replicas, and shall have %d", len(s.Voters), p.cluster.Factor))
	}
	return true
}

// neededForMajority lists the working voters of a shard if they are a majority, but would be none
// after one of them is removed. A voter whose disk fails answers, but stores no entry.
func (c *Cluster) neededForMajority(s *Shard) []string {
	working := slices.DeleteFunc(c.reachableVoters(s), func(name string) bool { return c.node(name).DiskFails })
	if 2*len(working) != len(s.Voters)+1 {
		return nil
	}
	return working
}

// moveReplicas brings a shard without spare replicas to the target. Each replica goes after a new
// one was added.
func (p *planner) moveReplicas(s *Shard, target []string, leader string) {
	added, removed := without(target, s.Voters), without(s.Voters, target)
	if slices.Contains(added, leader) { // first, so that it can take over before the old one is removed
		added = append([]string{leader}, without(added, []string{leader})...)
	}
	for i, name := range added {
		from := ""
		if len(removed) >= len(added)-i {
			from = p.cluster.nextRemoved(s, removed, name)
		}
		add := Step{Kind: AddReplica, Shard: s.Number, Node: name, Bytes: s.Bytes, Reason: p.cluster.whyAdd(s, from, name)}
		if slices.Contains(s.Learners, name) {
			add.Bytes = 0 // was counted when it began
		}
		p.do(add)
		if from != "" {
			p.remove(s, from, leader, "the one on node "+name+" replaces it")
			removed = without(removed, []string{from})
		}
	}
}

// successor is who takes over if the replica on node from leads: the planned leader, or while that
// has no replica yet, another voter. One that stays is preferred.
func (c *Cluster) successor(s *Shard, from string, target []string, leader string) string {
	others := without(c.reachableVoters(s), []string{from})
	for _, name := range slices.Concat([]string{leader}, target, others) {
		if slices.Contains(others, name) {
			return name
		}
	}
	return leader
}

// remove hands over leadership first, if the node has it.
func (p *planner) remove(s *Shard, node, leader, reason string) {
	if s.Leader == node {
		p.do(Step{Kind: MoveLeader, Shard: s.Number, Node: leader, Reason: "the replica on node " + node + " will be removed"})
	}
	p.do(Step{Kind: RemoveReplica, Shard: s.Number, Node: node, Reason: reason})
}

func (p *planner) do(s Step) {
	p.steps = append(p.steps, s)
	p.cluster.apply(s)
}

// apply changes the cluster as the step does.
func (c *Cluster) apply(step Step) {
	s, n := c.shard(step.Shard), c.node(step.Node)
	only := []string{step.Node}
	switch step.Kind {
	case AddReplica:
		s.Voters = slices.Sorted(slices.Values(append(without(s.Voters, only), step.Node)))
		s.Learners = without(s.Learners, only)
		n.FreeBytes -= step.Bytes
	case AddReadReplica:
		s.ReadReplicas, s.NewReadReplicas = append(without(s.ReadReplicas, only), step.Node), without(s.NewReadReplicas, only)
		n.FreeBytes -= step.Bytes
	case RemoveReplica:
		s.Voters, s.Learners = without(s.Voters, only), without(s.Learners, only)
		s.ReadReplicas, s.NewReadReplicas = without(s.ReadReplicas, only), without(s.NewReadReplicas, only)
		n.FreeBytes += s.Bytes
	case MoveLeader:
		s.Leader = step.Node
	}
}

// nextRemoved chooses which replica of a shard is removed first, after one on the node added: one
// that does not answer; then one that its zone can do without; then one whose zone has most
// others; the leader last.
func (c *Cluster) nextRemoved(s *Shard, removed []string, added string) string {
	voters := c.reachableVoters(s)
	if added != "" {
		voters = append(voters, added)
	}
	staying := c.staying(voters) // a drained node does not count for its zone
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
