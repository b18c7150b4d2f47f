package sim

import (
	"time"

	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

func connectionFaults() map[string]class {
	return map[string]class{
		"reset": {
			line: "a node's connections are reset several times, possibly in the middle of a message",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.OneNode(), For: d.Between(10*time.Millisecond, 6*time.Second), Amount: time.Duration(d.Between(50*time.Millisecond, 2*time.Second)).Seconds()}
			},
			inject: func(x *nemesis, inj *injection) func() {
				reset := func() {
					ended := 0
					x.eachPeer(inj, func(a, b *vnet.Host) { ended += x.simulation.network.Reset(a, b) })
					if ended > 0 {
						x.countEffect(inj)
					}
				}
				reset()
				return x.repeat(func() time.Duration { return seconds(inj.fault.Amount * (0.5 + inj.draw.Float64())) }, reset)
			},
		},
		"cut-stream": {
			line: "the connections between two nodes break after a certain number of bytes, in the middle of a message",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.Pair(), For: d.Between(time.Second, 10*time.Second), Bytes: d.Count(1, 50_000)}
			},
			inject: func(x *nemesis, inj *injection) func() {
				if len(inj.nodes) < 2 {
					return nil
				}
				link := x.simulation.network.Link(inj.nodes[0].host, inj.nodes[1].host)
				link.CutAfter(inj.fault.Bytes, func() { x.countEffect(inj) })
				return func() { link.CutAfter(-1, nil) }
			},
		},
		"stale-connection": {
			line: "a device in the network (such as a NAT or a firewall) forgets some of a node's connections: nothing arrives on them any more, and neither side gets an error. New connections work",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.OneNode(), Amount: []float64{0.3, 0.6, 1}[d.IntN(3)]}
			},
			inject: func(x *nemesis, inj *injection) func() {
				forgotten := 0
				x.eachPeer(inj, func(a, b *vnet.Host) {
					forgotten += x.simulation.network.Forget(a, b, inj.fault.Amount, inj.draw) + x.simulation.network.Forget(b, a, inj.fault.Amount, inj.draw)
				})
				if forgotten > 0 {
					x.countEffect(inj)
				}
				return nil
			},
		},
		"late-connection": {
			line: "data on some of a node's connections arrives seconds late, after data on newer connections",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				f := schedule.Fault{For: d.Between(200*time.Millisecond, 10*time.Second), Amount: []float64{0.3, 0.6, 1}[d.IntN(3)]}
				if d.IntN(3) == 0 {
					f.Nodes = d.OneNode()
				} else {
					f.On, f.Again = drawMessage(d), d.IntN(4)
				}
				return f
			},
			inject: func(x *nemesis, inj *injection) func() {
				var late []*vnet.Held
				x.eachPeer(inj, func(a, b *vnet.Host) {
					late = append(late, x.simulation.network.Hold(a, b, inj.fault.Amount, inj.draw)...)
				})
				return func() { x.releaseHeld(inj, late) }
			},
		},
		"refuse": {
			line: "a node refuses new connections; existing ones stay open",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.OneNode(), For: d.Between(500*time.Millisecond, 10*time.Second), Mode: d.Of("", "reset")}
			},
			inject: refuse,
		},
	}
}

// releaseHeld delivers the data that was held back, and counts the fault if there was any.
func (x *nemesis) releaseHeld(inj *injection, late []*vnet.Held) {
	waited := 0
	for _, c := range late {
		waited += c.Release()
	}
	if waited > 0 {
		x.countEffect(inj)
	}
}

// eachPeer calls visit for each node of the fault with every other machine, including clients.
func (x *nemesis) eachPeer(inj *injection, visit func(a, b *vnet.Host)) {
	for _, n := range inj.nodes {
		for _, h := range x.simulation.network.Hosts() {
			if _, ok := x.simulation.plainLinks[[2]*vnet.Host{n.host, h}]; ok && h != n.host {
				visit(n.host, h)
			}
		}
	}
}

// refuse makes nodes refuse new connections. In mode reset it also ends the open ones, so that all
// others must connect again.
func refuse(x *nemesis, inj *injection) func() {
	if inj.fault.Mode == "reset" {
		x.eachPeer(inj, func(a, b *vnet.Host) { x.simulation.network.Reset(a, b) })
	}
	sum := func() (n int64) {
		for _, node := range inj.nodes {
			n += node.host.Refused
		}
		return n
	}
	for _, n := range inj.nodes {
		n.refuseCount++
		n.host.Refuse = true
	}
	return x.countIfGrown(inj, sum, func() {
		for _, n := range inj.nodes {
			n.refuseCount--
			n.host.Refuse = n.refuseCount > 0
		}
	})
}
