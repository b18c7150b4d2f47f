package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// nemesis causes the faults of the schedule.
type nemesis struct {
	simulation     *Simulation
	active         map[int]func()  // by position in the schedule: ends the fault
	affected       map[int][]*Node // by position: the affected nodes
	annotationEnds map[int]func()  // by position: ends its period in the report
	order          []int           // positions of all faults that have begun, the oldest first
	fired          map[string]int  // by class: how often it had an effect
	over           bool            // the time of faults is over

	links        []*linkRule
	disks        []*diskRule
	machines     []*machineRule
	clocks       []*clockRule
	waiting      []*waiting
	fsyncTime    time.Duration // usual duration of a sync
	random       *rand.Rand
	adminClients int

	steps      []steps.Step
	messages   []*messageRule
	fate       vnet.Fate        // of the message that is being sent
	roles      map[string]*Node // by role in package steps: who had it last
	eventShard int              // of the last event that a fault waited for
	busyShard  int              // of the last log entry
	kept       []func()         // end the faults that nodes outside the core have kept
}

// waiting is a function that is called when an event has occurred on a node, or on any node if node
// is nil.
type waiting struct {
	event *schedule.Event
	node  *Node
	left  int
	do    func(on *Node)
}

func newNemesis(w *Simulation) *nemesis {
	return &nemesis{simulation: w, active: map[int]func(){}, affected: map[int][]*Node{}, annotationEnds: map[int]func(){}, steps: steps.All(), roles: map[string]*Node{}, fired: map[string]int{}, random: w.stream("nemesis", 0), fsyncTime: time.Duration(100+w.stream("fsync", 0).IntN(1900)) * time.Microsecond}
}

// arm schedules all faults.
func (x *nemesis) arm() {
	for i := range x.simulation.Faults {
		f := &x.simulation.Faults[i]
		x.simulation.timeline.At(timeline.Time(f.At), func() {
			switch {
			case x.over:
			case f.On == nil:
				x.inject(i, f, nil)
			default:
				x.armEvent(i, f, 0)
			}
		})
	}
}

// armEvent waits for the event of a fault for the n-th time, from 0.
func (x *nemesis) armEvent(i int, f *schedule.Fault, n int) {
	e := *f.On
	if e.Then != nil {
		then := *e.Then
		then.Count += n
		e.Then = &then
	}
	x.await(&e, func(on *Node) {
		if e.Kind == onStep {
			x.simulation.reach(faultAt(e.Match))
		}
		x.inject(i, f, on)
		if n < f.Again {
			x.simulation.timeline.After(time.Duration(f.For), func() {
				if !x.over {
					x.armEvent(i, f, n+1)
				}
			})
		}
	})
}

// await calls do once the event has occurred, and after it the event in Then.
func (x *nemesis) await(e *schedule.Event, do func(on *Node)) *waiting {
	if e.Then != nil {
		then := *e.Then
		last := do
		do = func(on *Node) {
			then.Node = on.Name
			x.await(&then, last)
		}
	}
	q := &waiting{e, x.simulation.node(e.Node), max(1, e.Count), do}
	if q.node == nil && e.Node != "" {
		return q // this node does not exist, so the event cannot occur
	}
	x.waiting = append(x.waiting, q)
	return q
}

// inject begins a fault and schedules its end. on is the node of its event, or nil.
func (x *nemesis) inject(index int, f *schedule.Fault, on *Node) {
	class, ok := classes()[f.ID]
	if !ok {
		panic(fmt.Sprintf("no fault class %q: CheckSchedule refuses such a schedule", f.ID))
	}
	inj := &injection{fault: f, index: index, nodes: x.resolve(f.Nodes, on), draw: x.simulation.stream("fault", index)}
	x.simulation.logEvent("fault %s begins", label(f, inj.nodes))
	window := allOf([]func(){x.annotateNodes(f.ID, inj.nodes), x.simulation.recordFault(f.ID, class.line, inj.nodes)})
	end := class.inject(x, inj)
	if end == nil {
		return
	}
	x.annotationEnds[index] = window
	x.active[index], x.affected[index] = end, inj.nodes
	x.order = append(x.order, index)
	x.simulation.timeline.After(time.Duration(f.For), func() { x.end(index) })
}

