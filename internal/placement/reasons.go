package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// reason is a message about shards that cannot reach their desired placement. It is stored as the
// text before and the text after the list of shard numbers, so that shards with the same reason can
// be reported in one message.
type reason struct{ before, after string }

// whyAdd explains why a shard gets a new replica on the node to. If from is not "", the new replica
// replaces the replica on the node from.
func (c *Cluster) whyAdd(s *Shard, from, to string) string {
	if from == "" {
		return fmt.Sprintf("the shard has %s, and shall have %d", count(len(s.Voters), "replica"), c.Factor)
	}
	old, next := c.node(from), c.node(to)
	if c.leaves(old) {
		return whyLeaves(old)
	}
	inZone := func(zone string) (n int) {
		for _, name := range s.Voters {
			if c.node(name).Zone == zone {
				n++
			}
		}
		return n
	}
	if c.isInLeaderZone(next) && inZone(next.Zone) == 0 {
		return "leaders shall be in zone " + c.LeaderZone
	}
	if n := inZone(old.Zone); n > inZone(next.Zone)+1 {
		return fmt.Sprintf("zone %s has %d replicas of the shard", old.Zone, n)
	}
	replicas, bytes := c.held(to)
	oldReplicas, oldBytes := c.held(from)
	switch {
	case old.fullness(oldBytes) > almostFull:
		return fmt.Sprintf("node %s is %.0f %% full", from, 100*old.fullness(oldBytes))
	case replicas == 0:
		return "node " + to + " has no replicas yet"
	case oldReplicas > replicas:
		return fmt.Sprintf("node %s has %s, node %s has %d", from, count(oldReplicas, "replica"), to, replicas)
	case old.Capacity > 0 && float64(old.Capacity) < sameSize*float64(next.Capacity):
		return fmt.Sprintf("node %s has less capacity than node %s", from, to)
	case oldBytes > bytes:
		return fmt.Sprintf("node %s has more data than node %s", from, to)
	default:
		return "other replicas can then be spread evenly"
	}
}

func whyLeaves(n *Node) string {
	switch {
	case n.UnreachableFor == notListed:
		return "node " + n.Name + " is not a member"
	case n.Draining:
		return "node " + n.Name + " is drained"
	default:
		return fmt.Sprintf("node %s has been unreachable for %v", n.Name, n.UnreachableFor)
	}
}

// whyLead says why a node takes over the leadership of a shard.
func (c *Cluster) whyLead(s *Shard, to string) string {
	if c.node(s.Leader).Draining {
		return "node " + s.Leader + " is drained"
	}
	if c.isInLeaderZone(c.node(to)) && !c.isInLeaderZone(c.node(s.Leader)) {
		return "leaders shall be in zone " + c.LeaderZone
	}
	had, oldLoad := c.led(s.Leader)
	has, load := c.led(to)
	switch {
	case had > has:
		return fmt.Sprintf("node %s leads %s, node %s leads %d", s.Leader, count(had, "shard"), to, has)
	case oldLoad > load:
		return fmt.Sprintf("node %s leads busier shards than node %s", s.Leader, to)
	default:
		return "other leaders can then be spread evenly"
	}
}

// blocked returns messages that say what keeps shards from their desired placement, and what would
// help.
func (c *Cluster) blocked() (all []string) {
	var reasons []reason // in the order of the shards
	shards, zones := map[reason][]string{}, c.readZones()
	for i := range c.Shards {
		s := &c.Shards[i]
		if why := cmp.Or(c.whyBlocked(s), whyNoReadReplica(zones, s)); why != (reason{}) {
			if shards[why] == nil {
				reasons = append(reasons, why)
			}
			shards[why] = append(shards[why], fmt.Sprint(s.Number))
		}
	}
	for _, why := range reasons {
		all = append(all, why.before+named("shard", shards[why])+why.after)
	}
	return all
}

func (c *Cluster) whyBlocked(s *Shard) reason {
	if why := c.waits(s); why != (reason{}) {
		return why
	}
	usable := 0
	for i := range c.Nodes {
		if c.Nodes[i].usable() {
			usable++
		}
	}
	leaving := slices.DeleteFunc(slices.Clone(s.Voters), func(name string) bool { return !c.leaves(c.node(name)) })
	switch {
	case len(s.Voters) > c.Factor:
		return reason{
			"with fewer replicas, a majority of ", " would need a disk that fails: repair it, or drain its node",
		}
	case len(s.Voters)-len(leaving) < min(c.Factor, usable):
		return reason{"no node has space for ", ": add a node"}
	case len(leaving) > 0:
		return reason{whyLeaves(c.node(leaving[0])) + ", but there is no other node for ", ": add a node"}
	default:
		return reason{}
	}
}

// count formats a number with its noun, such as "1 replica" or "2 replicas".
func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// named formats a list of names, such as "node a", "nodes a and b" or "nodes a, b and c".
func named(noun string, names []string) string {
	last := len(names) - 1
	if last == 0 {
		return noun + " " + names[0]
	}
	return noun + "s " + strings.Join(names[:last], ", ") + " and " + names[last]
}
