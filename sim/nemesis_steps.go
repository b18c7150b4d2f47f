package sim

import (
	"cmp"
	"strings"

	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/internal/tap"
)

// onStep is the kind of event for the steps of package steps. It occurs on the node that takes the
// step; for a request of a client, on the node that gets it.
const onStep = "step"

// signal notes who has which role, and begins the faults that wait for the steps of a signal.
func (x *nemesis) signal(s tap.Signal) {
	if x.over {
		return
	}
	if strings.HasPrefix(s.Text, "proposed ") {
		x.busyShard = s.Shard
	}
	from, to := x.simulation.node(s.From), x.simulation.node(s.To)
	for _, step := range x.steps {
		if !strings.HasPrefix(s.Text, step.Signal) {
			continue
		}
		x.roles[step.Actor], x.roles[step.Receiver] = from, to
		for _, disturb := range x.messages {
			(*disturb)(step.Name, from, to)
		}
		if n := cmp.Or(from, to); n != nil && n.up {
			x.event(n, onStep, s.Shard, step.Name)
		}
	}
}

// faultAt is the probe that counts the faults at a step.
func faultAt(step string) string { return "fault at " + step }

func stepProbes() (list []Probe) {
	for _, s := range steps.All() {
		list = append(list, Probe{ID: faultAt(s.Name), Line: "a fault began at this step of the protocol, or hit its message", Rare: true})
	}
	return list
}
