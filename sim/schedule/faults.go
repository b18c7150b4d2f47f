package schedule

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// The constants whose names end in "In" are odds. One seed in calmIn has no random faults, so that
// its workload makes a lot of progress. Of the other seeds, one in rareIn has a rare fault, and one
// in creationIn has a fault that begins within creationTime of the start, while the cluster is
// being created.
const (
	calmIn       = 10
	rareIn       = 10
	creationIn   = 10
	creationTime = 700 * time.Millisecond
)

// faultDrawer adds faults to a schedule.
type faultDrawer struct {
	*Drawer
	defaults Defaults
	fault    DrawFault
}

func (d faultDrawer) drawAll() {
	s := d.Schedule
	if d.defaults.Topology != nil && s.Nodes > 1 {
		s.Faults = d.defaults.Topology(d.Drawer, d.defaults.AlwaysGrow)
	}
	if d.defaults.All {
		for _, id := range d.defaults.Classes {
			for range max(1, d.times(4)/len(d.defaults.Classes)) {
				d.add(id)
			}
		}
	} else if d.IntN(calmIn) > 0 {
		d.drawSwarm()
	}
	d.shortenSome()
	slices.SortStableFunc(s.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	if d.defaults.Duration == 0 {
		s.leaveTimeForCreation()
	}
}

// Of the faults of the classes in Defaults.Brief, one in briefIn is shortened, but not below
// briefest.
const (
	briefIn  = 4
	briefest = time.Millisecond
)

// shortenSome spreads the durations of some faults over all orders of magnitude below their usual
// duration. A fault that ends before any timeout leads into other code than a long fault does,
// because the nodes continue their work instead of giving it up.
func (d faultDrawer) shortenSome() {
	for i := range d.Schedule.Faults {
		f := &d.Schedule.Faults[i]
		outlastsRun := f.At+f.For >= d.Schedule.Duration
		if !slices.Contains(d.defaults.Brief, f.ID) || outlastsRun || time.Duration(f.For) < briefest ||
			d.IntN(briefIn) > 0 {
			continue
		}
		isStall := f.Amount == time.Duration(f.For).Seconds()
		if f.For = d.Between(briefest, time.Duration(f.For)); isStall {
			f.Amount = time.Duration(f.For).Seconds()
		}
	}
}

// initRetryTime is how long the client that creates the cluster may wait for a lost reply.
const initRetryTime = Duration(3 * time.Second)

// leaveTimeForCreation extends the run if it has faults that disturb the creation of the cluster.
// It postpones the later faults and the end of the run by the longest time for which one such fault
// can delay the creation. Creating a cluster needs all nodes at the same time, so a chain of faults
// could otherwise prevent it for the whole run.
func (s *Schedule) leaveTimeForCreation() {
	var delay Duration
	for _, f := range s.Faults {
		if f.aimsAtCreation() {
			delay = max(delay, Duration(f.Again+1)*max(f.For, initRetryTime))
		}
	}
	for i := range s.Faults {
		if f := &s.Faults[i]; f.At > Duration(creationTime) {
			f.At += delay
		}
	}
	s.Duration += delay
}

func (f *Fault) aimsAtCreation() bool {
	if f.On == nil {
		return f.ID == "late-start"
	}
	// The files identity.json and node.json are rarely written after the cluster has been created.
	return f.On.Match == "identity" || f.On.Match == "node.json" || strings.HasPrefix(f.On.Match, "init: ")
}

// times scales a number of faults per ten seconds to the duration of the run. It rounds up or down
// at random.
func (d faultDrawer) times(inTenSeconds float64) int {
	return int(inTenSeconds*time.Duration(d.Schedule.Duration).Seconds()/10 + d.Float64())
}

// drawSwarm adds two kinds of faults: faults of a few classes that begin at random times, and
// faults that are aimed at steps of protocols. A seed with many faults of one kind gets few of the
// other, so that the cluster still has time to do work.
func (d faultDrawer) drawSwarm() {
	s, mix := d.Schedule, oneOf(d.Rand, []struct{ random, aimed float64 }{{0, 5}, {1, 4}, {2, 3}, {3, 2}, {5, 0}}...)
	classes := append(d.some(d.defaults.Classes, 3), d.some(d.defaults.Common, 3)...)
	for i := d.times(mix.random); i > 0 && len(classes) > 0; i-- {
		d.add(d.Of(classes...))
	}
	if len(d.defaults.Rare) > 0 && d.IntN(rareIn) == 0 {
		d.add(d.Of(d.defaults.Rare...))
	}
	if len(d.defaults.Creation) > 0 && d.IntN(creationIn) == 0 {
		f := d.add(d.Of(d.defaults.Creation...))
		f.At, f.For = min(f.At, round(Duration(d.Int64N(int64(creationTime))))), min(f.For, s.Duration/8)
	}
	if s.Core && len(d.defaults.Lasting) > 0 && d.IntN(2) == 0 { // a node outside the healthy majority keeps this fault
		f := d.add(d.Of(d.defaults.Lasting...))
		f.At, f.For = d.Share(0.85, 0.95), s.Duration
	}
	for i := d.times(mix.aimed); i > 0 && d.defaults.Aimed != nil; i-- {
		s.Faults = append(s.Faults, d.defaults.Aimed(d.Drawer)...)
	}
	// Each seed also gets one class in round-robin order, because random selection alone leaves
	// some classes out for hundreds of seeds.
	if all := d.defaults.Classes; len(all) > 0 {
		d.add(all[s.Seed%uint64(len(all))])
	}
}

// some returns n randomly chosen classes, or all classes if there are fewer than n.
func (d faultDrawer) some(classes []string, n int) []string {
	some := slices.Clone(classes)
	d.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	return some[:min(n, len(some))]
}

// add adds a fault of the given class to the schedule and returns it. It shortens the fault so
// that, with its repetitions, it takes roughly half of the run at most.
func (d faultDrawer) add(id string) *Fault {
	f, ok := d.fault(id, d.Drawer)
	if !ok {
		return &f
	}
	f.ID, f.At = id, d.Share(0.15, 0.85)
	if f.aimsAtCreation() {
		f.At = 0
	}
	longest := d.Share(0.15, 0.45)
	// Amount is the length of a stall, so shorten it together with the fault
	if f.Amount == time.Duration(f.For).Seconds() {
		f.Amount = min(f.Amount, time.Duration(longest).Seconds())
	}
	f.For = min(f.For, longest)
	f.Again = min(f.Again, int(longest/(f.For+Duration(time.Second/2))))
	d.Schedule.Faults = append(d.Schedule.Faults, f)
	return &d.Schedule.Faults[len(d.Schedule.Faults)-1]
}

// HasFault reports whether the schedule has a fault of the class.
func (s *Schedule) HasFault(id string) bool {
	return slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.ID == id })
}
