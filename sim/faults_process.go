package sim

import (
	"time"

	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/schedule"
)

func processFaults() map[string]class {
	pause := func(x *nemesis, inj *injection) func() { return x.pause(inj, inj.nodes) }
	return map[string]class{
		"pause": {
			line: "a process is stopped with SIGSTOP and goes on later; its clocks and its kernel keep working",
			tier: Tolerated, lasts: true,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.OneNode(), For: d.Between(100*time.Millisecond, 10*time.Second)}
			},
			inject: pause,
		},
		"pause-leader": {
			line: "a node is stopped with SIGSTOP just after it was elected, when it begins to answer reads or while entries or votes are on their way, and goes on when there is another leader",
			tier: Tolerated, lasts: true,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{On: drawLeaderEvent(d), Again: d.IntN(4), For: d.Between(300*time.Millisecond, 8*time.Second)}
			},
			inject: pause,
		},
		"slow-cpu": {
			line: "a CPU is slow: system calls take many times longer",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.OneNode(), For: d.Between(500*time.Millisecond, 10*time.Second), Amount: []float64{10, 50, 150}[d.IntN(3)]}
			},
			inject: func(x *nemesis, inj *injection) func() {
				return x.machinesRule(inj, func(n *Node) *machineRule { return &machineRule{node: n, slowness: inj.fault.Amount} })
			},
		},
		"late-timers": {
			line: "timers are late, by up to some hundred milliseconds, as on a busy computer",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.SomeNodes(), For: d.Between(time.Second, 15*time.Second), Amount: time.Duration(d.Between(time.Millisecond, 400*time.Millisecond)).Seconds()}
			},
			inject: func(x *nemesis, inj *injection) func() {
				late := func() time.Duration {
					return time.Duration(inj.draw.Float64() * inj.fault.Amount * float64(time.Second))
				}
				return x.machinesRule(inj, func(n *Node) *machineRule { return &machineRule{node: n, late: late} })
			},
		},
		"starve": {
			line: "the goroutine scheduler is unfair: it prefers those that became ready last, so that others wait for long, or always takes the one that has waited longest",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.SomeNodes(), For: d.Between(time.Second, 15*time.Second), Amount: []float64{0.7, 0.95, 1}[d.IntN(3)], Mode: d.Of("newest", "newest", "oldest")}
			},
			inject: func(x *nemesis, inj *injection) func() {
				if x.simulation.Stock {
					return nil // Go's own scheduler does not ask the simulator
				}
				return starve(x, inj)
			},
		},
	}
}

// drawLeaderEvent returns a random event at which a node has just become leader, or is leader and
// receives replies.
func drawLeaderEvent(d *schedule.Drawer) *schedule.Event {
	if d.IntN(2) == 0 {
		return &schedule.Event{Kind: onLog, Match: d.Of("leads the shard", "entering leader state"), Count: 1}
	}
	return &schedule.Event{Kind: onWire, Match: d.Of(tap.EntriesSent.Sender(), tap.EntriesSent.Sender(), tap.VoteGranted.Receiver(), tap.TimeoutNowSent.Sender()), Count: 1 + d.IntN(30)}
}

// starve counts once for each process in which an unfair choice was made, including those that
// start during the fault.
func starve(x *nemesis, inj *injection) (end func()) {
	var ends []func()
	for _, n := range inj.nodes {
		unfair := x.addMachineRule(&machineRule{node: n, unfairness: inj.fault.Amount, newest: inj.fault.Mode == "newest"})
		startCount, before := n.startCount, n.preferred()
		ends = append(ends, unfair, func() {
			if n.startCount != startCount {
				before = 0
			}
			if n.preferred() > before {
				x.countEffect(inj)
			}
		})
	}
	return allOf(ends)
}

// machinesRule adds a rule for each node of the fault. It counts if one of the nodes is running.
func (x *nemesis) machinesRule(inj *injection, rule func(*Node) *machineRule) (end func()) {
	var ends []func()
	for _, n := range inj.nodes {
		if n.up && len(ends) == 0 {
			x.countEffect(inj)
		}
		ends = append(ends, x.addMachineRule(rule(n)))
	}
	return allOf(ends)
}

func allOf(ends []func()) func() {
	return func() {
		for _, end := range ends {
			end()
		}
	}
}
