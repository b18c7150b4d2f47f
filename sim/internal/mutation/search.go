package mutation

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/results"
)

// Limits bound the search for each mutant.
type Limits struct {
	From, To uint64 // seeds
	// Budget is the CPU time for each mutant. Once a mutant's runs have used it, no further run
	// begins. A seed whose baseline alone takes longer than Budget is skipped.
	Budget time.Duration
}

// search tries seeds in their order until one kills the mutant.
func (l Limits) search(j *journal, name string) (results.Mutant, error) {
	spent, isKilled := time.Duration(0), false
	count := func(r run) { spent, isKilled = spent+r.CPU, isKilled || r.Verdict == sim.Failed }
	for seed := l.From; seed <= l.To; seed++ {
		earlier, _ := j.peek(trial{Mutant: name, Seed: seed})
		count(earlier)
	}
	for seed := l.From; seed <= l.To && spent < l.Budget && !isKilled; seed++ {
		baseline, err := l.baseline(j, seed)
		if err != nil {
			return results.Mutant{}, err
		}
		t := trial{Mutant: name, Seed: seed}
		earlier, _ := j.peek(t)
		if earlier.Verdict != "" || baseline.Verdict != sim.Good || baseline.CPU > l.Budget ||
			!slices.Contains(baseline.Reached, name) {
			continue
		}
		r, err := j.get(t)
		if err != nil {
			return results.Mutant{}, err
		}
		count(r)
	}
	return l.summarize(j, name, spent), nil
}

// baseline returns the run of a seed without a mutant. If another goroutine is already running that
// baseline, it uses the waiting time to run the baseline of a later seed.
func (l Limits) baseline(j *journal, seed uint64) (run, error) {
	for next := seed; next <= l.To; next++ {
		if _, isRunning := j.peek(trial{Seed: next}); !isRunning {
			if _, err := j.get(trial{Seed: next}); err != nil {
				return run{}, err
			}
			break
		}
	}
	return j.get(trial{Seed: seed})
}

// summarize counts the seeds up to where the search has ended. spent is the CPU time of all runs.
func (l Limits) summarize(j *journal, name string, spent time.Duration) results.Mutant {
	m := results.Mutant{Name: name}
	var tried, skipped time.Duration
	mayBeReached := false
	for seed := l.From; seed <= l.To && m.Oracle == "" && tried < max(spent, l.Budget); seed++ {
		baseline, _ := j.peek(trial{Seed: seed})
		isReached := slices.Contains(baseline.Reached, name)
		mayBeReached = mayBeReached || isReached
		r, _ := j.peek(trial{Mutant: name, Seed: seed})
		switch r.Verdict {
		case "":
			skipped += baseline.CPU
			if baseline.Verdict == sim.Good && !isReached {
				m.Unreached++
			}
			continue
		case sim.Failed:
			m.Seed, m.Oracle = seed, r.Oracle
		case sim.Undecided:
			m.Undecided++
		}
		m.Tried, tried = m.Tried+1, tried+r.CPU
	}
	if m.Tried == 0 && mayBeReached { // all seeds that matter were skipped, so nothing is known
		return results.Mutant{Name: name}
	}
	m.CPU, m.HuntCPU = seconds(tried), seconds(tried+skipped)
	return m
}

func seconds(d time.Duration) float64 { return float64(d.Milliseconds()) / 1000 }
