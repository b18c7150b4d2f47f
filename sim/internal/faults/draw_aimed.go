package faults

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/schedule"
)

func oneOf[T any](d *schedule.Drawer, values ...T) T { return values[d.IntN(len(values))] }

// drawProtocol returns a random protocol that runs in this seed. It prefers protocols that only
// some seeds use, and protocols with many steps.
func drawProtocol(d *schedule.Drawer) steps.Protocol {
	isUsed := func(name string) bool { return d.Schedule.Workload.Has(name) || d.Schedule.HasFault(name) }
	var weighted []steps.Protocol
	for _, p := range steps.Protocols() {
		weight := 0
		switch {
		case p.Name == steps.Init:
			weight = 1
		case len(p.UsedBy) == 0:
			weight = len(p.Steps)
		case slices.ContainsFunc(p.UsedBy, isUsed):
			weight = 2 * len(p.Steps)
		}
		weighted = append(weighted, slices.Repeat([]steps.Protocol{p}, weight)...)
	}
	return oneOf(d, weighted...)
}

// DrawAimed generates one or two faults that are aimed at a protocol that the schedule uses.
func DrawAimed(d *schedule.Drawer) []schedule.Fault {
	p := drawProtocol(d)
	switch draw := d.IntN(12); {
	case draw == 0:
		return drawLaggingReplicas(d)
	case draw < 5 && p.Frequent:
		return drawUnreliableProtocol(d, p)
	case draw > 9:
		// kill the request's sender, so that other nodes must complete its work
		if on := drawHeldRequest(d); on != nil {
			return []schedule.Fault{
				{ID: "crash-on-event", Mode: byKill, On: on, At: d.Share(0.15, 0.6), For: d.Share(0.02, 0.1), Again: 1},
			}
		}
	}
	return drawAtStep(d, p)
}

// drawHeldRequest returns an event that delays a node-to-node request used by one of the seed's
// features. It returns nil if those features use no such request.
func drawHeldRequest(d *schedule.Drawer) *schedule.Event {
	var byProtocol [][]steps.Step
	for _, p := range steps.Protocols() {
		requests := slices.DeleteFunc(p.Steps, func(s steps.Step) bool { return !s.IsPeerRequest() })
		isIdle := p.Name == "restore" || (p.Name == "transaction" && d.Schedule.Shards == 1)
		if len(requests) > 0 && !isIdle && slices.ContainsFunc(p.UsedBy, d.Schedule.Workload.Has) {
			byProtocol = append(byProtocol, requests)
		}
	}
	if len(byProtocol) == 0 {
		return nil
	}
	step := oneOf(d, oneOf(d, byProtocol...)...)
	return &schedule.Event{
		Kind:  cluster.OnStep,
		Match: step.Name,
		Count: 1,
		Hold:  d.Between(120*time.Millisecond, 500*time.Millisecond),
	}
}

func drawAtStep(d *schedule.Drawer, p steps.Protocol) (list []schedule.Fault) {
	step := oneOf(d, p.Steps...)
	on, at := schedule.Event{Kind: cluster.OnStep, Match: step.Name, Count: oneOf(d, 1, 1, 2)}, d.Share(0.1, 0.2)
	if p.Frequent {
		at = d.Share(0.15, 0.6)
	} else if p.Name == steps.Init || p.Name == "restore" {
		at = 0
	}
	if step.IsMessage && d.IntN(3) > 0 {
		list = append(list, drawMessageFault(d, d.Of(lateMessage, lateMessage, lostMessage), p, step))
	} else {
		list = append(list, drawAtEvent(d, p, on))
	}
	if d.IntN(3) == 0 {
		list = append(list, drawAtEvent(d, p, on))
	}
	for i := range list {
		list[i].At = at
	}
	return list
}

// drawAtEvent generates a fault that begins at the event on. It is either a fault of the nodes that
// have certain roles in protocol p, or an administrator's action, which makes a second protocol run
// at the same time as p.
func drawAtEvent(d *schedule.Drawer, p steps.Protocol, on schedule.Event) schedule.Fault {
	f := schedule.Fault{
		On:    &on,
		Nodes: drawRoles(d, p),
		For:   d.Between(300*time.Millisecond, 3*time.Second),
		Again: oneOf(d, 0, 0, 1),
	}
	f.ID = d.Of("crash-on-event", "crash-on-event", "crash-on-event", "cut-on-event", "cut-on-event", "pause",
		"stall-on-event", "error-on-event", "transfer-leader", "snapshot", "split")
	if f.ID == "split" && !d.Schedule.HasFault("split") {
		f.ID = "pause"
	}
	switch f.ID {
	case "crash-on-event":
		f.Mode, f.For = d.Of(byKill, byPower), d.Between(50*time.Millisecond, 2*time.Second)
		if d.IntN(3) == 0 {
			on.Then = &schedule.Event{Kind: cluster.AnyDiskCall, Count: int(d.Count(1, 60))}
		}
	case "cut-on-event":
		f.Mode = d.Of("both", "both", "out", "in")
	case "stall-on-event":
		f.Mode, f.Amount = "sync", time.Duration(f.For).Seconds()
	case "error-on-event":
		f.Mode, f.For = d.Of("write", "sync", "space"), f.For/4
	case "transfer-leader", "snapshot", "split":
		f.Nodes, f.Mode, f.For = nil, eventShard, actionTime
	}
	return f
}

// drawRoles returns up to two random roles to which a fault applies. An empty list means the node
// on which the event occurs.
func drawRoles(d *schedule.Drawer, p steps.Protocol) (list []string) {
	roles := slices.Concat(p.Roles(), p.Roles(), []string{
		"leader:" + eventShard, "follower:" + eventShard, "leader:0", "leader:" + newestShard,
	})
	for range oneOf(d, 0, 0, 1, 1, 2) {
		list = append(list, d.Of(roles...))
	}
	return list
}
