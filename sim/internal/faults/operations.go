package faults

import (
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// operations lists what an administrator does. These are not faults, but they must work during
// faults.
func operations() map[string]class {
	// action returns a class that sends the command name for the shard that the fault's Mode names.
	action := func(line, name string) class {
		return class{
			line: line, tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Mode: d.ShardName(), For: schedule.Duration(6 * time.Second)}
			},
			inject: func(inj *injection) func() {
				command := fmt.Sprint(name, " ", inj.shardNamed(inj.fault.Mode))
				if len(inj.fault.Nodes) > 0 && len(inj.nodes) > 0 {
					command += " " + inj.nodes[0].Name
				}
				return inj.adminAction(command, inj.Topology.Present(), true)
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
			inject: func(inj *injection) func() { return inj.stopNodes(inj.nodes) },
		},
		"rolling-restart": {
			line: "the nodes of a shard are stopped with SIGTERM and started again, one after the other",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: []string{fmt.Sprintf("shard:%d", d.Shard())},
					For:   d.Between(4*time.Second, 15*time.Second),
				}
			},
			inject: func(inj *injection) func() {
				each, next := time.Duration(inj.fault.For)/time.Duration(max(1, len(inj.nodes))), 0
				return inj.renew(func() time.Duration { return each }, func() func() {
					if next++; next > len(inj.nodes) {
						return nil
					}
					return inj.stopNodes(inj.nodes[next-1 : next])
				})
			},
		},
	}
}

// stopNodes sends SIGTERM to nodes. They start again when they have stopped and the fault is over.
func (inj *injection) stopNodes(nodes []*cluster.Node) (end func()) {
	return inj.keepDown(nodes, func(n *cluster.Node) {
		if n.Up && !n.StopRequested {
			inj.Supervisor.Stop(n)
			inj.countEffect()
		}
	})
}

// newOperatorHost adds a host for one client. No fault affects its links.
func (inj *injection) newOperatorHost() *vnet.Host {
	inj.Clients.AdminClients++
	return inj.Network.AddHost(fmt.Sprintf("operator%d", inj.Clients.AdminClients))
}

// adminAction runs a client VM that sends one command to one of the nodes. If counts is set, the
// fault counts as effective when the command succeeds.
func (inj *injection) adminAction(command string, nodes []*cluster.Node, counts bool) (end func()) {
	host, lifetime := inj.newOperatorHost(), 5*time.Second
	if counts {
		lifetime = max(lifetime, time.Duration(inj.fault.For))
	}
	first := inj.Random.IntN(max(1, len(nodes)))
	c := inj.Clients.Start(host, cluster.Endpoints(slices.Concat(nodes[first:], nodes[:first])), "-action", command,
		"-for", lifetime.String())
	if inj.Clients.OnAction != nil {
		inj.Clients.OnAction(command, c)
	}
	return func() {
		if counts && c.Done && c.Code == 0 {
			inj.countEffect()
		}
		c.VM.Kill()
		host.Crash(true)
	}
}
