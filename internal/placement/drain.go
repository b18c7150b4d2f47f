package placement

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrNoNode is returned for a node that the cluster does not have.
var ErrNoNode = errors.New("the cluster has no such node")

// Drain plans the move of all replicas off a node, for example to show what a drain would cost. If
// some replicas cannot move, the error says why and what would help, and the plan contains the
// steps that are possible. Drain also returns an error if draining this node would keep the drain
// of another node from finishing.
func Drain(c Cluster, node string) (Plan, error) {
	c = c.normal()
	n := c.node(node)
	if n == nil {
		return Plan{}, fmt.Errorf("drain %s: %w", node, ErrNoNode)
	}
	otherwise, _ := c.rebalance()
	// An unreachable node pauses other drains, which hides the space that they will need. So also
	// compare the plans for the time when the unreachable nodes are back.
	otherwiseLater, _ := withUnreachableNodesBack(otherwise).rebalance()
	n.Draining = true
	after, plan := c.rebalance()
	if replicas, _ := after.held(node); replicas > 0 {
		// The drain is only hypothetical, so remove the words that call the node drained from the
		// error.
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
			return plan, fmt.Errorf("drain %s: the replicas of node %s, which is being drained, would have nowhere "+
				"to go: add a node, or cancel that drain", node, other.Name)
		}
	}
	return plan, nil
}

// withUnreachableNodesBack returns a copy of the cluster in which every node that has been
// unreachable for less than ReplaceAfter is reachable again.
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
