package faults

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Nemesis begins and ends the faults of the schedule.
type Nemesis struct {
	*cluster.Cluster
	active         map[int]func()     // the function that ends each active fault, by the fault's index in the schedule
	injections     map[int]*injection // by index in the schedule
	annotationEnds map[int]func()     // by index in the schedule: ends the fault's period in the report
	Order          []int              // indexes of all faults that have begun, oldest first
	Fired          map[string]int     // by class: how often it had an effect
	kept           []func()           // functions that end the faults kept by nodes outside the healthy majority
}

// NewNemesis returns a Nemesis that does nothing before Arm.
func NewNemesis(c *cluster.Cluster) *Nemesis {
	return &Nemesis{
		Cluster:        c,
		active:         map[int]func(){},
		injections:     map[int]*injection{},
		annotationEnds: map[int]func(){},
		Fired:          map[string]int{},
	}
}

// FiredBeyondRaft lists the classes that had an effect and that Raft does not tolerate.
func (x *Nemesis) FiredBeyondRaft() []string {
	return slices.DeleteFunc(ClassesOf(Beyond), func(id string) bool { return x.Fired[id] == 0 })
}

// ActiveFault is a fault that has begun and not ended.
type ActiveFault struct {
	*schedule.Fault
	Affected []*cluster.Node
}

// Active returns the active faults, in the order of the schedule.
func (x *Nemesis) Active() (list []ActiveFault) {
	for _, index := range slices.Sorted(maps.Keys(x.injections)) {
		list = append(list, ActiveFault{x.injections[index].fault, x.injections[index].nodes})
	}
	return list
}

// Arm schedules all faults.
func (x *Nemesis) Arm() {
	for i := range x.Schedule.Faults {
		f := &x.Schedule.Faults[i]
		x.Timeline.At(timeline.Time(f.At), func() {
			switch {
			case x.Events.Over:
			case f.On == nil:
				x.inject(i, f, nil)
			default:
				x.armEvent(i, f, 0)
			}
		})
	}
}

// armEvent waits for the event of fault f, which has index i in the schedule, and then injects the
// fault. n is the number of the repetition, starting at 0.
func (x *Nemesis) armEvent(i int, f *schedule.Fault, n int) {
	e := *f.On
	if e.Then != nil {
		then := *e.Then
		then.Count += n
		e.Then = &then
	}
	x.Events.Await(&e, func(on *cluster.Node) {
		if e.Kind == cluster.OnStep {
			x.Journal.Reach(FaultAt(e.Match))
		}
		x.inject(i, f, on)
		if n < f.Again {
			x.Timeline.After(time.Duration(f.For), func() {
				if !x.Events.Over {
					x.armEvent(i, f, n+1)
				}
			})
		}
	})
}

// inject begins a fault and schedules its end. on is the node of its event, or nil.
func (x *Nemesis) inject(index int, f *schedule.Fault, on *cluster.Node) {
	class, ok := classes()[f.ID]
	if !ok {
		panic(fmt.Sprintf("no fault class %q: CheckSchedule refuses such a schedule", f.ID))
	}
	inj := &injection{Cluster: x.Cluster, fault: f, fired: x.Fired, draw: x.Schedule.Random("fault", index)}
	inj.nodes = inj.resolve(f.Nodes, on)
	x.Journal.LogEvent("fault %s begins", label(f, inj.nodes))
	window := allOf([]func(){x.annotateNodes(f.ID, inj.nodes), x.Journal.RecordFault(f.ID, class.line, inj.nodes)})
	end := class.inject(inj)
	if end == nil {
		return
	}
	x.annotationEnds[index] = window
	x.active[index], x.injections[index] = end, inj
	x.Order = append(x.Order, index)
	x.Timeline.After(time.Duration(f.For), func() { x.end(index) })
}

// annotateNodes marks the fault in the report for each affected node.
func (x *Nemesis) annotateNodes(id string, nodes []*cluster.Node) (ends func()) {
	if len(nodes) == 0 {
		return x.Journal.Annotate("fault", "", id)
	}
	var windows []func()
	for _, n := range nodes {
		windows = append(windows, x.Journal.Annotate("fault", n.Name, id))
	}
	return allOf(windows)
}

func (x *Nemesis) end(index int) {
	end := x.active[index]
	if end == nil {
		return
	}
	ended := label(&x.Schedule.Faults[index], x.injections[index].nodes)
	delete(x.active, index)
	delete(x.injections, index)
	end()
	x.Journal.LogEvent("fault %s ends", ended)
	x.annotationEnds[index]()
	delete(x.annotationEnds, index)
}

// EndAnnotations ends, in the report, the periods of the faults that were still active at the end
// of the run.
func (x *Nemesis) EndAnnotations() {
	for _, closes := range x.annotationEnds {
		closes()
	}
}

// Heal ends the faults and starts all nodes of the healthy majority, core. The other nodes stay
// broken until HealAll: each keeps its lasting fault if that fault affects no node of the healthy
// majority, and loses power otherwise. If the disk of a node in core has been damaged, Heal
// replaces that node in core with other nodes.
func (x *Nemesis) Heal(core map[*cluster.Node]bool) {
	x.Events.Stop()
	for _, index := range x.Order {
		if !classes()[x.Schedule.Faults[index].ID].lasts {
			x.end(index)
		}
	}
	x.replaceLost(core) // the end of a fault may have damaged a disk
	kept := x.retainLasting(core)
	for _, n := range x.Topology.Present() {
		switch {
		case n.Damage == cluster.DamageWiped && !n.Broken: // the cluster gives it new replicas
			if !n.Up {
				x.Supervisor.Start(n)
			}
		case !core[n] && kept[n] && n.Up:
			x.Journal.Reach("a node stays broken for good")
			n.Broken, n.OutsideCore = true, true
		case !core[n]:
			x.Journal.LogEvent("%s stays broken", n.Name)
			if n.VM != nil {
				n.VM.HashMemory(x.Journal.MemoryHash)
			}
			x.Supervisor.Crash(n, true, disk.Plan{KeepNone: 1})
			// Mark the node as broken only after the crash, because its disk must be checked as
			// after any other power loss.
			n.Broken, n.OutsideCore = true, !n.Broken
		case !n.Up:
			x.Supervisor.Start(n)
		}
	}
}

