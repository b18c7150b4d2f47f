package lab

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Shrunk is the shortest schedule found that still fails.
type Shrunk struct {
	Schedule   *schedule.Schedule
	Result     *sim.Result
	Operations int // number of operations in the run
	Runs       int
	Duration   time.Duration
	// Unrepeatable is set if the schedule also fails without the mutant, so that the mutant is not
	// the cause of the failure.
	Unrepeatable bool
}

// Shrinking says how to look for a shorter schedule.
type Shrinking struct {
	Oracle string // the check that must still fail
	Runs   int    // maximum number of runs; 0: only the context limits them
	// Passes reports whether a schedule passes without the mutant. It is called for schedules whose
	// seed was changed, and for the final schedule. It is nil if there is no mutant.
	Passes func(*schedule.Schedule) bool
	Log    func(format string, args ...any) // progress; nil: none
}

// Shrink looks for a shorter schedule that makes the same check fail, until it finds no improvement
// or the context ends. It first removes everything after the failure and most operations, which
// makes all later runs faster. It then removes faults by delta debugging (Zeller and Hildebrandt,
// 2002), removes clients and flags, and shortens the remaining faults. If the schedule is still too
// long to read, it tries other seeds (see reseed.go).
func (l *Lab) Shrink(ctx context.Context, s *schedule.Schedule, how Shrinking) Shrunk {
	run := func(s *schedule.Schedule) *sim.Result { return l.result(ctx, Task{Schedule: s, Until: how.Oracle}) }
	return shrink(ctx, s, how, run)
}

func shrink(ctx context.Context, s *schedule.Schedule, how Shrinking, run func(*schedule.Schedule) *sim.Result) Shrunk {
	k := &shrinker{Shrinking: how, run: run, ctx: ctx, began: time.Now()}
	k.best = Shrunk{Schedule: s}
	if !k.fails(clone(s)) {
		return k.best
	}
	k.duration()
	if k.best.Schedule.Duration > costlyRun {
		k.reseed()
	}
	k.begin()
	k.operations()
	k.faults()
	k.begin()
	k.operations()
	k.duration()
	k.faults()
	k.clients()
	k.flags()
	k.lengths()
	k.operations()
	k.reseed()
	k.best.Unrepeatable = k.Passes != nil && !k.Passes(clone(k.best.Schedule))
	k.best.Duration = time.Since(k.began)
	return k.best
}

type shrinker struct {
	Shrinking
	run   func(*schedule.Schedule) *sim.Result
	ctx   context.Context
	began time.Time
	best  Shrunk
}

// over reports whether the time or the number of runs is used up.
func (k *shrinker) over() bool { return k.ctx.Err() != nil || (k.Runs > 0 && k.best.Runs >= k.Runs) }

func clone(s *schedule.Schedule) *schedule.Schedule {
	c := *s
	c.Faults, c.Flags = slices.Clone(s.Faults), slices.Clone(s.Flags)
	return &c
}

// fails runs s and keeps it as the best schedule if the check fails.
func (k *shrinker) fails(s *schedule.Schedule) bool {
	if k.over() {
		return false
	}
	r := k.run(s)
	k.best.Runs++
	if !slices.Contains(r.Oracles(), k.Oracle) {
		return false
	}
	if s.Seed != k.best.Schedule.Seed && k.Passes != nil && !k.Passes(s) {
		return false
	}
	k.best.Schedule, k.best.Result, k.best.Operations = s, r, 0
	for _, n := range r.Outcomes {
		k.best.Operations += n
	}
	if k.Log != nil {
		k.Log("%d runs: %d faults, %d operations, %s",
			k.best.Runs, len(s.Faults), k.best.Operations, time.Duration(s.Duration))
	}
	return true
}

// try runs a changed copy of the best schedule.
func (k *shrinker) try(change func(*schedule.Schedule)) bool {
	s := clone(k.best.Schedule)
	change(s)
	return k.fails(s)
}

// faults removes parts of the list of faults, first halves and then smaller parts.
func (k *shrinker) faults() {
	for pieces := 1; ; {
		list := k.best.Schedule.Faults
		if len(list) == 0 || k.over() {
			return
		}
		pieces = min(pieces, len(list))
		size := (len(list) + pieces - 1) / pieces
		cut := false
		for from := 0; from < len(list) && !cut; from += size {
			cut = k.try(func(s *schedule.Schedule) {
				s.Faults = slices.Delete(s.Faults, from, min(from+size, len(list)))
			})
		}
		switch {
		case cut:
			pieces = max(1, pieces-1)
		case size == 1:
			return
		default:
			pieces *= 2
		}
	}
}

