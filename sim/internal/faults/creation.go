package faults

import (
	"time"

	"github.com/kvorum/kvorum/sim/schedule"
)

const wipedFirstNode = "wiped-first-node"

func creationFaults() map[string]class {
	return map[string]class{wipedFirstNode: {
		line: "the first node comes back with an empty disk, cut off from the others: first with only itself in --join, then with all, while an administrator repeats 'cluster init'",
		tier: Detectable,
		draw: func(d *schedule.Drawer) schedule.Fault {
			return schedule.Fault{For: d.Between(6*time.Second, 15*time.Second)}
		},
		inject: wipeFirstNode,
	}}
}

func wipeFirstNode(inj *injection) (end func()) {
	inj.nodes = inj.Topology.Founders()[:1]
	if admin := inj.Clients.InitClient; len(inj.Topology.Leaders) == 0 || admin != nil && !admin.Done {
		return nil // an init that reaches a node with only itself in --join does create a cluster
	}
	start := wipe(inj)
	if start == nil {
		return nil
	}
	n, steps := inj.nodes[0], inj.scenario()
	steps.began(inj.isolate(inj.nodes, "both"))
	n.JoinsOnlyItself = true
	start()
	correctJoin := steps.began(func() {
		n.JoinsOnlyItself = false
		inj.Supervisor.PowerOff(n)()
	})
	steps.after(time.Duration(inj.fault.For)/2, func() {
		correctJoin()
		inj.Clients.Start(inj.Clients.Host, n.Endpoint, "-action", "init", "-for", time.Duration(inj.fault.For).String())
	})
	return steps.end
}
