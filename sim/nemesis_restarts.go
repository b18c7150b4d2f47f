package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/sim/internal/disk"
)

// This file stops and starts nodes. A node that several faults keep down starts when the last of
// them ends.

// keepDown prevents the node from starting again until allowStart is called.
func (x *nemesis) keepDown(n *Node) { n.downCount++ }

// allowStart starts the node if no other fault keeps it down.
func (x *nemesis) allowStart(n *Node) {
	n.downCount--
	x.restart(n)
}

// switchOn starts a node for the first time.
func (x *nemesis) switchOn(n *Node) {
	n.isOn = true
	x.restart(n)
}

func (x *nemesis) restart(n *Node) {
	if n.downCount == 0 && !n.up && !n.broken && n.isOn {
		n.start()
	}
}

// countLoss counts the situations that a power loss has caused.
func (x *nemesis) countLoss(loss disk.Loss) {
	if loss.Writes > 0 || loss.Names > 0 {
		x.simulation.reach(ProbeLoss)
	}
	if loss.Torn > 0 {
		x.simulation.reach("write torn")
	}
}

// crash stops nodes now and returns a function that starts them again.
func (x *nemesis) crash(inj *injection, nodes []*Node, power bool, plan disk.Plan) (end func()) {
	for _, n := range nodes {
		x.keepDown(n)
		if n.up {
			x.countLoss(n.crash(power, plan))
			x.countEffect(inj)
		}
	}
	return func() {
		for _, n := range nodes {
			x.allowStart(n)
		}
	}
}

// supervise starts a node again after a while if its program has exited, as an init system does.
func (x *nemesis) supervise(n *Node) {
	startCount := n.startCount
	x.simulation.timeline.After(time.Second+time.Duration(x.random.Int64N(int64(2*time.Second))), func() {
		if n.startCount == startCount {
			x.restart(n)
		}
	})
}

// stopGrace is the time in which a node must stop after SIGTERM: its --shutdown-grace, and a little
// more for a slow clock.
const stopGrace = 12 * time.Second

// stop sends SIGTERM to a node and checks that it stops in time.
func (x *nemesis) stop(n *Node) {
	startCount := n.startCount
	n.excused = x.isDisturbed(n)
	n.stop()
	x.simulation.timeline.After(stopGrace, func() {
		if n.startCount != startCount || !n.up {
			return
		}
		if !n.excused && !x.isDisturbed(n) {
			x.simulation.fail("graceful stop", fmt.Sprintf("%s still runs %s after SIGTERM", n.Name, stopGrace))
		}
		n.crash(false, disk.Plan{})
		x.restart(n)
	})
}

// disturbedFor is how long after a failed access to the disk a node may exit because of it, or stop
// late. It is longer than all of the node's own timeouts for the disk.
const disturbedFor = 10 * time.Second

// isDisturbed reports whether a fault is a valid reason for the node to stop late or with an error.
func (x *nemesis) isDisturbed(n *Node) bool {
	for _, r := range x.disks {
		if r.node == n {
			return true
		}
	}
	for _, r := range x.machines {
		if r.node == n {
			return true
		}
	}
	for _, r := range x.clocks {
		if r.node == n {
			return true
		}
	}
	now := x.simulation.timeline.Now()
	return now < n.disturbedUntil || n.pauseCount > 0 || now < n.diskHangsUntil
}

// refusesDisk reports whether a node with a damaged or foreign disk has ended as it should. It may
// find the damage just when it is asked to stop.
func (n *Node) refusesDisk(code int) bool {
	return code == 1 && n.lastOutput != "" && (n.swapped || n.damage != "" && n.damage != damageWiped)
}

// stopped is called when a process that got SIGTERM has ended.
func (x *nemesis) stopped(n *Node, code int) {
	if n.broken {
		return
	}
	if code != 0 && !n.excused && !x.isDisturbed(n) && !n.refusesDisk(code) {
		x.simulation.fail("graceful stop", fmt.Sprintf("%s was asked to stop and exited with code %d: %s", n.Name, code, n.lastOutput))
	}
	if code == 0 {
		x.simulation.reach("stopped in good order")
	}
	x.restart(n)
}

// exitedUnexpectedly is called when a process has exited by itself. This is an error unless a fault
// is a valid reason. With a valid reason, the process must exit with code 1 and a message.
func (x *nemesis) exitedUnexpectedly(n *Node, code int, err error) {
	detail := fmt.Sprintf("%s exited with code %d: %s", n.Name, code, n.lastOutput)
	if err != nil {
		detail += fmt.Sprintf(" (%v)", err)
	}
	refuses := code == 1 && n.lastOutput != ""
	switch {
	case n.beyondRaft: // Raft does not tolerate this damage, so everything is allowed
		n.broken = true
	case refuses && n.swapped:
		x.simulation.reach("foreign disk refused")
	case n.refusesDisk(code):
		n.broken = true
		x.simulation.reach("damage refused")
		x.simulation.logEvent("%s refuses its damaged disk: %s", n.Name, n.lastOutput)
	case refuses && (x.simulation.timeline.Now() < n.disturbedUntil || n.disk.Capacity > 0):
		x.simulation.reach("exit after a disk error")
		x.supervise(n)
	default:
		x.simulation.fail("exit", detail)
		x.supervise(n)
	}
}

// pause stops processes with SIGSTOP until the returned function is called. It counts the fault if
// a process was running.
func (x *nemesis) pause(inj *injection, nodes []*Node) (end func()) {
	if slices.ContainsFunc(nodes, func(n *Node) bool { return n.up }) {
		x.countEffect(inj)
	}
	return x.pauseNodes(nodes)
}

func (x *nemesis) pauseNodes(nodes []*Node) (end func()) {
	startCounts := map[*Node]int{}
	for _, n := range nodes {
		if n.up {
			n.pauseCount++
			n.excused = true // a process that was just stopping may need longer
			n.machine.Pause()
			x.simulation.record(traceviewer.Subject{State: traceviewer.Paused, Node: n.Name}, true)
			startCounts[n] = n.startCount
		}
	}
	return func() {
		for _, n := range nodes {
			if startCount, ok := startCounts[n]; !ok || startCount != n.startCount || !n.up {
				continue
			}
			if n.pauseCount--; n.pauseCount == 0 {
				n.machine.Resume()
				x.simulation.record(traceviewer.Subject{State: traceviewer.Paused, Node: n.Name}, false)
			}
		}
	}
}

// mayLoseDisk reports whether the node's disk may be damaged. A majority of each shard must keep
// good disks.
func (x *nemesis) mayLoseDisk(n *Node) bool {
	if n.hasLostDisk() || n.swapped || n == x.simulation.router {
		return false
	}
	others := map[*Node]bool{}
	for _, other := range x.simulation.nodes {
		others[other] = other != n
	}
	for _, shard := range n.shards() {
		// Before its first leader, a shard cannot replace a lost disk. This is by design.
		if x.simulation.leaders[shard] == nil || !isMajority(others, x.simulation.shard(shard)) {
			return false
		}
	}
	return true
}
