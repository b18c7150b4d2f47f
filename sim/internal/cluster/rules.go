package cluster

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Rules are the effects of faults that last for some time. Several rules can affect the same link,
// disk, VM or clock. When one ends, the others stay active.
type Rules struct {
	schedule   *schedule.Schedule
	random     *rand.Rand
	timeline   *timeline.Timeline
	network    *vnet.Network
	journal    *Journal
	events     *Events
	PlainLinks map[[2]*vnet.Host]vnet.Conditions // conditions of the network without faults
	fsyncTime  time.Duration                     // usual duration of a sync
	Links      []*LinkRule
	Disks      []*DiskRule
	CPUs       []*CPURule
	Clocks     []*ClockRule
}

// disturbedFor is how long after a failed disk access a node may exit, or stop late, because of
// that failure. It is longer than all of the node's own disk timeouts.
const disturbedFor = 10 * time.Second

// IsDisturbed reports whether a fault is a valid reason for the node to stop late or with an error.
func (rs *Rules) IsDisturbed(n *Node) bool {
	for _, r := range rs.Disks {
		if r.Node == n {
			return true
		}
	}
	for _, r := range rs.CPUs {
		if r.Node == n {
			return true
		}
	}
	for _, r := range rs.Clocks {
		if r.Node == n {
			return true
		}
	}
	now := rs.timeline.Now()
	return now < n.DisturbedUntil || n.PauseCount > 0 || now < n.diskHangsUntil
}

// setLinks gives each link between two hosts its own delay and its own tendency to lose packets.
// Messages that are sent at the same time therefore arrive at different times, and a fault leaves
// some followers one entry behind and others thousands.
func (rs *Rules) setLinks() {
	draw, loss := rs.schedule.Random("links", 0), rs.schedule.Random("frailty", 0)
	rs.PlainLinks = map[[2]*vnet.Host]vnet.Conditions{}
	for _, a := range rs.network.Hosts() {
		for _, b := range rs.network.Hosts() {
			l := rs.network.Link(a, b)
			c := l.Conditions()
			if a != b {
				c.Delay = time.Duration(50+draw.IntN(1500)) * time.Microsecond
				c.Jitter = time.Duration(10+draw.IntN(400)) * time.Microsecond
				c.LossFactor = 0.2 + 1.6*loss.Float64()
			}
			l.Set(c)
			rs.PlainLinks[[2]*vnet.Host{a, b}] = c
		}
	}
}

// LinkRule changes the network conditions between some hosts. It does not affect the clients that
// run actions of an administrator.
type LinkRule struct {
	Covers func(from, to *vnet.Host) bool
	Change func(*vnet.Conditions)
}

// DiskRule changes how a node's disk works.
type DiskRule struct {
	Node     *Node
	Call     func(disk.Call) (disk.Verdict, bool)
	Delay    func(kind disk.Kind, path string, bytes int) time.Duration
	Capacity int64 // bytes; 0: no limit
}

// CPURule makes a node's CPU, timers or scheduler worse.
type CPURule struct {
	Node       *Node
	Slowness   float64              // factor for the CPU time of system calls; 0: no change
	Late       func() time.Duration // returns how late the next timer fires
	Unfairness float64              // chance of an unfair choice, see vm.Machine.Unfair
	Newest     bool
}

// ClockRule makes a node's clock wrong.
type ClockRule struct {
	Node  *Node
	Rate  float64 // factor for the speed of the clock
	Grain time.Duration
}

func Without[T comparable](list []T, x T) []T {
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
		*list = Without(*list, r)
		apply()
	}
}

func (rs *Rules) AddLink(r *LinkRule) (end func()) {
	return addRule(&rs.Links, r, rs.applyLinkRules)
}

func (rs *Rules) AddDisk(r *DiskRule) (end func()) {
	return addRule(&rs.Disks, r, func() { rs.applyDiskRules(r.Node) })
}

func (rs *Rules) AddCPU(r *CPURule) (end func()) {
	return addRule(&rs.CPUs, r, func() { rs.applyCPURules(r.Node) })
}

func (rs *Rules) AddClock(r *ClockRule) (end func()) {
	return addRule(&rs.Clocks, r, func() { rs.applyClockRules(r.Node) })
}

