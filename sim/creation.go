package sim

import (
	"fmt"
	"time"

	"github.com/kvorum/kvorum/sim/schedule"
)

// creation is what the simulation knows of how its cluster was created.
type creation struct {
	admin *client // repeats 'cluster init' until there is a cluster
	count int     // of clusters that nodes have created
}

func (w *Simulation) initCluster() {
	w.creation.admin = w.startClient(w.clientHost, w.endpoints(w.founders()), "-action", "init", "-for", "1h")
}

// createdCluster is the oracle "one cluster". A cluster that never had a leader may be lost with
// the disk of its proposer.
func (w *Simulation) createdCluster(by *Node) {
	if w.creation.count++; w.creation.count > 1 && len(w.leaders) > 0 {
		w.fail("one cluster", fmt.Sprintf("%s has created a second cluster", by.Name))
	}
}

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

func wipeFirstNode(x *nemesis, inj *injection) (end func()) {
	w := x.simulation
	inj.nodes = w.founders()[:1]
	if admin := w.creation.admin; len(w.leaders) == 0 || admin != nil && !admin.done {
		return nil // an init that reaches a node with only itself in --join does create a cluster
	}
	start := wipe(x, inj)
	if start == nil {
		return nil
	}
	n, steps := inj.nodes[0], x.scenario()
	steps.began(x.cut(inj, x.amongNodes(crossing(hostsOf(inj.nodes), "both"))))
	n.joinsOnlyItself = true
	start()
	correctJoin := steps.began(func() {
		n.joinsOnlyItself = false
		x.powerOff(n)()
	})
	steps.after(time.Duration(inj.fault.For)/2, func() {
		correctJoin()
		w.startClient(w.clientHost, n.endpoint(), "-action", "init", "-for", time.Duration(inj.fault.For).String())
	})
	return steps.end
}
