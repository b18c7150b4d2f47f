package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// readZone is the non-voting nodes of one zone. Together they have one read replica of each shard.
// Nothing else depends on where these are, so they need no solver.
type readZone struct {
	cluster *Cluster
	name    string
	held    map[string]int   // by node: the number of its read replicas
	shares  map[string]int64 // by node: how much one of them counts, see Cluster.shares
}

// readZones lists the zones that have non-voting nodes, by name.
func (c *Cluster) readZones() (zones []*readZone) {
	shares := c.shares()
	for place, n := range c.Nodes {
		if !n.NonVoting {
			continue
		}
		at := slices.IndexFunc(zones, func(z *readZone) bool { return z.name == n.Zone })
		if at < 0 {
			at, zones = len(zones), append(zones, &readZone{cluster: c, name: n.Zone, held: map[string]int{}, shares: map[string]int64{}})
		}
		zones[at].held[n.Name], zones[at].shares[n.Name] = 0, shares[place]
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
	return slices.DeleteFunc(slices.Sorted(slices.Values(slices.Concat(s.ReadReplicas, s.NewReadReplicas))), func(name string) bool {
		_, isOfZone := z.held[name]
		return !isOfZone
	})
}

// load is how full a node counts with so many more replicas.
func (z *readZone) load(node string, more int) int64 {
	return int64(z.held[node]+more) * z.shares[node]
}

// emptiest returns the healthy node with the least load among those that have space for a new
// replica of a shard; "" if there is none.
func (z *readZone) emptiest(s *Shard) (best string) {
	holders := z.holders(s)
	for _, n := range z.cluster.Nodes {
		_, isOfZone := z.held[n.Name]
		if isOfZone && n.isHealthy() && s.Bytes <= z.cluster.roomOn(n, 1) && !slices.Contains(holders, n.Name) && (best == "" || z.load(n.Name, 1) < z.load(best, 1)) {
			best = n.Name
		}
	}
	return best
}

// kept returns the node whose replica of a shard stays in the zone; "" if none does.
func (z *readZone) kept(s *Shard) string {
	c := z.cluster
	staying := slices.DeleteFunc(c.staying(z.holders(s)), func(name string) bool {
		return c.node(name).DiskFails && slices.Contains(s.NewReadReplicas, name) // it would never catch up
	})
	if healthy := slices.DeleteFunc(slices.Clone(staying), func(name string) bool { return !c.node(name).isHealthy() }); len(healthy) > 0 {
		staying = healthy
	}
	if len(staying) == 0 {
		return ""
	}
	return slices.MinFunc(staying, func(a, b string) int { return cmp.Compare(z.load(a, 0), z.load(b, 0)) })
}

// placeReadReplicas gives each zone with non-voting nodes one read replica of each shard, and
// spreads them over these nodes by capacity. Only a leader with a majority can change them.
func (p *planner) placeReadReplicas() {
	for _, z := range p.cluster.readZones() {
		for more := true; more; { // a removal may make space for another shard
			before := len(p.steps)
			for _, change := range []func(*readZone, *Shard){p.completeReadReplica, p.spreadReadReplica} {
				for i := range p.cluster.Shards {
					if s := &p.cluster.Shards[i]; s.Leader != "" && 2*len(p.cluster.reachableVoters(s)) > len(s.Voters) {
						change(z, s)
					}
				}
			}
			more = len(p.steps) > before
		}
	}
}

// completeReadReplica leaves a shard with exactly one read replica in a zone, if that is possible.
func (p *planner) completeReadReplica(z *readZone, s *Shard) {
	to := z.kept(s)
	if to != "" && !p.cluster.node(to).isReachable() {
		return // it may come back
	}
	p.moveReadReplica(z, s, cmp.Or(to, z.emptiest(s)), "its zone needs one")
}

func (p *planner) spreadReadReplica(z *readZone, s *Shard) {
	from, to := z.kept(s), z.emptiest(s)
	if from != "" && to != "" && p.cluster.node(from).isReachable() && z.load(from, 0) > z.load(to, 1) {
		p.moveReadReplica(z, s, to, fmt.Sprintf("node %s has %s, node %s has %d", from, count(z.held[from], "read replica"), to, z.held[to]))
	}
}

// moveReadReplica makes the one on node to the only read replica of a shard in the zone; with ""
// there is none afterwards. Others are removed when it serves.
func (p *planner) moveReadReplica(z *readZone, s *Shard, to, reason string) {
	if to != "" && !slices.Contains(s.ReadReplicas, to) {
		add := Step{Kind: AddReadReplica, Shard: s.Number, Node: to, Reason: reason}
		if !slices.Contains(s.NewReadReplicas, to) { // else it was counted when it began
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

// whyNoReadReplica says in which zone a shard lacks its read replica although a node there works.
func whyNoReadReplica(zones []*readZone, s *Shard) reason {
	for _, z := range zones {
		works := func(n Node) bool { return n.NonVoting && n.Zone == z.name && n.isHealthy() }
		if len(z.holders(s)) == 0 && slices.ContainsFunc(z.cluster.Nodes, works) {
			return reason{fmt.Sprintf("no non-voting node in zone %q has space for ", z.name), ": add one"}
		}
	}
	return reason{}
}
