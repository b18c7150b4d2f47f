package lab

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/schedule"
)

// Some failures need a coincidence, such as a read in the one millisecond between two messages. Any
// change to earlier events can make such a failure disappear, even if those events are not part of
// its cause. Each shorter schedule is therefore tried with several different seeds.

// A schedule of this size is short enough to read.
const (
	fewFaults     = 4
	fewOperations = 30
)

// costlyRun is the duration above which runs are so slow that only a few can be tried. The shrinker
// shortens such a run before it tries anything else.
const costlyRun = schedule.Duration(15 * time.Second)

// reseedTries is the number of seeds that are tried, including the original one.
const reseedTries = 8

func (k *shrinker) small() bool {
	return len(k.best.Schedule.Faults) <= fewFaults && k.best.Operations <= fewOperations
}

// reseed halves the schedule in different ways until it is short enough or nothing helps any more.
func (k *shrinker) reseed() {
	for before := (*schedule.Schedule)(nil); before != k.best.Schedule && !k.small(); {
		before = k.best.Schedule
		for k.best.Schedule.Duration > schedule.Duration(4*time.Second) && k.tryOtherSeeds(secondHalf) {
		}
		for k.best.Schedule.Duration > schedule.Duration(2*time.Second) && k.tryOtherSeeds(firstHalf) {
		}
		for len(k.best.Schedule.Faults) > fewFaults && (k.tryOtherSeeds(oddFaults) || k.tryOtherSeeds(evenFaults)) {
		}
		for k.best.Operations > fewOperations && k.bound() > 1 &&
			k.tryOtherSeeds(func(s *schedule.Schedule) { s.Workload.Operations = k.bound() / 2 }) {
		}
		for k.best.Operations > fewOperations && k.best.Schedule.Workload.Rate > 2 && k.tryOtherSeeds(slower) {
		}
		k.dropFaults()
	}
}

// tryOtherSeeds tries a change with the schedule's own seed and then with others.
func (k *shrinker) tryOtherSeeds(change func(*schedule.Schedule)) bool {
	first := k.best.Schedule.Seed
	for n := range uint64(reseedTries) {
		if k.try(func(s *schedule.Schedule) {
			change(s)
			s.Seed = first + n
		}) {
			return true
		}
	}
	return false
}

// dropFaults removes single faults until only a few are left.
func (k *shrinker) dropFaults() {
	for i := len(k.best.Schedule.Faults) - 1; i >= 0 && len(k.best.Schedule.Faults) > fewFaults; i-- {
		k.tryOtherSeeds(func(s *schedule.Schedule) { s.Faults = slices.Delete(s.Faults, i, i+1) })
	}
}

// leads is the time by which a shard usually has a leader. Earlier faults have little effect.
const leads = schedule.Duration(2 * time.Second)

// secondHalf keeps only the second half of the run, and moves the faults of that half earlier
// accordingly. It also keeps the faults before the time leads.
func secondHalf(s *schedule.Schedule) {
	half := s.Duration / 2
	s.Duration -= half
	s.Faults = slices.DeleteFunc(s.Faults, func(f schedule.Fault) bool { return f.At < half && f.At >= leads })
	for i := range s.Faults {
		if f := &s.Faults[i]; f.At >= half {
			f.At = max(leads, f.At-half)
		}
	}
	s.Workload.Begin = max(0, s.Workload.Begin-half)
}

func firstHalf(s *schedule.Schedule) { endAt(s, s.Duration/2) }

func oddFaults(s *schedule.Schedule) { everyOther(s, 1) }

func evenFaults(s *schedule.Schedule) { everyOther(s, 0) }

func everyOther(s *schedule.Schedule, remainder int) {
	var half []schedule.Fault
	for i, f := range s.Faults {
		if i%2 == remainder {
			half = append(half, f)
		}
	}
	s.Faults = half
}

func slower(s *schedule.Schedule) { s.Workload.Rate /= 2 }
