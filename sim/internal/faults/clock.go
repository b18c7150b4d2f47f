package faults

import (
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

func seconds(amount float64) time.Duration { return time.Duration(amount * float64(time.Second)) }

// signed returns a random time in seconds, positive or negative.
func signed(d *schedule.Drawer, low, high time.Duration) float64 {
	amount := time.Duration(d.Between(low, high)).Seconds()
	if d.IntN(2) == 0 {
		return -amount
	}
	return amount
}

func clockFaults() map[string]class {
	rate := func(d *schedule.Drawer) schedule.Fault {
		return schedule.Fault{
			Nodes:  d.SomeNodes(),
			For:    d.Between(2*time.Second, 25*time.Second),
			Amount: 0.9 + 0.2*d.Float64(),
		}
	}
	return map[string]class{
		"clock-offset": {
			line: "a node's wall clock is wrong for a while, by up to an hour",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  d.OneNode(),
					For:    d.Between(time.Second, 20*time.Second),
					Amount: signed(d, time.Millisecond, time.Hour),
				}
			},
			inject: func(inj *injection) func() {
				inj.jump(inj.fault.Amount)
				return func() { inj.jump(-inj.fault.Amount) }
			},
		},
		"clock-jump": {
			line: "a node's wall clock jumps forward or back and stays wrong",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.OneNode(), Amount: signed(d, 10*time.Millisecond, time.Hour)}
			},
			inject: func(inj *injection) func() {
				inj.jump(inj.fault.Amount)
				return nil
			},
		},
		"clock-strobe": {
			line: "a node's wall clock jumps forward and back many times a second",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  d.OneNode(),
					For:    d.Between(time.Second, 8*time.Second),
					Amount: time.Duration(d.Between(time.Millisecond, 10*time.Second)).Seconds(),
				}
			},
			inject: clockStrobe,
		},
		"clock-drift": {
			line: "a node's clocks run up to 10 % too fast or too slow, the monotonic clock too",
			tier: Tolerated,
			draw: rate,
			inject: func(inj *injection) func() {
				return inj.clocksRule(func(n *cluster.Node) *cluster.ClockRule {
					return &cluster.ClockRule{Node: n, Rate: inj.fault.Amount}
				})
			},
		},
		"clock-wobble": {
			line:   "a node's clocks run too fast or too slow by up to 10 %, and their rate changes again and again",
			tier:   Tolerated,
			draw:   rate,
			inject: clockWobble,
		},
		"clock-coarse": {
			line: "a node's clocks are coarse: all readings within some milliseconds are equal",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  d.SomeNodes(),
					For:    d.Between(time.Second, 15*time.Second),
					Amount: []float64{0.001, 0.004, 0.016}[d.IntN(3)],
				}
			},
			inject: func(inj *injection) func() {
				return inj.clocksRule(func(n *cluster.Node) *cluster.ClockRule {
					return &cluster.ClockRule{Node: n, Rate: 1, Grain: seconds(inj.fault.Amount)}
				})
			},
		},
		"freeze": {
			line: "a virtual machine is frozen together with its clocks. After it goes on, its wall clock is right " +
				"again, but its monotonic clock did not count the time in between. " +
				"A leader that was frozen therefore still believes that it leads",
			tier: Tolerated, lasts: true,
			draw: func(d *schedule.Drawer) schedule.Fault {
				f := schedule.Fault{For: d.Between(200*time.Millisecond, 10*time.Second)}
				if d.IntN(3) == 0 {
					f.Nodes = d.OneNode()
				} else {
					f.On, f.Again = drawLeaderEvent(d), d.IntN(3)
				}
				return f
			},
			inject: freeze,
		},
		"suspend": {
			line: "as freeze, for a node that leads or is about to; it is also cut off from the other nodes. " +
				"After it goes on, its connections work again one after the other, so it may hear old replies and " +
				"new heartbeats before it hears of the new leader",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				// a leader's lease is 200 ms to 1 s
				after := d.Between(20*time.Millisecond, time.Second)
				return schedule.Fault{
					On:     drawLeaderEvent(d),
					Again:  d.IntN(4),
					For:    after + d.Between(300*time.Millisecond, 6*time.Second),
					Amount: time.Duration(after).Seconds(),
				}
			},
			inject: suspend,
		},
		"deposed-minority": {
			line: "a leader is cut off together with the largest minority of its voters, and with all nodes that " +
				"have no vote in its shard. They are frozen until the others have a new leader. Then they go on, " +
				"still cut off, and clients read from them",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: []string{"leader:" + busyShard},
					For:   deposedTime + d.Between(time.Second, 3*time.Second),
				}
			},
			inject: deposeMinority,
		},
	}
}

func (inj *injection) jump(amount float64) {
	for _, n := range inj.nodes {
		n.Clock.Jump(seconds(amount))
		n.NoteClock(inj.Timeline.Now())
		if n.Up && amount == inj.fault.Amount {
			inj.countEffect()
		}
	}
}

// clocksRule adds a rule for each node's clock.
func (inj *injection) clocksRule(rule func(*cluster.Node) *cluster.ClockRule) (end func()) {
	var ends []func()
	for _, n := range inj.nodes {
		if n.Up && len(ends) == 0 {
			inj.countEffect()
		}
		ends = append(ends, inj.Rules.AddClock(rule(n)))
	}
	return allOf(ends)
}

