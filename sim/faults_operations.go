package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/schedule"
)

// operations lists what an administrator does. These are not faults, but they must work during
// faults.
func operations() map[string]class {
	// action returns a class that sends a command to the shard in Mode.
	action := func(line, name string) class {
		return class{
			line: line, tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Mode: d.ShardName(), For: schedule.Duration(6 * time.Second)}
			},
			inject: func(x *nemesis, inj *injection) func() {
				command := fmt.Sprint(name, " ", x.shardNamed(inj.fault.Mode))
				if len(inj.fault.Nodes) > 0 && len(inj.nodes) > 0 {
					command += " " + inj.nodes[0].Name
				}
				return x.adminAction(command, x.simulation.present(), inj)
			},
		}
	}
	return map[string]class{
		"transfer-leader": action("an administrator transfers the leadership of a shard", "transfer"),
		"snapshot":        action("an administrator asks a shard to take a snapshot", "snapshot"),
		"stop": {
			line: "a node gets SIGTERM, has to stop in time with exit code 0, and starts again",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.OneNode(), For: d.Between(100*time.Millisecond, 12*time.Second)}
			},
			inject: func(x *nemesis, inj *injection) func() { return x.stopNodes(inj, inj.nodes) },
		},
		"rolling-restart": {
			line: "the nodes of a shard are stopped with SIGTERM and started again, one after the other",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: []string{fmt.Sprintf("shard:%d", d.Shard())}, For: d.Between(4*time.Second, 15*time.Second)}
			},
			inject: func(x *nemesis, inj *injection) func() {
				each, next := time.Duration(inj.fault.For)/time.Duration(max(1, len(inj.nodes))), 0
				var end func()
				one := func() {
					if end != nil {
						end()
						end = nil
					}
					if next < len(inj.nodes) {
						end = x.stopNodes(inj, inj.nodes[next:next+1])
						next++
					}
				}
				one()
				stop := x.repeat(func() time.Duration { return each }, one)
				return func() {
					stop()
					if end != nil {
						end()
					}
				}
			},
		},
	}
}

// stopNodes sends SIGTERM to nodes. They start again when they have stopped and the fault is over.
func (x *nemesis) stopNodes(inj *injection, nodes []*Node) (end func()) {
	for _, n := range nodes {
		x.keepDown(n)
		if n.up && !n.stopRequested {
			x.stop(n)
			x.countEffect(inj)
		}
	}
	return func() {
		for _, n := range nodes {
			x.allowStart(n)
		}
	}
}

// adminAction runs a client machine that sends one command to one of the nodes. The fault, if any,
// counts when the command has succeeded.
func (x *nemesis) adminAction(command string, nodes []*Node, inj *injection) (end func()) {
	w := x.simulation
	x.adminClients++
	host := w.network.AddHost(fmt.Sprintf("operator%d", x.adminClients))
	life := 5 * time.Second
	if inj != nil {
		life = max(life, time.Duration(inj.fault.For))
	}
	first := x.random.IntN(max(1, len(nodes)))
	c := w.startClient(host, w.endpoints(slices.Concat(nodes[first:], nodes[:first])), "-action", command, "-for", life.String())
	w.recordAction(command, c)
	return func() {
		if inj != nil && c.done && c.code == 0 {
			x.countEffect(inj)
		}
		c.machine.Kill()
		host.Crash(true)
	}
}
