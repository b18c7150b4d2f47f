package faults

import (
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// touching returns a predicate that selects all links from or to the fault's nodes, including the
// links to clients.
func touching(inj *injection) func(a, b *vnet.Host) bool {
	group := hostsOf(inj.nodes)
	return func(a, b *vnet.Host) bool { return group[a] || group[b] }
}

func linkFaults() map[string]class {
	// bend returns a class that slows down the links of some nodes. The fault's Amount is a time
	// between low and high, in seconds.
	bend := func(line string, low, high time.Duration, change func(
		c *vnet.Conditions, inj *injection,
	), effect func(*vnet.Link) int64) class {
		return class{
			line: line, tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				nodes := d.OneNode()
				if d.IntN(2) == 0 {
					nodes = d.SomeNodes()
				}
				return schedule.Fault{
					Nodes:  nodes,
					For:    d.Between(500*time.Millisecond, 15*time.Second),
					Amount: time.Duration(d.Between(low, high)).Seconds(),
				}
			},
			inject: func(inj *injection) func() {
				return inj.degrade(touching(inj), func(c *vnet.Conditions) { change(c, inj) }, effect)
			},
		}
	}
	sent := func(l *vnet.Link) int64 { return l.Carried.Packets }
	return map[string]class{
		"latency": bend("packets of some nodes take longer, all by the same time", time.Millisecond, time.Second,
			func(c *vnet.Conditions, inj *injection) { c.Delay += seconds(inj.fault.Amount) }, sent),
		"jitter": bend("packets of some nodes take longer, each by another time, so that a newer connection may be "+
			"faster than an older one", time.Millisecond, 500*time.Millisecond,
			func(c *vnet.Conditions, inj *injection) { c.Jitter += seconds(inj.fault.Amount) }, sent),
		"tail": bend("some packets take much longer", 50*time.Millisecond, 3*time.Second,
			func(c *vnet.Conditions, inj *injection) {
				c.Tail = 0.03
				c.TailDelay = seconds(inj.fault.Amount)
			}, func(l *vnet.Link) int64 { return l.Carried.Tailed }),
		"loss": { // Amount is the probability that a packet is lost
			line: "packets are lost and sent again later: up to half of them, on some links up to 90 %",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  d.SomeNodes(),
					For:    d.Between(500*time.Millisecond, 15*time.Second),
					Amount: []float64{0.01, 0.05, 0.2, 0.5}[d.IntN(4)],
				}
			},
			inject: func(inj *injection) func() {
				return inj.degrade(touching(inj), func(c *vnet.Conditions) { c.Loss = max(c.Loss, inj.fault.Amount) },
					func(l *vnet.Link) int64 { return l.Carried.Lost })
			},
		},
		"bandwidth": {
			line: "the network of some nodes is slow, down to some kilobytes a second, so that senders have to wait",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: d.OneNode(),
					For:   d.Between(time.Second, 12*time.Second),
					Bytes: d.Count(3_000, 300_000),
				}
			},
			inject: func(inj *injection) func() {
				return inj.degrade(touching(inj), func(c *vnet.Conditions) { c.Bandwidth = inj.fault.Bytes },
					func(l *vnet.Link) int64 { return l.Carried.Queued })
			},
		},
		"clog": {
			line: "for a while nothing arrives at a node, or nothing leaves it; then everything arrives at once",
			tier: Tolerated, lasts: true,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: d.OneNode(),
					For:   d.Between(100*time.Millisecond, 8*time.Second),
					Mode:  d.Of("both", "in", "out"),
				}
			},
			inject: func(inj *injection) func() {
				return inj.clog(crossing(hostsOf(inj.nodes), inj.fault.Mode))
			},
		},
		"clog-pair": {
			line: "for a while nothing arrives that one node sends to another; then everything arrives at once",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.Pair(), For: d.Between(100*time.Millisecond, 10*time.Second)}
			},
			inject: func(inj *injection) func() {
				if len(inj.nodes) < 2 {
					return nil
				}
				from, to := inj.nodes[0].Host, inj.nodes[1].Host
				return inj.clog(func(a, b *vnet.Host) bool { return a == from && b == to })
			},
		},
		"swizzle-clog": {
			line: "several nodes get the fault clog one after the other, and recover in another order",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.SomeNodes(), For: d.Between(time.Second, 10*time.Second)}
			},
			inject: swizzle,
		},
	}
}

func (inj *injection) clog(covers func(a, b *vnet.Host) bool) (end func()) {
	return inj.degrade(covers, func(c *vnet.Conditions) { c.Clogged = true }, func(l *vnet.Link) int64 {
		return l.Carried.Held
	})
}

func swizzle(inj *injection) func() {
	half := int64(inj.fault.For) / 2
	ends := make([]func(), len(inj.nodes))
	over := false
	for i, n := range inj.nodes {
		begin := time.Duration(inj.draw.Int64N(half + 1))
		release := time.Duration(half + inj.draw.Int64N(half+1))
		inj.Timeline.After(begin, func() {
			if !over {
				ends[i] = inj.clog(crossing(hostsOf([]*cluster.Node{n}), "both"))
			}
		})
		inj.Timeline.After(release, func() {
			if ends[i] != nil {
				ends[i]()
				ends[i] = nil
			}
		})
	}
	return func() {
		over = true
		for i, end := range ends {
			if end != nil {
				end()
				ends[i] = nil
			}
		}
	}
}
