package mutation

import (
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/patch"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/results"
)

// Limits bound the search.
type Limits struct {
	From, To uint64 // seeds
	// RandomTests names the Go tests that are inputs too, besides the seeds of the simulator.
	RandomTests []string
	// Budget says how many inputs each mutant meets: as many as take this CPU time without a
	// mutant.
	Budget time.Duration
}

// seedsPerRandomTest says how often each random test runs: after the first seed of the simulator,
// and then once in this many seeds.
const seedsPerRandomTest = 3

// inputs returns the inputs in the order in which they are tried.
func (l Limits) inputs() iter.Seq[input] {
	return func(yield func(input) bool) {
		for seed := l.From; seed <= l.To; seed++ {
			if !yield(input{Seed: seed}) {
				return
			}
			for _, test := range l.RandomTests {
				if (seed-l.From)%seedsPerRandomTest == 0 && !yield(input{Seed: seed, RandomTest: test}) {
					return
				}
			}
		}
	}
}

// candidate is a mutant that the search tries to kill.
type candidate struct {
	results.Mutant                // the result so far
	earlier        results.Mutant // the recorded result of an earlier search; zero if there is none
	functions      []string       // the functions that the mutant changes
	isSeparate     bool           // it has a build of its own, so it cannot be in a group
	spent, budget  time.Duration  // CPU time of the baselines
}

// Chances that an input kills a mutant.
const (
	chanceIfUnknown = 1.0 / 4
	// chanceIfKilled is for a mutant that was killed before, but no longer by the same input.
	chanceIfKilled   = 1.0 / 12
	chanceIfSurvived = 1.0 / 64
)

// chance estimates how likely it is that the next input kills the mutant. Each input that the
// mutant has survived lowers the estimate.
func (c *candidate) chance() float64 {
	first := chanceIfSurvived
	if c.earlier.IsKilledByRandomInput() {
		first = chanceIfKilled
	} else if c.earlier.Status() == results.NotRun {
		first = chanceIfUnknown
	}
	return 1 / (1/first + float64(c.Tried))
}

// group is a set of mutants that are active in the same run.
type group []*candidate

func (g group) trial(in input) trial {
	names := make([]string, 0, len(g))
	for _, c := range g {
		names = append(names, c.Name)
	}
	return trial{in, strings.Join(names, " ")}
}

// groupChance is the highest sum of the chances in a group. A group that fails costs several more
// runs, so larger groups would save nothing.
const groupChance = 0.5

// accepts reports whether the mutant c may join the group.
func (g group) accepts(c *candidate) bool {
	chance := c.chance()
	for _, member := range g {
		chance += member.chance()
		if member.isSeparate ||
			slices.ContainsFunc(c.functions, func(f string) bool { return slices.Contains(member.functions, f) }) {
			return false
		}
	}
	return !c.isSeparate && len(g) < patch.MaxActive && chance <= groupChance
}

// groupsOf puts each mutant into the first group that accepts it.
func groupsOf(mutants []*candidate) (groups []group) {
	for _, c := range mutants {
		if i := slices.IndexFunc(groups, func(g group) bool { return g.accepts(c) }); i >= 0 {
			groups[i] = append(groups[i], c)
		} else {
			groups = append(groups, group{c})
		}
	}
	return groups
}

// search tries the inputs in their order, until each mutant is killed or has used its budget. It
// calls done with each mutant as soon as one of these is the case, and last with the mutants that
// are left when there are no more inputs. Only for killed mutants is done called from several
// goroutines.
func (l Limits) search(j *journal, alive []*candidate, done func(*candidate)) error {
	if err := inParallel(alive, func(c *candidate) error { return l.repeatKill(j, c, done) }); err != nil {
		return err
	}
	alive = slices.DeleteFunc(alive, (*candidate).IsKilledByRandomInput)
	var prefetching sync.WaitGroup
	defer prefetching.Wait()
	for in := range l.inputs() {
		if len(alive) == 0 {
			break
		}
		if in.isSeed() && in.Seed < l.To { // a core may be idle while the last group of this input runs
			prefetching.Go(func() { _, _ = j.get(trial{input: input{Seed: in.Seed + 1}}) })
		}
		if err := tryInput(j, in, alive, done); err != nil {
			return err
		}
		alive = slices.DeleteFunc(alive, func(c *candidate) bool {
			hasSurvived := !c.IsKilledByRandomInput() && c.spent >= c.budget
			if hasSurvived {
				done(c)
			}
			return hasSurvived || c.IsKilledByRandomInput()
		})
	}
	for _, c := range alive {
		done(c)
	}
	return nil
}

