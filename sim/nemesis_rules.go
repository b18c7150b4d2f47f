package sim

import (
	"time"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/vnet"
)

// A fault that lasts for some time is a rule. Several rules can affect the same link, disk, machine
// or clock. When one ends, the others stay active.

// linkRule changes the network conditions between some hosts. It does not affect the clients that
// run actions of an administrator.
type linkRule struct {
	covers func(from, to *vnet.Host) bool
	change func(*vnet.Conditions)
}

// diskRule changes how a node's disk works.
type diskRule struct {
	node     *Node
	call     func(disk.Call) (disk.Verdict, bool)
	delay    func(kind disk.Kind, path string, bytes int) time.Duration
	capacity int64 // bytes; 0: no limit
}

// machineRule makes a node's CPU, timers or scheduler worse.
type machineRule struct {
	node       *Node
	slowness   float64              // factor for the CPU time of system calls; 0: no change
	late       func() time.Duration // returns the delay of each timer
	unfairness float64              // chance of an unfair choice, see machine.Unfair
	newest     bool
}

// clockRule makes a node's clock wrong.
type clockRule struct {
	node  *Node
	rate  float64 // factor for the speed of the clock
	grain time.Duration
}

func without[T comparable](list []T, x T) []T {
	kept := make([]T, 0, len(list))
	for _, e := range list {
		if e != x {
			kept = append(kept, e)
		}
	}
	return kept
}

// addRule activates a rule and returns the function that ends it.
func addRule[T comparable](list *[]T, r T, apply func()) (end func()) {
	*list = append(*list, r)
	apply()
	return func() {
		*list = without(*list, r)
		apply()
	}
}

func (x *nemesis) addLinkRule(r *linkRule) (end func()) {
	return addRule(&x.links, r, x.applyLinkRules)
}

func (x *nemesis) addDiskRule(r *diskRule) (end func()) {
	return addRule(&x.disks, r, func() { x.applyDiskRules(r.node) })
}

func (x *nemesis) addMachineRule(r *machineRule) (end func()) {
	return addRule(&x.machines, r, func() { x.applyMachineRules(r.node) })
}

func (x *nemesis) addClockRule(r *clockRule) (end func()) {
	return addRule(&x.clocks, r, func() { x.applyClockRules(r.node) })
}

// applyLinkRules calculates the conditions of all links from the active rules.
func (x *nemesis) applyLinkRules() {
	w := x.simulation
	for _, a := range w.network.Hosts() {
		for _, b := range w.network.Hosts() {
			c, ok := w.plainLinks[[2]*vnet.Host{a, b}]
			if a == b || !ok {
				continue
			}
			for _, r := range x.links {
				if r.covers(a, b) {
					r.change(&c)
				}
			}
			if l := w.network.Link(a, b); l.Conditions() != c {
				l.Set(c)
				w.record(traceviewer.Subject{State: traceviewer.Cut, Node: a.Name, Peer: b.Name}, c.Cut || c.Clogged)
			}
		}
	}
}

// applyDiskRules sets the disk's capacity to the lowest one of the active rules.
func (x *nemesis) applyDiskRules(n *Node) {
	n.disk.Capacity = 0
	for _, r := range x.disks {
		if r.node == n && r.capacity > 0 && (n.disk.Capacity == 0 || r.capacity < n.disk.Capacity) {
			n.disk.Capacity = r.capacity
		}
	}
}

// applyMachineRules applies the active rules to the running program.
func (x *nemesis) applyMachineRules(n *Node) {
	if !n.up {
		return
	}
	slowness, unfairness, newest := 1.0, 0.0, false
	var late func() time.Duration
	for _, r := range x.machines {
		if r.node != n {
			continue
		}
		if r.slowness > 0 {
			slowness *= r.slowness
		}
		if r.late != nil {
			late = r.late
		}
		if r.unfairness > 0 {
			unfairness, newest = r.unfairness, r.newest
		}
	}
	n.machine.SetSlowness(slowness)
	n.machine.SetLateness(late)
	n.machine.Unfair(newest, unfairness)
}

// maxDrift is the maximum error of a clock's speed; 0.1 is 10 %.
const maxDrift = 0.1

// applyClockRules sets the clock according to the active rules.
func (x *nemesis) applyClockRules(n *Node) {
	rate, grain := n.rate, time.Duration(0)
	for _, r := range x.clocks {
		if r.node == n {
			rate *= r.rate
			grain = max(grain, r.grain)
		}
	}
	if rate > 0 { // also with several rules, the error is at most maxDrift
		rate = min(max(rate, 1-maxDrift), 1+maxDrift)
	}
	n.clock.SetGrain(grain)
	n.clock.SetRate(x.simulation.timeline.Now(), rate)
	n.noteClock()
	if n.up {
		n.machine.ClockChanged()
	}
}

func (x *nemesis) diskDelay(n *Node, kind disk.Kind, path string, bytes int) (d time.Duration) {
	if kind == disk.Sync {
		d = x.fsyncTime + time.Duration(x.random.Int64N(int64(x.fsyncTime)))
	}
	sound := d
	for _, r := range x.disks {
		if r.node == n && r.delay != nil {
			d += r.delay(kind, path, bytes)
		}
	}
	if d > sound {
		n.diskHangsUntil = max(n.diskHangsUntil, x.simulation.timeline.Now().Add(d))
	}
	return d
}

func (x *nemesis) diskCall(n *Node, c disk.Call) disk.Verdict {
	if len(x.waiting) > 0 {
		shard := shardOfPath(c.Path)
		x.event(n, anyDiskCall, shard, c.Path)
		x.event(n, c.Kind.String(), shard, c.Path)
	}
	for _, r := range x.disks {
		if r.node != n || r.call == nil {
			continue
		}
		if v, decided := r.call(c); decided {
			if v.Errno != 0 {
				n.disturbedUntil = x.simulation.timeline.Now().Add(disturbedFor)
			}
			return v
		}
	}
	return disk.Verdict{}
}
