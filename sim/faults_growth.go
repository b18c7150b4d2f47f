package sim

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/sim/schedule"
)

// growth lists what an administrator does to make a cluster larger or smaller. Like the other
// operations, these are not faults, but they must work during faults.
func growth() map[string]class {
	return map[string]class{
		"split": {
			line: "an administrator splits a shard in two",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Mode: d.ShardName(), For: schedule.Duration(6 * time.Second)}
			},
			inject: func(x *nemesis, inj *injection) func() {
				return x.adminAction("split "+inj.fault.Mode, x.simulation.present(), inj)
			},
		},
		"new-node": {
			line: "a spare computer is switched on and joins the cluster",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: []string{d.SpareName()}}
			},
			inject: func(x *nemesis, inj *injection) func() {
				for _, n := range inj.nodes {
					if !n.isOn {
						x.countEffect(inj)
						x.switchOn(n)
					}
				}
				return nil
			},
		},
		"drain": {
			line: "an administrator drains a node, so that its replicas move to others, and later lets it have some again",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: []string{d.NodeName()}, For: d.Between(5*time.Second, 30*time.Second)}
			},
			inject: func(x *nemesis, inj *injection) func() {
				stop := x.adminAction("drain "+inj.nodes[0].Name, x.simulation.present(), inj)
				return func() {
					stop()
					x.adminAction("undrain "+inj.nodes[0].Name, x.simulation.present(), nil)
				}
			},
		},
		"remove-node": {
			line: "an administrator drains a node and removes it from the cluster for good",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: []string{d.NodeName()}, For: d.Between(20*time.Second, 60*time.Second)}
			},
			inject: func(x *nemesis, inj *injection) func() {
				inj.nodes[0].leaves = true
				return x.adminAction("remove "+inj.nodes[0].Name, x.simulation.present(), inj)
			},
		},
		"lost-node": {
			line: "a node dies for good, and after --replace-after the cluster creates its replicas again on other nodes",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				replaceSoon(d)
				return schedule.Fault{Nodes: d.OneNode()}
			},
			inject: loseNode,
		},
	}
}

// replaceSoon lets the cluster replace a silent node within a run. This also affects nodes that are
// only down or cut off for a while, and then come back.
func replaceSoon(d *schedule.Drawer) {
	const flag = "--replace-after="
	if s := d.Schedule; !slices.ContainsFunc(s.Flags, func(f string) bool { return strings.HasPrefix(f, flag) }) {
		s.Flags = append(s.Flags, flag+d.Of("2s", "5s", "10s"))
	}
}

func loseNode(x *nemesis, inj *injection) func() {
	n := x.diskToLose(inj)
	if n == nil || !n.isOn {
		return nil
	}
	x.powerOff(n)
	n.broken, n.lost = true, true
	x.countEffect(inj)
	return nil
}

// GrowthClasses lists the ids of these operations.
func GrowthClasses() []string { return slices.Sorted(maps.Keys(growth())) }

// DrawGrowth draws the faults of a seed in which the cluster changes its size: splits, new nodes,
// and often a node that leaves, dies or loses its disk, and crashes at the steps of all this.
func DrawGrowth(d *schedule.Drawer) (list []schedule.Fault) {
	length := time.Duration(d.Schedule.Duration)
	add := func(id string, f schedule.Fault, from, to float64) {
		f.ID, f.At = id, schedule.Duration(time.Duration(float64(length)*(from+(to-from)*d.Float64())).Round(time.Microsecond))
		list = append(list, f)
	}
	d.Schedule.Spares = max(d.Schedule.Spares, d.IntN(3))
	for i := range d.Schedule.Spares {
		add("new-node", schedule.Fault{Nodes: []string{schedule.NodeName(d.Schedule.Nodes + i)}}, 0.05, 0.4)
	}
	for i := range 1 + d.IntN(3) {
		shard := d.IntN(d.Schedule.Shards + i) // also one that an earlier split has made
		add("split", schedule.Fault{Mode: strconv.Itoa(shard), For: schedule.Duration(6 * time.Second)}, 0.05, 0.6)
	}
	for i, id := range departures() {
		if d.Schedule.Spares > 0 && d.IntN(4-i) == 0 { // each in one seed in four
			add(id, growth()[id].draw(d), 0.3, 0.7)
			break
		}
	}
	if d.IntN(3) == 0 {
		id, f := "wiped-disk", schedule.Fault{Nodes: []string{d.NodeName()}, For: d.Between(100*time.Millisecond, 4*time.Second)}
		if f.Nodes[0] == schedule.NodeName(0) {
			id, f.For = wipedFirstNode, f.For+schedule.Duration(6*time.Second)
		}
		add(id, f, 0.1, 0.6)
	}
	for range d.IntN(4) {
		f := schedule.Fault{On: drawGrowthStep(d), For: d.Between(50*time.Millisecond, 4*time.Second), Mode: d.Of(byKill, byPower, byPower)}
		id := d.Of("crash-on-event", "crash-on-event", "cut-on-event")
		if id == "cut-on-event" {
			f.Mode = ""
		}
		add(id, f, 0, 0.3)
	}
	return append(list, drawSequences(d, list)...)
}

// departures lists the ways in which a node gives up all its replicas.
func departures() []string { return []string{"drain", "remove-node", "lost-node"} }

// drawGrowthStep returns a step of a split or of a move, or one of the next accesses to the disk.
func drawGrowthStep(d *schedule.Drawer) *schedule.Event {
	e := &schedule.Event{Kind: onLog, Count: 1 + d.IntN(3), Match: d.Of("made a replica of a new shard", "a split goes on", "made a replica of a shard",
		"changing the placement", "the members of the shard changed", "deleted a replica", "removing a member")}
	if d.IntN(2) == 0 {
		e.Then = &schedule.Event{Kind: anyDiskCall, Count: int(d.Count(1, 60))}
	}
	return e
}

// grows reports whether the number of shards or the places of replicas change in the schedule.
func (w *Simulation) grows() bool {
	for i := range w.Faults {
		if _, ok := growth()[w.Faults[i].ID]; ok || w.Faults[i].ID == "wiped-disk" || w.Faults[i].ID == wipedFirstNode {
			return true
		}
	}
	return false
}
