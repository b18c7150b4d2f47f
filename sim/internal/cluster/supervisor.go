package cluster

import (
	"fmt"
	"hash"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Supervisor starts and stops the processes of nodes, and reads their output. If several faults
// keep a node down, the node starts when the last of them ends.
type Supervisor struct {
	schedule        *schedule.Schedule
	random          *rand.Rand
	timeline        *timeline.Timeline
	tap             *tap.Tap
	journal         *Journal
	topology        *Topology
	events          *Events
	rules           *Rules
	launcher        *Launcher
	goroutineHash   hash.Hash64 // Options.Goroutines
	Observers       []Observer
	Starts          map[string][]int64 // by node: when it was started
	createdClusters int
}

// Observer learns when a node starts, crashes or loses its disk.
type Observer interface {
	Started(*Node)
	Crashed(*Node)
	Wiped(*Node)
}

// KeepDown prevents the node from starting again until AllowStart is called.
func (s *Supervisor) KeepDown(n *Node) { n.DownCount++ }

// AllowStart starts the node if no other fault keeps it down.
func (s *Supervisor) AllowStart(n *Node) {
	n.DownCount--
	s.Restart(n)
}

// SwitchOn starts a node for the first time.
func (s *Supervisor) SwitchOn(n *Node) {
	n.IsOn = true
	s.Restart(n)
}

func (s *Supervisor) Restart(n *Node) {
	if n.DownCount == 0 && !n.Up && !n.Broken && n.IsOn {
		s.Start(n)
	}
}

// CountLoss counts the probes for the data that a power loss has destroyed.
func (s *Supervisor) CountLoss(loss disk.Loss) {
	if loss.Writes > 0 || loss.Names > 0 {
		s.journal.Reach(ProbeLoss)
	}
	if loss.Torn > 0 {
		s.journal.Reach("write torn")
	}
}

// supervise restarts a node one to three seconds after its process has exited, as an init system
// does.
func (s *Supervisor) supervise(n *Node) {
	startCount := n.StartCount
	s.timeline.After(time.Second+time.Duration(s.random.Int64N(int64(2*time.Second))), func() {
		if n.StartCount == startCount {
			s.Restart(n)
		}
	})
}

// stopGrace is the time in which a node must stop after SIGTERM: its --shutdown-grace, and a little
// more for a slow clock.
const stopGrace = 12 * time.Second

// Stop sends SIGTERM to a node and checks that it stops in time.
func (s *Supervisor) Stop(n *Node) {
	startCount := n.StartCount
	n.excused = s.rules.IsDisturbed(n)
	n.StopRequested = true
	n.VM.Signal(sigTERM)
	s.timeline.After(stopGrace, func() {
		if n.StartCount != startCount || !n.Up {
			return
		}
		if !n.excused && !s.rules.IsDisturbed(n) {
			s.journal.Fail("graceful stop", fmt.Sprintf("%s still runs %s after SIGTERM", n.Name, stopGrace))
		}
		s.Crash(n, false, disk.Plan{})
		s.Restart(n)
	})
}

// stopped is called when a process that got SIGTERM has ended.
func (s *Supervisor) stopped(n *Node, code int) {
	if n.Broken {
		return
	}
	hasShortGrace := s.schedule.Flag("shutdown-grace") != ""
	switch {
	case code == 0:
		s.journal.Reach("stopped in good order")
	case hasShortGrace && code == 1 && strings.Contains(n.LastOutput, "stopped, but not cleanly"):
		s.journal.Reach("stop cut short")
	case !n.excused && !s.rules.IsDisturbed(n) && !n.refusesDisk(code):
		s.journal.Fail("graceful stop",
			fmt.Sprintf("%s was asked to stop and exited with code %d: %s", n.Name, code, n.LastOutput))
	}
	s.Restart(n)
}

// exitedUnexpectedly is called when a process has exited without being asked to. This is a failure
// unless a fault justifies the exit. Even then, the process must exit with code 1 and a message.
func (s *Supervisor) exitedUnexpectedly(n *Node, code int, err error) {
	detail := fmt.Sprintf("%s exited with code %d: %s", n.Name, code, n.LastOutput)
	if err != nil {
		detail += fmt.Sprintf(" (%v)", err)
	}
	refuses := code == 1 && n.LastOutput != ""
	switch {
	case n.BeyondRaft: // Raft does not tolerate this damage, so everything is allowed
		n.Broken = true
	case refuses && n.Swapped:
		s.journal.Reach("foreign disk refused")
	case n.refusesDisk(code):
		n.Broken = true
		s.journal.Reach("damage refused")
		s.journal.LogEvent("%s refuses its damaged disk: %s", n.Name, n.LastOutput)
	case refuses && (s.timeline.Now() < n.DisturbedUntil || n.Disk.Capacity > 0):
		s.journal.Reach("exit after a disk error")
		s.supervise(n)
	default:
		s.journal.Fail("exit", detail)
		s.supervise(n)
	}
}

func (s *Supervisor) Pause(nodes []*Node) (end func()) {
	startCounts := map[*Node]int{}
	for _, n := range nodes {
		if n.Up {
			n.PauseCount++
			n.excused = true // a process that was just stopping may need longer
			n.VM.Pause()
			s.journal.record(traceviewer.Subject{State: traceviewer.Paused, Node: n.Name}, true)
			startCounts[n] = n.StartCount
		}
	}
	return func() {
		for _, n := range nodes {
			if startCount, ok := startCounts[n]; !ok || startCount != n.StartCount || !n.Up {
				continue
			}
			if n.PauseCount--; n.PauseCount == 0 {
				n.VM.Resume()
				s.journal.record(traceviewer.Subject{State: traceviewer.Paused, Node: n.Name}, false)
			}
		}
	}
}

func (s *Supervisor) exited(n *Node, code int, err error) {
	n.Up = false
	n.Host.Crash(false)
	s.journal.recordDown(n, fmt.Sprintf("exits with code %d", code))
	s.journal.LogEvent("%s exited with code %d", n.Name, code)
	if n.panicked() && !n.BeyondRaft { // a panic is always an error
		s.journal.Fail("exit", fmt.Sprintf("%s ended with a panic: %s", n.Name, n.LastOutput))
		s.supervise(n)
		return
	}
	if n.StopRequested || n.Broken {
		s.stopped(n, code)
		return
	}
	s.exitedUnexpectedly(n, code, err)
}

// Crash ends the node's process. If power is set, the machine loses power: it loses all network
// state, and unsynced data according to plan. Otherwise only the process is killed.
func (s *Supervisor) Crash(n *Node, power bool, plan disk.Plan) disk.Loss {
	if !n.Up {
		return disk.Loss{}
	}
	n.Up = false
	n.VM.Kill()
	n.Host.Crash(power)
	var loss disk.Loss
	if power {
		loss = n.Disk.Crash(plan, s.schedule.Random("crash/"+n.Name, n.StartCount))
	}
	s.journal.recordCrash(n, power, loss)
	for _, o := range s.Observers {
		o.Crashed(n)
	}
	s.journal.LogEvent("%s crashed, power %t, lost %+v", n.Name, power, loss)
	return loss
}

// LossyPlan returns the usual probabilities with which a power loss destroys unsynced data.
func LossyPlan() disk.Plan {
	return disk.Plan{KeepAll: 0.2, KeepNone: 0.3, Subset: 0.5, Torn: 0.5, Garbage: 0.3, Names: true}
}

// PowerOff cuts the power of the node until up is called, so that its disk can be changed.
func (s *Supervisor) PowerOff(n *Node) (up func()) {
	s.KeepDown(n)
	if n.Up {
		s.CountLoss(s.Crash(n, true, LossyPlan()))
	}
	return func() { s.AllowStart(n) }
}

// WipeDisk cuts the node's power and empties its disk. The node stays off until up is called.
func (s *Supervisor) WipeDisk(n *Node) (up func()) {
	up = s.PowerOff(n)
	n.Disk.Wipe()
	n.Damage, n.LacksJournal = DamageWiped, false
	for _, o := range s.Observers {
		o.Wiped(n)
	}
	return up
}

// RestartProcess kills the process and starts it again, so that it reads its files again.
func (s *Supervisor) RestartProcess(n *Node) {
	s.KeepDown(n)
	s.Crash(n, false, disk.Plan{})
	s.AllowStart(n)
}