// annotateNodes marks the fault in the report for each affected node.
func (x *nemesis) annotateNodes(id string, nodes []*Node) (ends func()) {
	if len(nodes) == 0 {
		return x.simulation.annotate("fault", "", id)
	}
	var windows []func()
	for _, n := range nodes {
		windows = append(windows, x.simulation.annotate("fault", n.Name, id))
	}
	return allOf(windows)
}

func (x *nemesis) end(index int) {
	end := x.active[index]
	if end == nil {
		return
	}
	ended := label(&x.simulation.Faults[index], x.affected[index])
	delete(x.active, index)
	delete(x.affected, index)
	end()
	x.simulation.logEvent("fault %s ends", ended)
	x.annotationEnds[index]()
	delete(x.annotationEnds, index)
}

// endAnnotations ends the marks of faults that lasted until the end.
func (x *nemesis) endAnnotations() {
	for _, closes := range x.annotationEnds {
		closes()
	}
}

// heal ends all faults and starts all nodes of the core. Each other node keeps a fault that lasts,
// if this fault affects no node of the core; without such a fault it loses its power, until
// healAll. If the disk of a core node was damaged, other nodes replace it in the core.
func (x *nemesis) heal(core map[*Node]bool) {
	x.over = true
	x.waiting = nil
	for _, index := range x.order {
		if !classes()[x.simulation.Faults[index].ID].lasts {
			x.end(index)
		}
	}
	x.replaceLost(core) // the end of a fault may have damaged a disk
	kept := x.keepBroken(core)
	for _, n := range x.simulation.present() {
		switch {
		case n.damage == damageWiped && !n.broken: // the cluster gives it new replicas
			if !n.up {
				n.start()
			}
		case !core[n] && kept[n] && n.up:
			x.simulation.reach("a node stays broken for good")
			n.broken, n.outsideCore = true, true
		case !core[n]:
			x.simulation.logEvent("%s stays broken", n.Name)
			if n.machine != nil {
				n.machine.HashMemory(x.simulation.memoryHash)
			}
			n.crash(true, disk.Plan{KeepNone: 1})
			// after the crash, because its disk must be checked like after any other power loss
			n.broken, n.outsideCore = true, !n.broken
		case !n.up:
			n.start()
		}
	}
}

// healAll brings back the nodes outside the core.
func (x *nemesis) healAll() {
	allOf(x.kept)()
	for _, n := range x.simulation.present() {
		if n.outsideCore {
			n.broken, n.outsideCore = false, false
			x.restart(n)
		}
	}
}

// replaceLost replaces core nodes with a damaged disk, so that each shard keeps its majority,
// also while its members change.
func (x *nemesis) replaceLost(core map[*Node]bool) {
	w := x.simulation
	for _, n := range w.nodes {
		if n.hasLostDisk() {
			delete(core, n)
		}
	}
	for _, shard := range w.shardNumbers() {
		for _, ids := range w.monitor.tap.PossibleVoters(uint32(shard)) {
			voters := w.nodesOf(ids)
			for _, n := range voters {
				if !n.hasLostDisk() && !isMajority(core, voters) {
					core[n] = true
				}
			}
		}
	}
}

// keepBroken ends all active faults except those that last until the end, and returns the nodes
// that these affect.
func (x *nemesis) keepBroken(core map[*Node]bool) (kept map[*Node]bool) {
	kept = map[*Node]bool{}
	for _, index := range x.order {
		if !x.staysBroken(index, core) {
			x.end(index)
			continue
		}
		for _, n := range x.affected[index] {
			kept[n] = true
		}
		x.simulation.logEvent("fault %s stays while the core recovers", label(&x.simulation.Faults[index], x.affected[index]))
		x.kept = append(x.kept, x.active[index])
		delete(x.active, index)
	}
	return kept
}

