package routertest

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
)

const never = instant(math.MaxInt64)

// maxConfigurations limits the search. A search that reaches the limit fails the test.
const maxConfigurations = 300_000

// step is something that takes effect at one moment between began and ended.
type step struct {
	began, ended instant
	keys         keySet
	// apply changes the state, and reports whether the step is possible in that state. The step
	// takes effect before the time latest.
	apply    func(s *state, latest instant) bool
	describe func() string

	isRead       bool  // apply never changes the state
	isOptional   bool  // the step need not take effect
	isRepeatable bool  // the step is optional, and may take effect several times
	after        *step // must take effect before this step

	isDone bool
	hash   uint64
}

// search looks for a linearization: an order of the steps that respects real time, and in which
// each step is possible.
//
// Porcupine solves the same problem, but tries all subsets of concurrent reads before it revises a
// choice, and a few batches and listings make dozens of concurrent reads. This search takes each
// read as soon as the read is possible, which never rules out a linearization.
type search struct {
	model   *model
	steps   []*step // by the time at which they began
	visited map[configuration]bool

	// The step that ends last among those that the search could not get past, for the report.
	obstacle      *step
	obstacleState state
}

// configuration is a point of the search.
type configuration struct {
	state state
	done  uint64 // the exclusive or of the hashes of all steps that are done
}

// linearize returns an error unless the steps have a linearization.
func linearize(m *model, steps []*step) error {
	slices.SortStableFunc(steps, func(a, b *step) int { return cmp.Compare(a.began, b.began) })
	for _, s := range steps {
		s.hash = rand.Uint64()
	}
	s := &search{model: m, steps: steps, visited: map[configuration]bool{}}
	if s.extend(configuration{}, nil, 0) {
		return nil
	}
	return errors.New(s.report())
}

// extend reports whether the steps that are done can be extended to a linearization. open has the
// steps before the index next that may not be done yet.
func (s *search) extend(c configuration, open []*step, next int) bool {
	var reads []*step
	defer func() {
		for _, read := range reads {
			read.isDone = false
		}
	}()
	var urgent *step
	for taken := -1; taken < len(reads); {
		taken = len(reads)
		if open, next, urgent = s.admit(open, next); urgent == nil {
			return true
		}
		for _, read := range open {
			if read.isRead && read.isReady() && read.apply(&c.state, urgent.ended) {
				read.isDone = true
				c.done ^= read.hash
				reads = append(reads, read)
			}
		}
	}
	if s.visited[c] || len(s.visited) >= maxConfigurations {
		return false
	}
	s.visited[c] = true
	if s.obstacle == nil || urgent.ended >= s.obstacle.ended {
		s.obstacle, s.obstacleState = urgent, c.state
	}
	for _, write := range candidates(open, urgent) {
		after := c
		if write.apply(&after.state, urgent.ended) && s.take(write, !write.isRepeatable, after, open, next) {
			return true
		}
	}
	return urgent.isOptional && s.take(urgent, true, c, open, next)
}

// take continues the search after a step.
func (s *search) take(taken *step, isDone bool, c configuration, open []*step, next int) bool {
	if isDone {
		taken.isDone = true
		c.done ^= taken.hash
		defer func() { taken.isDone = false }()
	}
	return s.extend(c, open, next)
}

func (s *step) isReady() bool { return s.after == nil || s.after.isDone }

// admit returns the steps that may take effect next, because they began before any other remaining
// step ended. urgent is the step that ends first, or nil if no step with an end remains.
func (s *search) admit(before []*step, next int) (open []*step, _ int, urgent *step) {
	open = make([]*step, 0, len(before)+4)
	add := func(candidate *step) {
		open = append(open, candidate)
		if candidate.ended != never && (urgent == nil || candidate.ended < urgent.ended) {
			urgent = candidate
		}
	}
	for _, candidate := range before {
		if !candidate.isDone {
			add(candidate)
		}
	}
	for ; next < len(s.steps) && (urgent == nil || s.steps[next].began <= urgent.ended); next++ {
		add(s.steps[next])
	}
	return open, next, urgent
}

// candidates returns the writes that may have to precede the urgent step, the most likely first.
// A write that no chain of common keys connects with the urgent step can as well follow that step.
func candidates(open []*step, urgent *step) (writes []*step) {
	for keys, covered := urgent.keys, keySet(0); keys != covered; {
		first, wider := len(writes), keys
		for _, s := range open {
			if s.keys&keys == 0 || s.keys&covered != 0 {
				continue
			}
			wider |= s.keys
			if !s.isRead && s.isReady() {
				writes = append(writes, s)
			}
		}
		slices.SortStableFunc(writes[first:], func(a, b *step) int { return cmp.Compare(a.ended, b.ended) })
		keys, covered = wider, keys
	}
	return writes
}

// report describes where the search got stuck.
func (s *search) report() string {
	var text strings.Builder
	if len(s.visited) >= maxConfigurations {
		text.WriteString("the search reached its limit, so the following step may not be the cause\n")
	}
	stuck := s.obstacle
	fmt.Fprintf(&text, "no order of the calls explains this step:\n  %v\n", stuck)
	for key, name := range s.model.keys {
		at := s.obstacleState[key].version
		fmt.Fprintf(&text, "key %d, %q, had reached version %d:\n", key, name, at)
		versions := s.model.versions[key]
		for i := max(at-2, 1); i < min(at+4, len(versions)) && stuck.keys&keySetOf(key) != 0; i++ {
			fmt.Fprintf(&text, "  version %d: %v\n", i, versions[i])
		}
	}
	text.WriteString("the latest steps on the same keys:\n")
	var related []*step
	for _, other := range s.steps {
		if other.keys&stuck.keys != 0 && other.began <= stuck.ended {
			related = append(related, other)
		}
	}
	for _, other := range related[max(len(related)-30, 0):] {
		fmt.Fprintf(&text, "  %v\n", other)
	}
	return text.String()
}

func (s *step) String() string { return fmt.Sprintf("%v to %v: %s", s.began, s.ended, s.describe()) }
