package lab

import (
	"bytes"
	"context"
	"slices"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/film"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/schedule"
)

// HuntResult is the result of looking for one planted bug. Only the times in it depend on the
// number of workers and the speed of the computer.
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

	// Checks that failed in the run that found the bug, the first one first.
	Oracles      []string       `json:"oracles"`
	CombinedHash                // hashes of the run that found the bug, or of all runs
	Fired        map[string]int `json:"faults"` // how often each fault had an effect in the same runs

	// failed: the bug was found; good: it was not found; undecided: the search was interrupted
	Verdict sim.Verdict `json:"verdict"`
	Virtual float64     `json:"virtual_seconds"`
	CPU     float64     `json:"cpu_seconds"` // CPU time of the runs, without building
	Wall    float64     `json:"wall_seconds"`

	Small    *Small             `json:"small,omitempty"`
	Schedule *schedule.Schedule `json:"-"`
	Film     *film.Run          `json:"-"`
}

// Small is the result of making a schedule that found a bug shorter.
type Small struct {
	Oracle     string  `json:"oracle"` // the check that still fails
	Faults     int     `json:"faults"`
	Operations int     `json:"operations"`
	Bytes      int     `json:"bytes"` // size of the schedule file
	Runs       int     `json:"runs"`
	Seconds    float64 `json:"wall_seconds"`

	Schedule *schedule.Schedule `json:"-"`
}

// SmallOf summarizes s. It returns nil if the schedule did not fail again, or also fails without
// the patch.
func SmallOf(s Shrunk, oracle string) *Small {
	if s.Result == nil || s.Unrepeatable {
		return nil
	}
	var file bytes.Buffer
	_ = s.Schedule.Write(&file) // a buffer takes everything
	return &Small{oracle, len(s.Schedule.Faults), s.Operations, file.Len(), s.Runs, s.Duration.Seconds(), s.Schedule}
}

// Passes reports whether the program without the patch passed a run. Only then a failure of the
// same seed with the patch is caused by the patch. An undecided run does not count as passed.
func Passes(r *sim.Result) bool { return r.Verdict == sim.Good || r.Verdict == sim.Vacuous }

// Hunt runs seeds with the program that has a planted bug until one fails that the program without
// the bug passes. plainPasses is only called for seeds that have failed. Lower seeds that are still
// running are run to their end, so the result is always the lowest seed.
func Hunt(ctx context.Context, patched *Lab, plainPasses func(*schedule.Schedule) (bool, error), c Campaign) (HuntResult, error) {
	return hunt(ctx, func(s *schedule.Schedule) *sim.Result {
		return patched.Run(ctx, s, sim.Options{Without: c.Without, Until: c.Until})
	}, plainPasses, c)
}

func hunt(ctx context.Context, one func(*schedule.Schedule) *sim.Result, plainPasses func(*schedule.Schedule) (bool, error), c Campaign) (HuntResult, error) {
	k := HuntResult{Oracles: []string{}, Fired: map[string]int{}, From: c.From, To: c.To, Verdict: sim.Good}
	var found *sim.Result
	var failure error
	began, cpu := time.Now(), cpuSeconds()
	done := c.Done
	c.Done = func(s *schedule.Schedule, r *sim.Result) bool {
		if done != nil && !done(s, r) {
			return false
		}
		if r.Verdict != sim.Failed || found != nil && found.Seed < r.Seed || failure != nil || ctx.Err() != nil {
			return found == nil && failure == nil
		}
		before := cpuSeconds()
		passes, err := plainPasses(s)
		cpu += cpuSeconds() - before // without the time for the program without the patch
		if passes && err == nil {
			found, k.Schedule, k.Film = r, s, r.Film
		}
		failure = err
		return found == nil && failure == nil // continue if the patch is not the cause
	}
	k.describe(c.run(ctx, one), found)
	if found == nil && ctx.Err() != nil {
		k.Verdict = sim.Undecided
	}
	k.CPU, k.Wall = cpuSeconds()-cpu, time.Since(began).Seconds()
	return k, failure
}

// describe summarizes the results up to the seed that found the bug, or all results.
func (k *HuntResult) describe(results []*sim.Result, found *sim.Result) {
	if found != nil {
		// higher seeds that ran at the same time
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
		k.Killed, k.Seed, k.Verdict, k.Oracles = true, &found.Seed, sim.Failed, oraclesOf(found)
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

// cpuSeconds is the CPU time that this process has used so far.
func cpuSeconds() float64 {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return float64(u.Utime.Sec+u.Stime.Sec) + float64(u.Utime.Usec+u.Stime.Usec)/1e6
}
