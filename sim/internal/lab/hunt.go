package lab

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/schedule"
)

// HuntResult is the result of searching for a seed that kills one mutant. Only its times depend on
// the number of workers and the speed of the host.
type HuntResult struct {
	Patch  string  `json:"patch"`
	Killed bool    `json:"killed"`
	Seed   *uint64 `json:"seed"` // the lowest seed that found the bug; nil: none
	// Number of seeds that were run with the patch, up to the one that found the bug.
	Seeds int `json:"seeds"`
	// Number of these that were undecided, so they say nothing about the bug.
	UndecidedSeeds int    `json:"undecided_seeds"`
	From           uint64 `json:"from"` // first seed of the requested range
	To             uint64 `json:"to"`

	// Oracles lists the checks that failed in the run that found the bug, in the order in which
	// they failed.
	Oracles      []string       `json:"oracles"`
	CombinedHash                // hashes of the run that found the bug, or of all runs
	Fired        map[string]int `json:"faults"` // how often each fault had an effect in the same runs

	// Killed, Survived, or undecided if the search was interrupted or no seed had a verdict
	Verdict sim.Verdict `json:"verdict"`
	Virtual float64     `json:"virtual_seconds"`
	CPU     float64     `json:"cpu_seconds"` // CPU time of the runs, without building
	Wall    float64     `json:"wall_seconds"`

	Schedule *schedule.Schedule `json:"-"`
}

// The verdicts on a mutant.
const (
	Killed   sim.Verdict = "killed"
	Survived sim.Verdict = "survived"
)

// huntCPULimit ends a run in which the patch has caused an endless loop.
const huntCPULimit = 5 * time.Minute

// Passes reports whether r, the result of a run without the patch, counts as passed. Only then can
// a failure of the same seed with the patch be attributed to the patch. An undecided run does not
// count as passed.
func Passes(r *sim.Result) bool { return r.Verdict == sim.Good || r.Verdict == sim.Vacuous }

// Hunt runs seeds in the patched lab until it finds a seed that fails with the patch and passes
// without it. plainPasses runs a schedule without the patch, and is called only for seeds that have
// failed. Lower seeds that are still running are allowed to finish, so the result is always the
// lowest such seed.
func Hunt(
	ctx context.Context, patched *Lab, plainPasses func(*schedule.Schedule) (bool, error), c Campaign,
) (HuntResult, error) {
	var cpu atomic.Int64
	k, err := hunt(ctx, func(s *schedule.Schedule) *sim.Result {
		// Do returns no error for a task that writes no file
		outcome, _ := patched.Do(ctx, Task{Schedule: s, Without: c.Without, CPULimit: huntCPULimit})
		cpu.Add(int64(outcome.CPU))
		return outcome.Result
	}, plainPasses, c)
	k.CPU = time.Duration(cpu.Load()).Seconds()
	return k, err
}

func hunt(
	ctx context.Context,
	one func(*schedule.Schedule) *sim.Result,
	plainPasses func(*schedule.Schedule) (bool, error),
	c Campaign,
) (HuntResult, error) {
	k := HuntResult{Oracles: []string{}, Fired: map[string]int{}, From: c.From, To: c.To, Verdict: Survived}
	var found *sim.Result
	var failure error
	began := time.Now()
	done := c.Done
	c.Done = func(s *schedule.Schedule, r *sim.Result) bool {
		if done != nil && !done(s, r) {
			return false
		}
		if r.Verdict != sim.Failed || (found != nil && found.Seed < r.Seed) || failure != nil || ctx.Err() != nil {
			return found == nil && failure == nil
		}
		passes, err := plainPasses(s)
		if passes && err == nil {
			found, k.Schedule = r, s
		}
		failure = err
		return found == nil && failure == nil // continue if the patch is not the cause
	}
	k.describe(c.run(ctx, one), found)
	if found == nil && (ctx.Err() != nil || k.UndecidedSeeds == k.Seeds) {
		k.Verdict = sim.Undecided
	}
	k.Wall = time.Since(began).Seconds()
	return k, failure
}

// describe summarizes the results up to the seed that found the bug, or all results.
func (k *HuntResult) describe(results []*sim.Result, found *sim.Result) {
	if found != nil {
		// Ignore the higher seeds that happened to run at the same time.
		results = slices.DeleteFunc(results, func(r *sim.Result) bool { return r.Seed > found.Seed })
	}
	for _, r := range results {
		k.Virtual += r.Virtual
		if r.Verdict == sim.Undecided {
			k.UndecidedSeeds++
		}
	}
	k.Seeds = len(results)
	if found != nil {
		k.Killed, k.Seed, k.Verdict, k.Oracles = true, &found.Seed, Killed, oraclesOf(found)
		results = []*sim.Result{found}
	}
	k.CombinedHash = combinedHash(results)
	if found != nil {
		k.Trace, k.Memory = found.Trace, found.Memory
	}
	for _, r := range results {
		for id, n := range r.Fired {
			k.Fired[id] += n
		}
	}
}
