package cluster

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Events lets faults wait for what nodes do: disk accesses, system calls, log lines and messages.
type Events struct {
	schedule   *schedule.Schedule
	timeline   *timeline.Timeline
	topology   *Topology
	Over       bool // the fault phase of the run has ended
	waiting    []*Waiting
	steps      []steps.Step
	messages   []*MessageRule
	Fate       vnet.Fate        // what happens to the message that is being sent
	Roles      map[string]*Node // for each role of package steps, the node that had it last
	EventShard int              // the shard of the latest event that a fault waited for
	BusyShard  int              // the shard of the latest proposed log entry
}

// Stop ends the fault phase. No waiting function is called afterwards.
func (ev *Events) Stop() { ev.Over, ev.waiting = true, nil }

// Cancel undoes Await.
func (ev *Events) Cancel(q *Waiting) { ev.waiting = Without(ev.waiting, q) }

// OnMessage calls the rule for each message of a protocol until end is called.
func (ev *Events) OnMessage(rule MessageRule) (end func()) {
	return addRule(&ev.messages, &rule, func() {})
}

// Waiting is a pending call of Await. Its function do is called when the event has occurred left
// more times on the node, or on any node if node is nil.
type Waiting struct {
	event *schedule.Event
	node  *Node
	left  int
	do    func(on *Node)
}

// Await calls do when the event e has occurred. If e.Then is set, it then also waits for that
// second event on the same node before it calls do.
func (ev *Events) Await(e *schedule.Event, do func(on *Node)) *Waiting {
	if e.Then != nil {
		then := *e.Then
		last := do
		do = func(on *Node) {
			then.Node = on.Name
			ev.Await(&then, last)
		}
	}
	q := &Waiting{e, ev.topology.Node(e.Node), max(1, e.Count), do}
	if q.node == nil && e.Node != "" {
		return q // this node does not exist, so the event cannot occur
	}
	ev.waiting = append(ev.waiting, q)
	return q
}

// message is called for each Raft message when it is sent.
func (ev *Events) message(what tap.Message, shard wire.Shard, from, to string) {
	if len(ev.waiting) == 0 {
		return
	}
	for _, side := range []struct{ node, does string }{{from, what.Sender()}, {to, what.Receiver()}} {
		if n := ev.topology.Node(tap.NodeOf(side.node)); n != nil && n.Up {
			ev.occurred(n, OnWire, int(shard), side.does)
		}
	}
}

// OnWire is the kind of event for Raft messages, which occur on the sender and on the receiver.
const OnWire = "wire"

// OnLog is the kind of event for lines in a node's log.
const OnLog = "log"

// NoShard stands for the shard of an event that is not about a single replica.
const NoShard = -1

// occurred calls the functions that wait for an event.
func (ev *Events) occurred(n *Node, kind string, shard int, text string) {
	if len(ev.waiting) == 0 {
		return
	}
	for _, q := range slices.Clone(ev.waiting) {
		if (q.node != nil && q.node != n) || q.event.Kind != kind || !strings.Contains(text, q.event.Match) ||
			(q.event.Shard != nil && *q.event.Shard != shard) {
			continue
		}
		if q.left--; q.left > 0 {
			continue
		}
		ev.Cancel(q)
		ev.Fate.Delay += time.Duration(q.event.Hold)
		// Call the function later, because a VM cannot be crashed during its own system call.
		ev.timeline.After(0, func() {
			if !ev.Over {
				ev.EventShard = shard
				q.do(n)
			}
		})
		n.VM.Halt()
	}
}

// watchesCalls reports whether a fault waits for system calls of the node. Only such nodes report
// their system calls, because reporting every call is slow.
func (ev *Events) watchesCalls(n *Node) bool {
	for i := range ev.schedule.Faults {
		first := ev.schedule.Faults[i].On
		for e := first; e != nil; e = e.Then { // Then occurs on the same node
			if (first.Node == n.Name || first.Node == "") && vm.IsFunction(e.Kind) {
				return true
			}
		}
	}
	return false
}

// AnyDiskCall is the kind of event for every access to the disk.
const AnyDiskCall = "disk"

// MessageRule is called when the message of a protocol step is sent. from or to is nil if that side
// is a client.
type MessageRule func(step string, from, to *Node)

// takeFate returns and resets the fate (a delay or a connection reset) that faults have chosen for
// the bytes that the tap has just seen.
func (ev *Events) takeFate() (fate vnet.Fate) {
	fate, ev.Fate = ev.Fate, vnet.Fate{}
	return fate
}

// OnStep is the kind of event for the protocol steps of package steps. The event occurs on the node
// that takes the step. For a client's request, it occurs on the node that receives the request.
const OnStep = "step"

// signal handles a signal from the tap or from a node's log. For each protocol step that the signal
// matches, it records which nodes have the step's roles, calls the message rules, and begins the
// faults that wait for the step.
func (ev *Events) signal(s tap.Signal) {
	if ev.Over {
		return
	}
	if strings.HasPrefix(s.Text, "proposed ") {
		ev.BusyShard = s.Shard
	}
	from, to := ev.topology.Node(s.From), ev.topology.Node(s.To)
	for _, step := range ev.steps {
		if !strings.HasPrefix(s.Text, step.Signal) {
			continue
		}
		ev.Roles[step.Actor], ev.Roles[step.Receiver] = from, to
		for _, disturb := range ev.messages {
			(*disturb)(step.Name, from, to)
		}
		if n := cmp.Or(from, to); n != nil && n.Up {
			ev.occurred(n, OnStep, s.Shard, step.Name)
		}
	}
}
