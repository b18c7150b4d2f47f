package linearizability

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
)

// searcher looks for linearizations with porcupine, within limits.
type searcher struct {
	model   Model
	memory  int64 // limit for one search, in bytes
	workers int   // number of concurrent searches, among which the total memory is divided
	timeout time.Duration
}

// search looks for a linearization of the operations of one key, which must be in order of call. If
// the verdict is Undecided, limit says why.
func (s searcher) search(ctx context.Context, history []Operation) (verdict Verdict, limit Limit) {
	// First search without the writes whose effect nobody saw, because that is fast. Include them
	// only if that search finds no linearization.
	p := prepare(s.model, history, true)
	verdict, limit = s.solve(ctx, p)
	if !p.incomplete || verdict == Linearizable {
		return verdict, limit
	}
	return s.solve(ctx, prepare(s.model, history, false))
}

func (s searcher) solve(ctx context.Context, p *problem) (Verdict, Limit) {
	if ctx.Err() != nil {
		return Undecided, limitOf(ctx)
	}
	if p.impossible {
		return Violation, ""
	}
	b := &budget{ctx: ctx, limit: s.memory, each: p.configurationBytes()}
	switch {
	case porcupine.CheckEvents(p.porcupineModel(b), p.events()):
		return Linearizable, "" // a linearization was found, so it does not matter if the last step reached a limit
	case b.stopped.Load() && (b.used.Load() > b.limit || ctx.Err() == nil):
		return Undecided, MemoryLimit
	case b.stopped.Load():
		return Undecided, limitOf(ctx)
	}
	return Violation, ""
}

// limitOf says what ended ctx.
func limitOf(ctx context.Context) Limit {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return TimeLimit
	}
	return Canceled
}

// explain says why a key is undecided.
func (s searcher) explain(l Limit) string {
	switch l {
	case MemoryLimit:
		text := "undecided: the search reached its memory limit of " + mebibytes(s.memory)
		if s.workers > 1 {
			text += fmt.Sprintf(", its share of %s for %d keys at once",
				mebibytes(s.memory*int64(s.workers)), s.workers)
		}
		return text
	case TimeLimit:
		text := "undecided: the check reached its time limit"
		if s.timeout > 0 {
			text += fmt.Sprintf(" of %s", s.timeout)
		}
		return text
	}
	return "undecided: the check was canceled before it finished this key"
}

func mebibytes(n int64) string { return fmt.Sprintf("%.4g MiB", float64(n)/(1<<20)) }

// searchState is the state of a search: what the key holds, and how many of the unknown writes of
// each group have taken effect.
type searchState struct {
	state
	applied string // a two-byte count for each group; empty while all counts are 0
}

// maxGroupCount is the limit of a two-byte count. The unknown writes of a group beyond this limit
// are tried in every order, which is slower but still correct.
const maxGroupCount = 1 << 16

func (s searchState) count(group int) int {
	if 2*group+1 >= len(s.applied) {
		return 0
	}
	return int(s.applied[2*group])<<8 | int(s.applied[2*group+1])
}

// step lets o take effect next. It reports whether that is possible, and the state afterwards.
func (p *problem) step(from searchState, o *preparedOp) (bool, searchState) {
	if from.least < o.after {
		return false, from
	}
	counted := o.group != noGroup && o.rank < maxGroupCount-1
	if counted && from.count(o.group) != o.rank {
		return false, from
	}
	ok, next := p.model.step(from.state, o.Operation)
	to := searchState{next, from.applied}
	if ok && counted {
		counts := make([]byte, 2*p.groups)
		copy(counts, from.applied)
		counts[2*o.group], counts[2*o.group+1] = byte((o.rank+1)>>8), byte(o.rank+1)
		to.applied = string(counts)
	}
	return ok, to
}

// porcupineModel is the problem as porcupine takes it. Inputs are *preparedOp; outputs are not
// used.
func (p *problem) porcupineModel(b *budget) porcupine.Model {
	seed := maphash.MakeSeed()
	return porcupine.Model{
		Init: func() any { return searchState{state: state{exact: true}} },
		Step: func(from, input, _ any) (bool, any) {
			if b.spent() {
				return false, from
			}
			ok, to := p.step(from.(searchState), input.(*preparedOp))
			if ok {
				b.used.Add(b.each)
			}
			return ok, to
		},
		Equal: func(x, y any) bool {
			if x.(searchState) != y.(searchState) {
				return false
			}
			b.used.Add(-b.each) // porcupine already has this configuration, and does not store it again
			return true
		},
		Hash:              func(s any) uint64 { return maphash.Comparable(seed, s.(searchState)) },
		DescribeOperation: func(input, _ any) string { return input.(*preparedOp).String() },
		DescribeState:     func(s any) string { return s.(searchState).String() },
	}
}

// budget limits the time and memory of one search. Porcupine keeps every configuration that it has
// visited, and has no memory limit of its own. Once the budget is spent, the model refuses every
// step, which makes porcupine finish. A budget is safe for concurrent use.
type budget struct {
	ctx     context.Context
	limit   int64 // bytes
	each    int64 // estimated size of one configuration, in bytes
	used    atomic.Int64
	steps   atomic.Int64
	stopped atomic.Bool
}

// configurationBytes estimates the memory that porcupine needs for one configuration: one bit for
// each operation, the state, and the overhead of its map and stack.
func (p *problem) configurationBytes() int64 {
	bitset := int64(len(p.ops)+63) / 64 * 8
	return bitset + 2*int64(p.groups) + 320
}

func (b *budget) spent() bool {
	if (b.steps.Add(1)%1024 == 0 && b.ctx.Err() != nil) || b.used.Load() > b.limit {
		b.stopped.Store(true)
	}
	return b.stopped.Load()
}
