package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// readZone describes the non-voting nodes of one zone, which together hold one read replica of each
// shard. No other decision depends on where read replicas are, so they are placed greedily, without
// the solver.
type readZone struct {
	cluster     *Cluster
	name        string
	held        map[string]int   // by node: the number of its read replicas
	nodeWeights map[string]int64 // by node: the weight of one read replica; see Cluster.nodeWeights
}

// readZones returns the zones that have non-voting nodes, sorted by name.
func (c *Cluster) readZones() (zones []*readZone) {
	nodeWeights := c.nodeWeights()
	for nodeIndex, n := range c.Nodes {
		if !n.NonVoting {
			continue
		}
		at := slices.IndexFunc(zones, func(z *readZone) bool { return z.name == n.Zone })
		if at < 0 {
			at, zones = len(zones), append(zones, &readZone{
				cluster:     c,
				name:        n.Zone,
				held:        map[string]int{},
				nodeWeights: map[string]int64{},
			})
		}
		zones[at].held[n.Name], zones[at].nodeWeights[n.Name] = 0, nodeWeights[nodeIndex]
	}
	for _, z := range zones {
		for i := range c.Shards {
			for _, name := range z.holders(&c.Shards[i]) {
				z.held[name]++
			}
		}
	}
	slices.SortFunc(zones, func(a, b *readZone) int { return cmp.Compare(a.name, b.name) })
	return zones
}

// holders lists the nodes of the zone that have a replica of a shard.
func (z *readZone) holders(s *Shard) []string {
	return slices.DeleteFunc(slices.Sorted(slices.Values(slices.Concat(s.ReadReplicas, s.NewReadReplicas))),
		func(name string) bool {
			_, isOfZone := z.held[name]
			return !isOfZone
		})
}

// load returns the weighted number of read replicas that node would hold with more additional
// replicas.
func (z *readZone) load(node string, more int) int64 {
	return int64(z.held[node]+more) * z.nodeWeights[node]
}

// emptiest returns the best node of the zone for a new read replica of the shard: the healthy node
// with the lowest load that has enough space and no replica of the shard yet. It returns "" if
// there is no such node.
func (z *readZone) emptiest(s *Shard) (best string) {
	holders := z.holders(s)
	for _, n := range z.cluster.Nodes {
		_, isOfZone := z.held[n.Name]
		if isOfZone && n.isHealthy() && s.Bytes <= z.cluster.roomOn(n, 1) && !slices.Contains(holders, n.Name) &&
			(best == "" || z.load(n.Name, 1) < z.load(best, 1)) {
			best = n.Name
		}
	}
	return best
}

// kept returns the node of the zone that should keep its existing read replica of the shard, or ""
// if no node should.
func (z *readZone) kept(s *Shard) string {
	c := z.cluster
	staying := slices.DeleteFunc(c.staying(z.holders(s)), func(name string) bool {
		// a new replica on a failing disk would never catch up
		return c.node(name).DiskFails && slices.Contains(s.NewReadReplicas, name)
	})
	healthy := slices.DeleteFunc(slices.Clone(staying), func(name string) bool { return !c.node(name).isHealthy() })
	if len(healthy) > 0 {
		staying = healthy
	}
	if len(staying) == 0 {
		return ""
	}
	return slices.MinFunc(staying, func(a, b string) int { return cmp.Compare(z.load(a, 0), z.load(b, 0)) })
}

// placeReadReplicas gives each zone with non-voting nodes one read replica of each shard, and
// spreads the replicas over those nodes in proportion to capacity. It skips shards that have no
// leader or no reachable majority, because their membership cannot be changed.
func (p *planner) placeReadReplicas() {
	for _, z := range p.cluster.readZones() {
		for more := true; more; { // a removal may make space for another shard
			before := len(p.steps)
			for _, change := range []func(*readZone, *Shard){p.completeReadReplica, p.spreadReadReplica} {
				for i := range p.cluster.Shards {
					s := &p.cluster.Shards[i]
					if s.Leader != "" && 2*len(p.cluster.reachableVoters(s)) > len(s.Voters) {
						change(z, s)
					}
				}
			}
			more = len(p.steps) > before
		}
	}
}

// completeReadReplica plans the steps that leave the shard with exactly one read replica in the
// zone, if that is possible.
func (p *planner) completeReadReplica(z *readZone, s *Shard) {
	to := z.kept(s)
	if to != "" && !p.cluster.node(to).isReachable() {
		return // the node may still come back
	}
	p.moveReadReplica(z, s, cmp.Or(to, z.emptiest(s)), "its zone needs one")
}

func (p *planner) spreadReadReplica(z *readZone, s *Shard) {
	from, to := z.kept(s), z.emptiest(s)
	if from != "" && to != "" && p.cluster.node(from).isReachable() && z.load(from, 0) > z.load(to, 1) {
		p.moveReadReplica(z, s, to,
			fmt.Sprintf("node %s has %s, node %s has %d", from, count(z.held[from], "read replica"), to, z.held[to]))
	}
}

// moveReadReplica plans the steps after which the node named by to holds the shard's only read
// replica in the zone. If to is "", the zone is left without one. The other read replicas are
// removed only after the new one serves reads.
func (p *planner) moveReadReplica(z *readZone, s *Shard, to, reason string) {
	if to != "" && !slices.Contains(s.ReadReplicas, to) {
		add := Step{Kind: AddReadReplica, Shard: s.Number, Node: to, Reason: reason}
		if !slices.Contains(s.NewReadReplicas, to) { // a copy in progress has been counted already
			add.Bytes = s.Bytes
			z.held[to]++
		}
		p.do(add)
	}
	for _, from := range without(z.holders(s), []string{to}) {
		why := "the one on node " + to + " replaces it"
		if n := p.cluster.node(from); p.cluster.leaves(n) {
			why = whyLeaves(n)
		} else if n.DiskFails {
			why = "the disk of node " + from + " fails"
		}
		p.do(Step{Kind: RemoveReplica, Shard: s.Number, Node: from, Reason: why})
		z.held[from]--
	}
}

// whyNoReadReplica returns a reason if some zone has a healthy non-voting node but no read replica
// of the shard. Otherwise it returns the zero reason.
func whyNoReadReplica(zones []*readZone, s *Shard) reason {
	for _, z := range zones {
		works := func(n Node) bool { return n.NonVoting && n.Zone == z.name && n.isHealthy() }
		if len(z.holders(s)) == 0 && slices.ContainsFunc(z.cluster.Nodes, works) {
			return reason{fmt.Sprintf("no non-voting node in zone %q has space for ", z.name), ": add one"}
		}
	}
	return reason{}
}
