package faults

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/schedule"
)

// pause stops processes with SIGSTOP until the returned function is called. It counts the fault if
// a process was running.
func (inj *injection) pause(nodes []*cluster.Node) (end func()) {
	if slices.ContainsFunc(nodes, func(n *cluster.Node) bool { return n.Up }) {
		inj.countEffect()
	}
	return inj.Supervisor.Pause(nodes)
}

func processFaults() map[string]class {
	pause := func(inj *injection) func() { return inj.pause(inj.nodes) }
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
			line: "a node is stopped with SIGSTOP just after it was elected, when it begins to answer reads or while " +
				"entries or votes are on their way, and goes on when there is another leader",
			tier: Tolerated, lasts: true,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					On:    drawLeaderEvent(d),
					Again: d.IntN(4),
					For:   d.Between(300*time.Millisecond, 8*time.Second),
				}
			},
			inject: pause,
		},
		"slow-cpu": {
			line: "a CPU is slow: system calls take many times longer",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  d.OneNode(),
					For:    d.Between(500*time.Millisecond, 10*time.Second),
					Amount: []float64{10, 50, 150}[d.IntN(3)],
				}
			},
			inject: func(inj *injection) func() {
				return inj.cpusRule(func(n *cluster.Node) *cluster.CPURule {
					return &cluster.CPURule{Node: n, Slowness: inj.fault.Amount}
				})
			},
		},
		"late-timers": {
			line: "timers are late, by up to some hundred milliseconds, as on a busy host",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  d.SomeNodes(),
					For:    d.Between(time.Second, 15*time.Second),
					Amount: time.Duration(d.Between(time.Millisecond, 400*time.Millisecond)).Seconds(),
				}
			},
			inject: func(inj *injection) func() {
				late := func() time.Duration {
					return time.Duration(inj.draw.Float64() * inj.fault.Amount * float64(time.Second))
				}
				return inj.cpusRule(func(n *cluster.Node) *cluster.CPURule {
					return &cluster.CPURule{Node: n, Late: late}
				})
			},
		},
		"starve": {
			line: "the goroutine scheduler is unfair: it prefers those that became ready last, so that others wait " +
				"for long, or always takes the one that has waited longest",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes:  d.SomeNodes(),
					For:    d.Between(time.Second, 15*time.Second),
					Amount: []float64{0.7, 0.95, 1}[d.IntN(3)],
					Mode:   d.Of("newest", "newest", "oldest"),
				}
			},
			inject: func(inj *injection) func() {
				if inj.Schedule.Stock {
					return nil // Go's own scheduler does not ask the simulator
				}
				return starve(inj)
			},
		},
	}
}

// drawLeaderEvent returns a random event at which a node has just become leader, or is leader and
// receives replies.
func drawLeaderEvent(d *schedule.Drawer) *schedule.Event {
	if d.IntN(2) == 0 {
		return &schedule.Event{Kind: cluster.OnLog, Match: d.Of("leads the shard", "entering leader state"), Count: 1}
	}
	return &schedule.Event{
		Kind: cluster.OnWire,
		Match: d.Of(tap.EntriesSent.Sender(), tap.EntriesSent.Sender(), tap.VoteGranted.Receiver(),
			tap.TimeoutNowSent.Sender()),
		Count: 1 + d.IntN(30),
	}
}

// starve makes the goroutine scheduler of the fault's nodes unfair. It counts one effect for each
// node on which the scheduler made an unfair choice, even if the node restarted during the fault.
func starve(inj *injection) (end func()) {
	var ends []func()
	for _, n := range inj.nodes {
		unfair := inj.Rules.AddCPU(&cluster.CPURule{
			Node:       n,
			Unfairness: inj.fault.Amount,
			Newest:     inj.fault.Mode == "newest",
		})
		startCount, before := n.StartCount, n.Preferred()
		ends = append(ends, unfair, func() {
			if n.StartCount != startCount {
				before = 0
			}
			if n.Preferred() > before {
				inj.countEffect()
			}
		})
	}
	return allOf(ends)
}

// cpusRule adds a CPU rule for each node of the fault. The fault counts as effective if one of the
// nodes is running.
func (inj *injection) cpusRule(rule func(*cluster.Node) *cluster.CPURule) (end func()) {
	var ends []func()
	for _, n := range inj.nodes {
		if n.Up && len(ends) == 0 {
			inj.countEffect()
		}
		ends = append(ends, inj.Rules.AddCPU(rule(n)))
	}
	return allOf(ends)
}
