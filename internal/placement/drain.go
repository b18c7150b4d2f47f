package placement

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrNoNode is returned for a node that the cluster does not have.
var ErrNoNode = errors.New("the cluster has no such node")

// Drain plans how all replicas leave a node, for example to see what it costs. If not all of them
// can, the error says why and what would help; the plan then has what is possible. It is an error,
// too, if the drain of another node could no longer end.
func Drain(c Cluster, node string) (Plan, error) {
	c = c.normal()
	n := c.node(node)
	if n == nil {
		return Plan{}, fmt.Errorf("drain %s: %w", node, ErrNoNode)
	}
	otherwise, _ := c.rebalance()
	// An unreachable node stops other drains for a while, which hides what they need.
	otherwiseLater, _ := withUnreachableNodesBack(otherwise).rebalance()
	n.Draining = true
	after, plan := c.rebalance()
	if replicas, _ := after.held(node); replicas > 0 {
		// The node is drained only in this plan, so the error must not say that it is.
		why := strings.ReplaceAll(strings.Join(plan.Blocked, "; "), whyLeaves(n)+", but ", "")
		return plan, fmt.Errorf("drain %s: %s cannot leave it: %s", node, count(replicas, "replica"), why)
	}
	later, _ := withUnreachableNodesBack(after).rebalance()
	for _, other := range c.Nodes {
		left := func(c Cluster) int {
			replicas, _ := c.held(other.Name)
			return replicas
		}
		if other.Draining && (left(after) > left(otherwise) || left(later) > left(otherwiseLater)) {
			return plan, fmt.Errorf("drain %s: the replicas of node %s, which is being drained, would have nowhere to go: add a node, or cancel that drain", node, other.Name)
		}
	}
	return plan, nil
}

// withUnreachableNodesBack is the cluster after all nodes that do not count as lost yet have
// answered.
func withUnreachableNodesBack(c Cluster) Cluster {
	c.Nodes = slices.Clone(c.Nodes)
	for i, n := range c.Nodes {
		if n.UnreachableFor < c.ReplaceAfter {
			c.Nodes[i].UnreachableFor = 0
		}
	}
	return c
}

// MayStop reports whether all shards keep a majority while a node is stopped, for example to
// restart it. If not, the error says what to do first.
func MayStop(c Cluster, node string) error {
	c = c.normal()
	if c.node(node) == nil {
		return fmt.Errorf("stop %s: %w", node, ErrNoNode)
	}
	var shards, unreachable []string
	for i := range c.Shards {
		s := &c.Shards[i]
		if !slices.Contains(s.Voters, node) || 2*len(without(c.reachableVoters(s), []string{node})) > len(s.Voters) {
			continue
		}
		shards = append(shards, fmt.Sprint(s.Number))
		unreachable = append(unreachable, without(without(s.Voters, c.reachableVoters(s)), []string{node})...)
	}
	if len(shards) == 0 {
		return nil
	}
	slices.Sort(unreachable)
	first := "drain node " + node
	if len(unreachable) > 0 {
		first = "start " + named("node", slices.Compact(unreachable))
	} else if len(c.Nodes) == 1 {
		first = "add nodes"
	}
	return fmt.Errorf("without node %s there is no majority of %s: first %s", node, named("shard", shards), first)
}
