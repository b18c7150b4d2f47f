package faults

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
				return schedule.Fault{
					Nodes:  d.OneNode(),
					For:    d.Between(10*time.Millisecond, 6*time.Second),
					Amount: time.Duration(d.Between(50*time.Millisecond, 2*time.Second)).Seconds(),
				}
			},
			inject: func(inj *injection) func() {
				reset := func() {
					ended := 0
					inj.eachPeer(func(a, b *vnet.Host) { ended += inj.Network.Reset(a, b) })
					if ended > 0 {
						inj.countEffect()
					}
				}
				reset()
				return inj.Timeline.Repeat(func() time.Duration {
					return seconds(inj.fault.Amount * (0.5 + inj.draw.Float64()))
				}, reset)
			},
		},
		"cut-stream": {
			line: "the connections between two nodes break after a certain number of bytes, in the middle of a message",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: d.Pair(),
					For:   d.Between(time.Second, 10*time.Second),
					Bytes: d.Count(1, 50_000),
				}
			},
			inject: func(inj *injection) func() {
				if len(inj.nodes) < 2 {
					return nil
				}
				link := inj.Network.Link(inj.nodes[0].Host, inj.nodes[1].Host)
				link.CutAfter(inj.fault.Bytes, func() { inj.countEffect() })
				return func() { link.CutAfter(-1, nil) }
			},
		},
		"stale-connection": {
			line: "a device in the network (such as a NAT or a firewall) forgets some of a node's connections: " +
				"nothing arrives on them any more, and neither side gets an error. New connections work",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.OneNode(), Amount: []float64{0.3, 0.6, 1}[d.IntN(3)]}
			},
			inject: func(inj *injection) func() {
				forgotten := 0
				inj.eachPeer(func(a, b *vnet.Host) {
					forgotten += inj.Network.Forget(a, b, inj.fault.Amount, inj.draw) +
						inj.Network.Forget(b, a, inj.fault.Amount, inj.draw)
				})
				if forgotten > 0 {
					inj.countEffect()
				}
				return nil
			},
		},
		"late-connection": {
			line: "data on some of a node's connections arrives seconds late, after data on newer connections",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				f := schedule.Fault{
					For:    d.Between(200*time.Millisecond, 10*time.Second),
					Amount: []float64{0.3, 0.6, 1}[d.IntN(3)],
				}
				if d.IntN(3) == 0 {
					f.Nodes = d.OneNode()
				} else {
					f.On, f.Again = drawMessage(d), d.IntN(4)
				}
				return f
			},
			inject: func(inj *injection) func() {
				var late []*vnet.Held
				inj.eachPeer(func(a, b *vnet.Host) {
					late = append(late, inj.Network.Hold(a, b, inj.fault.Amount, inj.draw)...)
				})
				return func() { inj.releaseHeld(late) }
			},
		},
		"refuse": {
			line: "a node refuses new connections; existing ones stay open",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: d.OneNode(),
					For:   d.Between(500*time.Millisecond, 10*time.Second),
					Mode:  d.Of("", "reset"),
				}
			},
			inject: refuse,
		},
	}
}

// releaseHeld delivers the data that was held back, and counts the fault if there was any.
func (inj *injection) releaseHeld(late []*vnet.Held) {
	waited := 0
	for _, c := range late {
		waited += c.Release()
	}
	if waited > 0 {
		inj.countEffect()
	}
}

// eachPeer calls visit for each node of the fault with every other VM, including clients.
func (inj *injection) eachPeer(visit func(a, b *vnet.Host)) {
	for _, n := range inj.nodes {
		for _, h := range inj.Network.Hosts() {
			if _, ok := inj.Rules.PlainLinks[[2]*vnet.Host{n.Host, h}]; ok && h != n.Host {
				visit(n.Host, h)
			}
		}
	}
}

// refuse makes nodes refuse new connections. In mode reset it also ends the open ones, so that all
// others must connect again.
func refuse(inj *injection) func() {
	if inj.fault.Mode == "reset" {
		inj.eachPeer(func(a, b *vnet.Host) { inj.Network.Reset(a, b) })
	}
	sum := func() (n int64) {
		for _, node := range inj.nodes {
			n += node.Host.Refused
		}
		return n
	}
	for _, n := range inj.nodes {
		n.RefuseCount++
		n.Host.Refuse = true
	}
	return inj.countIfGrown(sum, func() {
		for _, n := range inj.nodes {
			n.RefuseCount--
			n.Host.Refuse = n.RefuseCount > 0
		}
	})
}
