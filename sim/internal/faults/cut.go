package faults

import (
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// isolate cuts off a group of nodes from the other nodes. For mode, see crossing.
func (inj *injection) isolate(nodes []*cluster.Node, mode string) (end func()) {
	return inj.cut(inj.amongNodes(crossing(hostsOf(nodes), mode)))
}

func hostsOf(nodes []*cluster.Node) map[*vnet.Host]bool {
	hosts := map[*vnet.Host]bool{}
	for _, n := range nodes {
		hosts[n.Host] = true
	}
	return hosts
}

// amongNodes restricts the link predicate covers to links between nodes, so that the clients' links
// are not affected.
func (inj *injection) amongNodes(covers func(a, b *vnet.Host) bool) func(a, b *vnet.Host) bool {
	clients := inj.Clients.Host
	return func(a, b *vnet.Host) bool { return a != clients && b != clients && covers(a, b) }
}

// degrade applies change to the links selected by covers, until end is called. effect reads a
// counter of a link. The fault counts as effective if that counter has grown on any of the links.
func (inj *injection) degrade(
	covers func(a, b *vnet.Host) bool, change func(*vnet.Conditions), effect func(*vnet.Link) int64,
) (end func()) {
	var links []*vnet.Link
	for _, a := range inj.Network.Hosts() {
		for _, b := range inj.Network.Hosts() {
			if _, ok := inj.Rules.PlainLinks[[2]*vnet.Host{a, b}]; ok && a != b && covers(a, b) {
				links = append(links, inj.Network.Link(a, b))
			}
		}
	}
	sum := func() (total int64) {
		for _, l := range links {
			total += effect(l)
		}
		return total
	}
	return inj.countIfGrown(sum, inj.Rules.AddLink(&cluster.LinkRule{Covers: covers, Change: change}))
}

func packetsCut(l *vnet.Link) int64 { return l.Carried.Stopped }

// cut drops all packets on the links selected by covers.
func (inj *injection) cut(covers func(a, b *vnet.Host) bool) (end func()) {
	return inj.degrade(covers, func(c *vnet.Conditions) { c.Cut = true }, packetsCut)
}

// crossing returns a predicate that selects the links that leave a group of hosts (mode "out"), the
// links that lead into the group (mode "in"), or both (any other mode).
func crossing(group map[*vnet.Host]bool, mode string) func(a, b *vnet.Host) bool {
	return func(a, b *vnet.Host) bool {
		return (mode != "in" && group[a] && !group[b]) || (mode != "out" && group[b] && !group[a])
	}
}

func cutFaults() map[string]class {
	length := func(d *schedule.Drawer) schedule.Duration { return d.Between(200*time.Millisecond, 15*time.Second) }
	one := func(d *schedule.Drawer) schedule.Fault {
		return schedule.Fault{Nodes: d.OneNode(), For: length(d), Mode: d.Of("both", "both", "out", "in")}
	}
	whole := func(d *schedule.Drawer) schedule.Fault { return schedule.Fault{For: length(d)} }
	return map[string]class{
		"partition": {
			line: "the nodes are split into two groups that cannot reach each other; clients reach all nodes",
			tier: Tolerated, lasts: true,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.SomeNodes(), For: length(d)}
			},
			inject: func(inj *injection) func() {
				return inj.isolate(inj.nodes, "both")
			},
		},
		"isolate": {
			line: "a node, usually a leader, is cut off from the other nodes, in one direction or in both",
			tier: Tolerated, lasts: true, draw: one,
			inject: func(inj *injection) func() {
				return inj.isolate(inj.nodes, inj.fault.Mode)
			},
		},
		"clients-cut": {
			line: "clients cannot send to a node, or do not get its replies",
			tier: Tolerated, draw: one,
			inject: func(inj *injection) func() {
				group, covers := hostsOf(inj.nodes), crossing(hostsOf(inj.nodes), inj.fault.Mode)
				return inj.cut(func(a, b *vnet.Host) bool {
					return ((group[a] && b == inj.Clients.Host) || (group[b] && a == inj.Clients.Host)) && covers(a, b)
				})
			},
		},
		"bridge": {
			line: "the nodes are split into two halves that cannot reach each other, but one node reaches both",
			tier: Tolerated, draw: whole,
			inject: func(inj *injection) func() {
				return inj.cutByPlace(func(a, b, n int) bool { return a != n/2 && b != n/2 && (a < n/2) != (b < n/2) })
			},
		},
		"ring": {
			line: "each node reaches a majority, but no two nodes reach the same one. With three or four nodes, " +
				"two of them cannot reach each other, and which two changes",
			tier: Tolerated, draw: whole, inject: ring,
		},
		"thirds": {
			line: "the nodes are split into three groups that cannot reach each other; none has a majority",
			tier: Tolerated, draw: whole,
			inject: func(inj *injection) func() {
				return inj.cutByPlace(func(a, b, n int) bool { return 3*a/n != 3*b/n })
			},
		},
		"flapping": {
			line: "a node's network to the other nodes fails and works again, several times a second",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				f := one(d)
				f.For = d.Between(time.Second, 12*time.Second)
				f.Amount = time.Duration(d.Between(20*time.Millisecond, 2*time.Second)).Seconds()
				return f
			},
			inject: flapping,
		},
	}
}

// cutByPlace numbers the n nodes from 0 in random order. It then cuts the link from node a to node
// b if cut(a, b, n) is true.
func (inj *injection) cutByPlace(cut func(a, b, n int) bool) (end func()) {
	place, list := map[*vnet.Host]int{}, inj.Topology.Nodes
	for i, k := range inj.draw.Perm(len(list)) {
		place[list[k].Host] = i
	}
	return inj.cut(inj.amongNodes(func(a, b *vnet.Host) bool { return cut(place[a], place[b], len(list)) }))
}

func ring(inj *injection) func() {
	if inj.Schedule.Nodes > 4 {
		return inj.cutByPlace(func(a, b, n int) bool {
			distance := (b - a + n) % n
			return min(distance, n-distance) > n/4
		})
	}
	return inj.renew(func() time.Duration {
		return time.Duration(200+inj.draw.IntN(2000)) * time.Millisecond
	}, func() func() {
		return inj.cutByPlace(func(a, b, _ int) bool { return min(a, b) == 0 && max(a, b) == 1 })
	})
}

func flapping(inj *injection) func() {
	isCut := false
	return inj.renew(func() time.Duration {
		return seconds(inj.fault.Amount * (0.5 + inj.draw.Float64()))
	}, func() func() {
		if isCut = !isCut; !isCut {
			return nil
		}
		return inj.isolate(inj.nodes, inj.fault.Mode)
	})
}