// repeatKill runs the mutant alone with the input that has killed it before. After a change of the
// code that input gives a different run, but it still has the same features and faults, so it
// usually kills the mutant again. The result then keeps the earlier numbers of runs, because they
// say how hard the mutant is to find.
func (l Limits) repeatKill(j *journal, c *candidate, killed func(*candidate)) error {
	in := input{Seed: c.earlier.Seed, RandomTest: c.earlier.RandomTest}
	if !c.earlier.IsKilledByRandomInput() || in.Seed < l.From || in.Seed > l.To {
		return nil
	}
	baseline, err := j.get(trial{input: in})
	if err != nil || baseline.Verdict != sim.Good {
		return err
	}
	r, err := j.get(trial{in, c.Name})
	if err == nil && r.Verdict == sim.Failed {
		c.Mutant, c.Oracle = c.earlier, r.Oracle
		killed(c)
	}
	return err
}

// focusedSeeds is how many seeds focus tries.
const focusedSeeds = 16

// focus runs one random test with the mutant alone, until a seed kills the mutant. It is for a
// mutant that has used up its budget, although this test is known to kill it now and then.
func (l Limits) focus(j *journal, c *candidate, randomTest string) error {
	for seed := l.From; seed < l.From+focusedSeeds && !c.IsKilledByRandomInput(); seed++ {
		in := input{Seed: seed, RandomTest: randomTest}
		if err := tryInput(j, in, []*candidate{c}, func(*candidate) {}); err != nil {
			return err
		}
	}
	return nil
}

// tryInput runs an input with all mutants that it can kill, and updates their results. It calls
// killed with each mutant that the input kills.
func tryInput(j *journal, in input, alive []*candidate, killed func(*candidate)) error {
	baseline, err := j.get(trial{input: in})
	if err != nil {
		return err
	}
	var reached []*candidate
	for _, c := range alive {
		c.spent += baseline.CPU
		c.HuntCPU = c.spent.Round(time.Millisecond).Seconds()
		switch {
		case baseline.Verdict != sim.Good:
		case c.isSeparate && !in.isSeed(): // another build of the tests would take too long
		case c.isSeparate || !in.isSeed() || slices.Contains(baseline.Reached, c.Name):
			reached = append(reached, c)
		default:
			c.Unreached++
		}
	}
	return inParallel(groupsOf(reached), func(g group) error { return g.try(j, in, killed) })
}

// try runs the input with the group. Unless the run passes, it tries both halves of the group,
// because either half may contain a mutant that the input kills.
func (g group) try(j *journal, in input, killed func(*candidate)) error {
	r, err := j.get(g.trial(in))
	if err != nil {
		return err
	}
	if len(g) > 1 && r.Verdict != sim.Good {
		halves := []group{g[:len(g)/2], g[len(g)/2:]}
		return inParallel(halves, func(half group) error { return half.try(j, in, killed) })
	}
	for _, c := range g {
		c.Tried++
		switch r.Verdict {
		case sim.Failed:
			c.Seed, c.RandomTest, c.Oracle = in.Seed, in.RandomTest, r.Oracle
			killed(c)
		case sim.Undecided:
			c.Undecided++
		}
	}
	return nil
}

// inParallel calls do for each element in a goroutine of its own. Analysis.execute limits how many
// runs are in progress.
func inParallel[T any](list []T, do func(T) error) error {
	errs := make([]error, len(list))
	var running sync.WaitGroup
	for i, element := range list {
		running.Go(func() { errs[i] = do(element) })
	}
	running.Wait()
	return errors.Join(errs...)
}