// applyLinkRules calculates the conditions of all links from the active rules.
func (rs *Rules) applyLinkRules() {
	for _, a := range rs.network.Hosts() {
		for _, b := range rs.network.Hosts() {
			c, ok := rs.PlainLinks[[2]*vnet.Host{a, b}]
			if a == b || !ok {
				continue
			}
			for _, r := range rs.Links {
				if r.Covers(a, b) {
					r.Change(&c)
				}
			}
			if l := rs.network.Link(a, b); l.Conditions() != c {
				l.Set(c)
				rs.journal.record(traceviewer.Subject{State: traceviewer.Cut, Node: a.Name, Peer: b.Name},
					c.Cut || c.Clogged)
			}
		}
	}
}

// applyDiskRules sets the disk's capacity to the lowest one of the active rules.
func (rs *Rules) applyDiskRules(n *Node) {
	n.Disk.Capacity = 0
	for _, r := range rs.Disks {
		if r.Node == n && r.Capacity > 0 && (n.Disk.Capacity == 0 || r.Capacity < n.Disk.Capacity) {
			n.Disk.Capacity = r.Capacity
		}
	}
}

// applyCPURules applies the active CPU rules to the node's running process.
func (rs *Rules) applyCPURules(n *Node) {
	if !n.Up {
		return
	}
	slowness, unfairness, newest := 1.0, 0.0, false
	var late func() time.Duration
	for _, r := range rs.CPUs {
		if r.Node != n {
			continue
		}
		if r.Slowness > 0 {
			slowness *= r.Slowness
		}
		if r.Late != nil {
			late = r.Late
		}
		if r.Unfairness > 0 {
			unfairness, newest = r.Unfairness, r.Newest
		}
	}
	n.VM.SetSlowness(slowness)
	n.VM.SetLateness(late)
	n.VM.Unfair(newest, unfairness)
}

// MaxDrift is the maximum error of a clock's speed; 0.1 is 10 %.
const MaxDrift = 0.1

// applyClockRules sets the clock according to the active rules.
func (rs *Rules) applyClockRules(n *Node) {
	rate, grain := n.rate, time.Duration(0)
	for _, r := range rs.Clocks {
		if r.Node == n {
			rate *= r.Rate
			grain = max(grain, r.Grain)
		}
	}
	if rate > 0 { // limit the error to MaxDrift, even if several rules add up
		rate = min(max(rate, 1-MaxDrift), 1+MaxDrift)
	}
	n.Clock.SetGrain(grain)
	n.Clock.SetRate(rs.timeline.Now(), rate)
	n.NoteClock(rs.timeline.Now())
	if n.Up {
		n.VM.ClockChanged()
	}
}

func (rs *Rules) diskDelay(n *Node, kind disk.Kind, path string, bytes int) (d time.Duration) {
	if kind == disk.Sync {
		d = rs.fsyncTime + time.Duration(rs.random.Int64N(int64(rs.fsyncTime)))
	}
	sound := d
	for _, r := range rs.Disks {
		if r.Node == n && r.Delay != nil {
			d += r.Delay(kind, path, bytes)
		}
	}
	if d > sound {
		n.diskHangsUntil = max(n.diskHangsUntil, rs.timeline.Now().Add(d))
	}
	return d
}

func (rs *Rules) diskCall(n *Node, c disk.Call) disk.Verdict {
	if len(rs.events.waiting) > 0 {
		shard := ShardOfPath(c.Path)
		rs.events.occurred(n, AnyDiskCall, shard, c.Path)
		rs.events.occurred(n, c.Kind.String(), shard, c.Path)
	}
	if n.LacksJournal && c.Kind != disk.Read && strings.HasSuffix(c.Path, JournalPath) {
		rs.journal.Fail("damaged journal",
			fmt.Sprintf("%s changes its journal (%s) in spite of its damage: %s", n.Name, c.Kind, n.Damage))
	}
	for _, r := range rs.Disks {
		if r.Node != n || r.Call == nil {
			continue
		}
		if v, decided := r.Call(c); decided {
			if v.Errno != 0 {
				n.DisturbedUntil = rs.timeline.Now().Add(disturbedFor)
			}
			return v
		}
	}
	return disk.Verdict{}
}
