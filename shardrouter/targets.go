package shardrouter

import (
	"github.com/kvorum/kvorum/wire"
)

// targets are the known replicas of a shard.
func (r *Router) targets(shard uint32) []target {
	members := r.routing().members[shard]
	targets := make([]target, len(members))
	for i, m := range members {
		targets[i] = r.targetFor(shard, m)
	}
	if len(targets) == 0 && r.local(shard) != nil {
		targets = append(targets, r.targetFor(shard, wire.Member{ID: r.cfg.Self.Node}))
	}
	return targets
}

func (r *Router) targetFor(shard uint32, m wire.Member) target {
	to := target{shard: shard, node: m.ID, address: m.PeerAddress}
	if m.ID == r.cfg.Self.Node {
		to.local = r.local(shard)
		to.isStarting = to.local != nil && !to.local.Controller().HasCaughtUp()
	}
	return to
}

// targetOf finds the replica of a shard on one node.
func (r *Router) targetOf(shard uint32, node string) (target, bool) {
	if node == "" {
		return target{}, false
	}
	if local := r.local(shard); local != nil && node == r.cfg.Self.Node {
		return target{shard: shard, node: node, local: local}, true
	}
	for _, m := range r.routing().members[shard] {
		if m.ID == node {
			return r.targetFor(shard, m), true
		}
	}
	return target{}, false
}

// readOrder is the order in which a shard's replicas are asked for a read: the local one, which
// needs no hop; the leader, which needs no second hop; the others; and last those that did not
// answer lately, and a local one that is starting: it may need seconds to apply its log. With
// spread, which is for reads that need no leader, the local one is always the first, and each read
// goes on with another replica.
func (r *Router) readOrder(shard uint32, spread bool) []target {
	leader := r.localLeader(shard)
	if leader == "" {
		leader = r.leaders.get(shard)
	}
	return r.ordered(r.targets(shard), leader, spread)
}

func (r *Router) ordered(targets []target, leader string, spread bool) []target {
	first := 0
	if spread && len(targets) > 0 {
		first = int(r.nextReplica.Add(1)) % len(targets)
	}
	ordered := make([]target, 0, len(targets))
	rank := func(t target) int {
		switch {
		case t.local != nil && (spread || !t.isStarting && !r.unresponsive.has(t.node)):
			return 0
		case t.isStarting || r.unresponsive.has(t.node):
			return 3
		case t.node == leader && !spread:
			return 1
		}
		return 2
	}
	for want := range 4 {
		for i := range targets {
			if t := targets[(first+i)%len(targets)]; rank(t) == want {
				ordered = append(ordered, t)
			}
		}
	}
	return ordered
}