func clockStrobe(inj *injection) func() {
	sign := 1.0
	flip := func() {
		inj.jump(sign * inj.fault.Amount)
		sign = -sign
	}
	flip()
	stop := inj.Timeline.Repeat(func() time.Duration {
		return time.Duration(5+inj.draw.IntN(200)) * time.Millisecond
	}, flip)
	return func() {
		stop()
		if sign < 0 {
			flip()
		}
	}
}

func clockWobble(inj *injection) func() {
	rate := inj.fault.Amount
	put := func() func() {
		return inj.clocksRule(func(n *cluster.Node) *cluster.ClockRule {
			return &cluster.ClockRule{Node: n, Rate: rate}
		})
	}
	end := put()
	stop := inj.Timeline.Repeat(func() time.Duration {
		return time.Duration(100+inj.draw.IntN(2000)) * time.Millisecond
	}, func() {
		end()
		rate = 0.9 + 0.2*inj.draw.Float64()
		end = put()
	})
	return func() {
		stop()
		end()
	}
}

func freeze(inj *injection) func() {
	if slices.ContainsFunc(inj.nodes, func(n *cluster.Node) bool { return n.Up }) {
		inj.countEffect()
	}
	return inj.freezeNodes(inj.nodes)
}

// freezeNodes stops nodes together with their clocks, until goOn is called. When the last freeze of
// a node ends, its wall clock jumps forward by the time for which the node was frozen.
func (inj *injection) freezeNodes(nodes []*cluster.Node) (goOn func()) {
	began := inj.Timeline.Now()
	var ends []func()
	for _, n := range nodes {
		if n.FreezeCount++; n.FreezeCount == 1 {
			n.FrozenAt = began
		}
		ends = append(ends, inj.Rules.AddClock(&cluster.ClockRule{Node: n, Rate: 0}))
	}
	resume := inj.Supervisor.Pause(nodes)
	return func() {
		allOf(ends)()
		now := inj.Timeline.Now()
		for _, n := range nodes {
			if n.FreezeCount--; n.FreezeCount == 0 {
				n.Clock.Jump(now.Sub(n.FrozenAt))
				n.NoteClock(inj.Timeline.Now())
			}
			inj.History.ClockStops = append(inj.History.ClockStops, cluster.ClockStop{
				Node: n.Name,
				From: int64(began),
				To:   int64(now),
			})
		}
		resume()
	}
}

// inFlightTime is the time in which the last messages of a frozen VM arrive and are answered.
const inFlightTime = 50 * time.Millisecond

// suspend freezes VMs and holds back their traffic with the other nodes. The VMs resume Amount
// seconds before the fault ends. During that remaining time, each direction of each connection is
// released at a random moment. The fault counts as effective if any data was held back.
func suspend(inj *injection) func() {
	goOn := inj.freezeNodes(inj.nodes)
	var late []*vnet.Held
	hold := func(inwards bool) {
		inj.eachPeer(func(node, other *vnet.Host) {
			switch {
			case other == inj.Clients.Host:
			case inwards:
				late = append(late, inj.Network.HoldOneWay(other, node)...)
			default:
				late = append(late, inj.Network.HoldOneWay(node, other)...)
			}
		})
	}
	hold(true)
	plug, gone := func() {}, false
	thaw := func() {
		if !gone {
			gone = true
			plug()
			goOn()
		}
	}
	inj.Timeline.After(inFlightTime, func() {
		if !gone {
			hold(false)
			// the other nodes cannot open new connections to it either
			cut := inj.amongNodes(crossing(hostsOf(inj.nodes), "both"))
			plug = inj.Rules.AddLink(&cluster.LinkRule{Covers: cut, Change: func(c *vnet.Conditions) { c.Cut = true }})
		}
	})
	waited := 0
	after := min(seconds(inj.fault.Amount), time.Duration(inj.fault.For)/2)
	inj.Timeline.After(time.Duration(inj.fault.For)-after, func() {
		thaw()
		for _, c := range late {
			inj.Timeline.After(time.Duration(inj.draw.Int64N(int64(after)+1)), func() { waited += c.Release() })
		}
	})
	return func() {
		thaw()
		for _, c := range late {
			waited += c.Release()
		}
		if waited > 0 {
			inj.countEffect()
		}
	}
}

// deposedTime is how long a deposed minority runs after it is unfrozen. It equals the longest
// leader lease that a seed can have.
const deposedTime = schedule.Duration(time.Second)

// deposeMinority cuts off and freezes the leader and a minority of the voters, together with all
// other nodes outside the remaining majority. Because the nodes are frozen, no timer tells them
// that a new leader may have been elected. After they resume, only the rule that a majority must
// confirm each read keeps them from answering linearizable reads with stale data.
func deposeMinority(inj *injection) func() {
	if len(inj.nodes) == 0 {
		return nil
	}
	voters := inj.Topology.Voters(inj.subject())
	others := cluster.Without(voters, inj.nodes[0])
	inj.draw.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	majority := others[:min(len(others), len(voters)/2+1)]
	minority := slices.DeleteFunc(inj.Topology.Present(), func(n *cluster.Node) bool {
		return slices.Contains(majority, n)
	})
	goOn := sync.OnceFunc(inj.freezeNodes(minority))
	inj.Timeline.After(time.Duration(max(inj.fault.For-deposedTime, inj.fault.For/2)), goOn)
	return allOf([]func(){goOn, inj.isolate(minority, "both")})
}