// operations finds the smallest number of operations that still fails, by bisection.
func (k *shrinker) operations() {
	low, high := 0, k.bound()
	for high-low > max(4, high/8) {
		middle := (low + high) / 2
		if k.try(func(s *schedule.Schedule) { s.Workload.Operations = middle }) {
			high = middle
		} else {
			low = middle
		}
		if k.over() {
			return
		}
	}
}

// bound returns the current limit on the number of operations. The history may have more operations
// than the limit, because a batch counts as one operation, and the final reads and writes are not
// counted.
func (k *shrinker) bound() int {
	return min(k.best.Operations, cmp.Or(k.best.Schedule.Workload.Operations, k.best.Operations))
}

// duration tries to end the run one second after the failure. If that does not work, for example
// because the failure is detected only at the end of the run, it halves the duration for as long as
// the check still fails.
func (k *shrinker) duration() {
	i := slices.IndexFunc(k.best.Result.Failures, func(f cluster.Failure) bool { return f.Oracle == k.Oracle })
	at := schedule.Duration((k.best.Result.Failures[i].At + 1) * float64(time.Second))
	if at < k.best.Schedule.Duration && k.until(at) {
		return
	}
	for k.best.Schedule.Duration > schedule.Duration(2*time.Second) && k.until(k.best.Schedule.Duration/2) {
	}
}

// until tries to end the run at the given time.
func (k *shrinker) until(at schedule.Duration) bool {
	return k.try(func(s *schedule.Schedule) { endAt(s, at) })
}

func endAt(s *schedule.Schedule, at schedule.Duration) {
	s.Duration, s.Workload.Begin = at, min(s.Workload.Begin, at/2)
	s.Faults = slices.DeleteFunc(s.Faults, func(f schedule.Fault) bool { return f.At >= at })
}

// begin lets the clients begin as late as possible, because operations before the important faults
// only make the history longer.
func (k *shrinker) begin() {
	const fine = schedule.Duration(500 * time.Millisecond)
	low, high := k.best.Schedule.Workload.Begin, k.best.Schedule.Duration
	for high-low > fine && !k.over() {
		middle := (low + high) / 2
		if k.try(func(s *schedule.Schedule) { s.Workload.Begin = middle }) {
			low = middle
		} else {
			high = middle
		}
	}
}

func (k *shrinker) clients() {
	for n := 1; n < k.best.Schedule.Workload.Clients; n *= 2 {
		if k.try(func(s *schedule.Schedule) { s.Workload.Clients = n }) {
			break
		}
	}
	for k.best.Schedule.Workload.Rate > 2 && k.try(func(s *schedule.Schedule) { s.Workload.Rate /= 2 }) {
	}
	k.try(func(s *schedule.Schedule) { s.Workload.Bound = 0 })
	k.try(func(s *schedule.Schedule) { s.Workload.ValueBytes = 1 })
	k.try(func(s *schedule.Schedule) { s.Core = false })
	k.try(func(s *schedule.Schedule) { s.Skew = 0 })
	k.try(func(s *schedule.Schedule) { s.Drift = 0 })
	k.try(func(s *schedule.Schedule) { s.Workload.Tick = 0 })
}

// flags removes the flags that do not matter.
func (k *shrinker) flags() {
	if k.try(func(s *schedule.Schedule) { s.Flags = nil }) {
		return
	}
	for i := len(k.best.Schedule.Flags) - 1; i >= 0 && !k.over(); i-- {
		k.try(func(s *schedule.Schedule) { s.Flags = slices.Delete(s.Flags, i, i+1) })
	}
}

// lengths makes faults shorter and removes their repetitions.
func (k *shrinker) lengths() {
	for i := range k.best.Schedule.Faults {
		for again := 0; again < k.best.Schedule.Faults[i].Again; again = 2*again + 1 {
			if k.try(func(s *schedule.Schedule) { s.Faults[i].Again = again }) {
				break
			}
		}
		for !k.over() && k.best.Schedule.Faults[i].For > schedule.Duration(200*time.Millisecond) {
			if !k.try(func(s *schedule.Schedule) { s.Faults[i].For /= 2 }) {
				break
			}
		}
	}
}
