package protocol

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
)

// result is what a search has found.
type result struct {
	states   int
	complete bool // all reachable states were visited
	broken   violation
	path     []string // the shortest sequence of steps that leads to the violation
}

func (r result) String() string {
	return fmt.Sprintf("%s after %d steps:\n\t%s", r.broken, len(r.path), strings.Join(r.path, "\n\t"))
}

// search holds all states seen so far by a breadth-first search. States are numbered in the order
// of their distance from the start.
type search struct {
	p      *protocol
	start  state
	seed   maphash.Seed
	number map[uint64]uint32 // by the hash of the state
	hashes []uint64
	before []uint32 // for each state, the state from which it was first reached
	ends   []bool   // for each state, whether the work can be finished from it
	steps  [][2]uint32
}

// run tries all sequences of steps, shortest first, until an invariant is broken or it has seen
// limit states. If only is not none, it stops only at that violation.
func run(p *protocol, start state, limit int, only violation) result {
	x := &search{p: p, start: start, seed: maphash.MakeSeed(), number: map[uint64]uint32{}}
	start.normalize()
	x.add(&start, 0)
	at := uint32(0)
	for level := []state{start}; len(level) > 0; {
		var following []state
		for i := range level {
			if level[i].broken != none { // the states after an invalid election are meaningless
				at++
				continue
			}
			bad, broken := uint32(0), none
			level[i].each(p, func(next *state, e event) {
				now := next.judge(p)
				next.normalize()
				to, isNew := x.add(next, at)
				if e.relied && to != at {
					x.steps = append(x.steps, [2]uint32{at, to})
				}
				if isNew {
					following = append(following, *next)
				}
				if now != none && broken == none && (only == none || now&only != none) {
					bad, broken = to, now
				}
			})
			if broken != none {
				return result{states: len(x.hashes), broken: broken, path: x.path(bad)}
			}
			if at++; len(x.hashes) >= limit {
				return result{states: len(x.hashes)}
			}
		}
		level = following
	}
	found := result{states: len(x.hashes), complete: true}
	if at, ok := x.stuck(); ok {
		found.broken, found.path = stuck, x.path(at)
	}
	return found
}

// add notes a state, and returns its number and whether it is new.
func (x *search) add(s *state, before uint32) (number uint32, isNew bool) {
	hash := maphash.Comparable(x.seed, *s)
	if number, seen := x.number[hash]; seen {
		return number, false
	}
	number = uint32(len(x.hashes))
	x.number[hash] = number
	x.hashes = append(x.hashes, hash)
	x.before = append(x.before, before)
	x.ends = append(x.ends, s.broken != none || s.done())
	return number, true
}

// stuck returns the first state from which no sequence of steps finishes the work.
func (x *search) stuck() (number uint32, found bool) {
	for changed := true; changed; {
		changed = false
		for i := len(x.steps) - 1; i >= 0; i-- {
			if from, to := x.steps[i][0], x.steps[i][1]; x.ends[to] && !x.ends[from] {
				x.ends[from], changed = true, true
			}
		}
	}
	at := slices.Index(x.ends, false)
	return uint32(max(at, 0)), at >= 0
}

// path describes the steps that led to state number to. normalize reorders the nodes after each
// step, so the variable names tracks the original number of each node.
func (x *search) path(to uint32) (path []string) {
	var hashes []uint64
	for ; to != 0; to = x.before[to] {
		hashes = append(hashes, x.hashes[to])
	}
	s := x.start
	names := renamed([nodes]int{1, 2, 3, 4, 5}, s.normalize())
	for i := len(hashes) - 1; i >= 0; i-- {
		var after state
		var line string
		var namesAfter [nodes]int
		s.each(x.p, func(next *state, e event) {
			from := next.normalize()
			if line != "" || maphash.Comparable(x.seed, *next) != hashes[i] {
				return
			}
			after, namesAfter = *next, renamed(names, from)
			var numbers []any
			for _, n := range e.nodes {
				numbers = append(numbers, names[n])
			}
			line = fmt.Sprintf(e.text, numbers...)
		})
		path = append(path, line)
		s, names = after, namesAfter
	}
	return path
}

func renamed(names [nodes]int, from [nodes]uint8) (after [nodes]int) {
	for i, place := range from {
		after[i] = names[place]
	}
	return after
}