// staysBroken reports whether a fault lasts until the end: it is active, its class can last, and it
// affects no node of the core.
func (x *nemesis) staysBroken(index int, core map[*Node]bool) bool {
	return x.active[index] != nil && classes()[x.simulation.Faults[index].ID].lasts && len(x.affected[index]) > 0 &&
		!slices.ContainsFunc(x.affected[index], func(n *Node) bool { return core[n] || n.hasLostDisk() || n == x.simulation.router })
}

// usefulness ranks nodes for the core: 0 without a usable disk, 1 with a fault that can last,
// otherwise 2.
func (x *nemesis) usefulness(n *Node) int {
	if n.hasLostDisk() {
		return 0
	}
	for index, nodes := range x.affected {
		if classes()[x.simulation.Faults[index].ID].lasts && slices.Contains(nodes, n) {
			return 1
		}
	}
	return 2
}

// countEffect counts that a fault had an effect.
func (x *nemesis) countEffect(inj *injection) { x.fired[inj.fault.ID]++ }

// countIfGrown returns a function that ends the fault, and counts it if the sum has grown since
// now.
func (x *nemesis) countIfGrown(inj *injection, sum func() int64, end func()) func() {
	before := sum()
	return func() {
		if sum() > before {
			x.countEffect(inj)
		}
		end()
	}
}

// repeat calls do again and again, with a pause before each call, until stop is called. A pause is
// at least a millisecond, so that the simulated time goes on.
func (x *nemesis) repeat(pause func() time.Duration, do func()) (stop func()) {
	stopped := false
	var next func()
	wait := func() { x.simulation.timeline.After(max(pause(), time.Millisecond), next) }
	next = func() {
		if stopped {
			return
		}
		do()
		wait()
	}
	wait()
	return func() { stopped = true }
}

// message is called for each Raft message when it is sent.
func (x *nemesis) message(what tap.Message, shard uint32, from, to string) {
	if len(x.waiting) == 0 {
		return
	}
	for _, side := range []struct{ node, does string }{{from, what.Sender()}, {to, what.Receiver()}} {
		if n := x.simulation.node(tap.NodeOf(side.node)); n != nil && n.up {
			x.event(n, onWire, int(shard), side.does)
		}
	}
}

// onWire is the kind of event for Raft messages, which occur on the sender and on the receiver.
const onWire = "wire"

// onLog is the kind of event for lines in a node's log.
const onLog = "log"

func (x *nemesis) logLine(n *Node, line string) { x.event(n, onLog, noShard, line) }

// noShard stands for the shard of an event that is not about a single replica.
const noShard = -1

// event calls the functions that wait for an event.
func (x *nemesis) event(n *Node, kind string, shard int, text string) {
	if len(x.waiting) == 0 {
		return
	}
	for _, q := range slices.Clone(x.waiting) {
		if q.node != nil && q.node != n || q.event.Kind != kind || !strings.Contains(text, q.event.Match) || q.event.Shard != nil && *q.event.Shard != shard {
			continue
		}
		if q.left--; q.left > 0 {
			continue
		}
		x.waiting = without(x.waiting, q)
		x.fate.Delay += time.Duration(q.event.Hold)
		// later, because a machine cannot be crashed during its own system call
		x.simulation.timeline.After(0, func() {
			if !x.over {
				x.eventShard = shard
				q.do(n)
			}
		})
		n.machine.Halt()
	}
}

// watchesCalls reports whether a fault waits for system calls of the node. Checking every call
// would be slow.
func (x *nemesis) watchesCalls(n *Node) bool {
	for i := range x.simulation.Faults {
		first := x.simulation.Faults[i].On
		for e := first; e != nil; e = e.Then { // Then occurs on the same node
			if (first.Node == n.Name || first.Node == "") && vm.IsFunction(e.Kind) {
				return true
			}
		}
	}
	return false
}

func (x *nemesis) called(n *Node, function string) bool {
	x.event(n, function, noShard, "")
	return false
}
