package faults

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/schedule"
)

// growth lists what an administrator does to make a cluster larger or smaller. Like the other
// operations, these are not faults, but they must work during faults.
func growth() map[string]class {
	return map[string]class{
		Fill: fillClass(), AutoSplitOff: autoSplitOffClass(),
		"split": {
			line: "an administrator splits a shard in two; with the amount 1 by size, with 2 by load",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Mode:   d.ShardName(),
					Amount: drawSplitBy(d),
					For:    schedule.Duration(6 * time.Second),
				}
			},
			inject: func(inj *injection) func() {
				by := map[float64]string{1: " size", 2: " load"}[inj.fault.Amount]
				return inj.adminAction(fmt.Sprint("split ", inj.shardNamed(inj.fault.Mode), by),
					inj.Topology.Present(), true)
			},
		},
		"new-node": {
			line: "a spare host is switched on and joins the cluster",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: []string{d.SpareName()}}
			},
			inject: func(inj *injection) func() {
				for _, n := range inj.nodes {
					if !n.IsOn {
						inj.countEffect()
						inj.Supervisor.SwitchOn(n)
					}
				}
				return nil
			},
		},
		"drain": {
			line: "an administrator drains a node, so that its replicas move to others, and later lets it " +
				"have some again",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: []string{d.NodeName()}, For: d.Share(0.05, 0.6)}
			},
			inject: func(inj *injection) func() {
				stop := inj.adminAction("drain "+inj.nodes[0].Name, inj.Topology.Present(), true)
				return func() {
					stop()
					inj.adminAction("undrain "+inj.nodes[0].Name, inj.Topology.Present(), false)
				}
			},
		},
		"remove-node": {
			line: "an administrator drains a node and removes it from the cluster for good",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: []string{d.NodeName()}, For: d.Schedule.Duration}
			},
			inject: func(inj *injection) func() {
				inj.nodes[0].MayBeRemoved = true
				name, asked := inj.nodes[0].Name, inj.Topology.Present()
				return allOf([]func(){
					inj.adminAction("drain "+name, asked, false),
					inj.adminAction("remove "+name, asked, true),
				})
			},
		},
		"lost-node": {
			line: "a node dies for good, and after --replace-after the cluster creates its replicas " +
				"again on other nodes",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				replaceSoon(d)
				return schedule.Fault{Nodes: d.OneNode()}
			},
			inject: loseNode,
		},
	}
}

// drawSplitBy returns the Amount of a split: 0 for a plain split, 1 for a split by size, and 2 for
// a split by load.
func drawSplitBy(d *schedule.Drawer) float64 { return oneOf(d, 0., 0, 0, 1, 1, 2) }

// replaceSoon shortens --replace-after, so that the cluster replaces an unreachable node before the
// run ends. This also affects nodes that are only down or cut off for a while and then come back.
func replaceSoon(d *schedule.Drawer) {
	if s := d.Schedule; s.Flag("replace-after") == "" {
		s.Flags = append(s.Flags, "--replace-after="+d.Of("1s", "2s", "5s"))
	}
}

func loseNode(inj *injection) func() {
	n := inj.diskToLose()
	if n == nil || !n.IsOn {
		return nil
	}
	inj.Supervisor.PowerOff(n)
	n.Broken, n.Lost = true, true
	inj.countEffect()
	return nil
}

// GrowthClasses lists the ids of the classes in growth and zoneFaults, which change the size of a
// cluster or need zones or additional nodes.
func GrowthClasses() []string {
	return slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(growth())), maps.Keys(zoneFaults()))))
}