// HealAll brings back the nodes outside the healthy majority.
func (x *Nemesis) HealAll() {
	allOf(x.kept)()
	for _, n := range x.Topology.Present() {
		if n.OutsideCore {
			n.Broken, n.OutsideCore = false, false
			x.Supervisor.Restart(n)
		}
	}
}

// replaceLost removes the nodes that have lost their disk from the healthy majority, core. It then
// adds other nodes until each shard has a majority in core, even during a membership change, and
// until the clients can reach a node in core.
func (x *Nemesis) replaceLost(core map[*cluster.Node]bool) {
	for _, n := range x.Topology.Nodes {
		if n.HasLostDisk() {
			delete(core, n)
		}
	}
	for _, shard := range x.Topology.ShardNumbers() {
		for _, ids := range x.Tap.PossibleVoters(wire.Shard(shard)) {
			voters := x.Topology.NodesOf(ids)
			for _, n := range voters {
				if !n.HasLostDisk() && !cluster.IsMajority(core, voters) {
					core[n] = true
				}
			}
		}
	}
	if endpoints := x.reliableEndpoints(); lacksAll(core, endpoints) {
		core[endpoints[0]] = true
	}
}

// reliableEndpoints lists the nodes of which the healthy majority must contain at least one, so
// that clients can reach it. Spare nodes are excluded, because the workload's clients do not know
// them. Voters are preferred, because any other node may have been down while all replicas moved,
// and would not know where they are now.
func (x *Nemesis) reliableEndpoints() []*cluster.Node {
	var voters, others []*cluster.Node
	for _, n := range x.Topology.Founders() {
		switch {
		case n.HasLostDisk() || n.MayBeRemoved:
		case len(x.Topology.ShardsOf(n)) > 0:
			voters = append(voters, n)
		default:
			others = append(others, n)
		}
	}
	if len(voters) > 0 {
		return voters
	}
	return others
}

// lacksAll reports whether nodes is not empty and none of the nodes is in core.
func lacksAll(core map[*cluster.Node]bool, nodes []*cluster.Node) bool {
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n *cluster.Node) bool { return core[n] })
}

// retainLasting ends all active faults except those for which staysBroken is true. It returns the
// nodes that the remaining faults affect.
func (x *Nemesis) retainLasting(core map[*cluster.Node]bool) (kept map[*cluster.Node]bool) {
	kept = map[*cluster.Node]bool{}
	for _, index := range x.Order {
		if !x.staysBroken(index, core) {
			x.end(index)
			continue
		}
		for _, n := range x.injections[index].nodes {
			kept[n] = true
		}
		x.Journal.LogEvent("fault %s stays while the core recovers",
			label(&x.Schedule.Faults[index], x.injections[index].nodes))
		x.kept = append(x.kept, x.active[index])
		delete(x.active, index)
	}
	return kept
}

// staysBroken reports whether a fault continues while the healthy majority recovers. That is the
// case if the fault is active, its class can last, and it affects no node in core, no node that has
// lost its disk, and not the router.
func (x *Nemesis) staysBroken(index int, core map[*cluster.Node]bool) bool {
	return x.active[index] != nil && classes()[x.Schedule.Faults[index].ID].lasts &&
		len(x.injections[index].nodes) > 0 &&
		!slices.ContainsFunc(x.injections[index].nodes, func(n *cluster.Node) bool {
			return core[n] || n.HasLostDisk() || n == x.Topology.Router
		})
}

// usefulness ranks a node as a candidate for the healthy majority: 0 if it has no usable disk, 1 if
// it has a fault that can last, and 2 otherwise.
func (x *Nemesis) usefulness(n *cluster.Node) int {
	if n.HasLostDisk() {
		return 0
	}
	for _, inj := range x.injections {
		if classes()[inj.fault.ID].lasts && slices.Contains(inj.nodes, n) {
			return 1
		}
	}
	return 2
}

// CoreOf selects the healthy majority: the nodes that recover when the faults end. Normally these
// are all nodes. If Schedule.Core is set, it selects just enough nodes that each shard has a
// majority and the clients have an endpoint.
func (x *Nemesis) CoreOf() map[*cluster.Node]bool {
	core := map[*cluster.Node]bool{}
	for _, n := range x.Topology.Present() {
		core[n] = true
	}
	if !x.Schedule.Core || len(x.Topology.Leaders) < x.Schedule.Shards { // a new cluster needs all its nodes
		return core
	}
	draw, list := x.Schedule.Random("core", 0), x.Topology.Present()
	draw.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	slices.SortStableFunc(list, func(a, b *cluster.Node) int { return cmp.Compare(x.usefulness(a), x.usefulness(b)) })
	endpoints := x.reliableEndpoints()
	for _, n := range list {
		delete(core, n)
		if !x.Topology.HasMajority(core) || lacksAll(core, endpoints) {
			core[n] = true
		}
	}
	return core
}
