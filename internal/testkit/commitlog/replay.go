// Package commitlog executes the committed log of a shard with the reference model in ../model.
// This yields the commit order for package linearizability, and the state that a replica must have
// at each index. It also executes the same log with package store, and compares the two.
package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/model"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/store"
)

// Entry is a committed entry of a shard's log.
type Entry struct {
	Index, Term uint64
	Type        uint8 // 0 for a command; other types are Raft's own entries
	Data        []byte
}

// Step is a decoded entry, and what it did in the model.
type Step struct {
	Index, Term uint64
	store.Entry
	model.Effects
}

// Replay is a shard's log as the model executes it. It is not safe for concurrent use.
type Replay struct {
	Shard   wire.Shard
	Steps   []Step
	Commits []lin.Commit
	Final   *model.Shard // after the last step
	// SplitSnapshots holds the state that the shard handed to each new shard, by the new shard's
	// number.
	SplitSnapshots map[wire.Shard]*SplitSnapshot
	// Difference is the first difference between store and the model, or nil. It occurred at
	// DifferenceIndex.
	Difference      error
	DifferenceIndex uint64

	// first is the state before the first step; cursor is the last state that stateAt computed
	first, cursor *model.Shard
	machine       *store.StateMachine // nil after a difference
	compared      int                 // number of steps at the last comparison of the whole state
}

// SplitSnapshot is the first state of a shard that a split has made.
type SplitSnapshot struct {
	model.SplitSnapshot
	actual *store.SplitSnapshot // the snapshot that package store made; nil if it has made none
}

// keptChangeBytes is enough for the changes of any one entry.
const keptChangeBytes = 16 << 20

// New applies entries, which must be all committed entries of the shard, in order. Entries that are
// not commands may be missing. part comes from the parent's Replay.SplitSnapshots, and is nil for a
// shard that was not created by a split.
//
// An error means that an entry cannot be applied, so no node may have applied it either. New then
// also returns the Replay up to that entry.
func New(shard wire.Shard, part *SplitSnapshot, entries []Entry) (*Replay, error) {
	r := &Replay{Shard: shard, SplitSnapshots: map[wire.Shard]*SplitSnapshot{}, first: model.New()}
	if part == nil {
		r.use(store.New())
	} else if r.first = part.First; part.actual != nil {
		r.use(store.NewFromSplitSnapshot(part.actual))
	}
	r.Final = r.first.Clone()
	return r, r.Append(entries)
}

// Append applies further entries. Its errors have the same meaning as those of New.
func (r *Replay) Append(entries []Entry) error {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return e.Type != 0 })
	for i, e := range entries {
		if err := r.apply(e); err != nil {
			return fmt.Errorf("shard %d, entry %d (term %d): %w", r.Shard, e.Index, e.Term, err)
		}
		if r.machine == nil {
			continue
		}
		if err := r.compare(e, i == len(entries)-1); err != nil {
			r.Difference = fmt.Errorf("shard %d, entry %d (term %d): %w", r.Shard, e.Index, e.Term, err)
			r.DifferenceIndex, r.machine = e.Index, nil
		}
	}
	return nil
}

func (r *Replay) use(machine *store.StateMachine) {
	machine.KeepChanges(keptChangeBytes)
	r.machine = machine
}

// apply executes an entry with the model.
func (r *Replay) apply(e Entry) error {
	if e.Index <= r.Final.Index {
		return errors.New("entries are not in order")
	}
	decoded, err := store.DecodeEntry(e.Data)
	if err != nil {
		return err
	}
	step := Step{e.Index, e.Term, decoded, r.Final.Apply(e.Index, e.Term, decoded)}
	r.Steps = append(r.Steps, step)
	for _, part := range step.SplitSnapshots {
		r.SplitSnapshots[part.First.Identity.Shard] = &SplitSnapshot{SplitSnapshot: part}
	}
	return r.addCommits(&step)
}

// compare executes the last step with package store, and compares the outcome with the model. It
// compares the whole state only after a split, after the last entry, and at intervals that grow
// with the state's size, so that the average cost per entry stays constant.
func (r *Replay) compare(e Entry, isLast bool) error {
	step := &r.Steps[len(r.Steps)-1]
	if err := CompareEntry(r.machine, e.Data, step, r.Final); err != nil {
		return err
	}
	view := r.machine.View()
	size := len(r.Final.Rows) + len(r.Final.Requests) + int(view.DataBytes()>>10)
	if !isLast && len(step.SplitSnapshots) == 0 && len(r.Steps)-r.compared < 50+size/4 {
		return nil
	}
	if err := CompareState(view, r.Final); err != nil {
		return err
	}
	for _, part := range view.SplitSnapshots() {
		if p := r.SplitSnapshots[part.NewShard]; p.actual == nil {
			p.actual = part
		}
	}
	r.compared = len(r.Steps)
	replaced := r.machine
	if err := r.continueFromSnapshot(); err != nil {
		return fmt.Errorf("after a snapshot was written and read: %w", err)
	}
	if err := compareFuture(replaced, r.Final.Clone()); err != nil {
		return fmt.Errorf("if the next entry came after all expiries: %w", err)
	}
	return nil
}

// compareFuture advances a state machine and its model by centuries, and checks that the same rows
// expire. This is needed because a view does not show whether a row is scheduled for expiry, and
// most rows expire only after the end of a run.
func compareFuture(machine *store.StateMachine, want *model.Shard) error {
	const centuries = 1 << 43 // ms
	step := Step{Index: want.Index + 1, Term: want.Term + 1}
	step.Entry = store.Entry{Time: centuries, Stopwatch: store.Reading{Term: step.Term, Elapsed: centuries}}
	step.Effects = want.Apply(step.Index, step.Term, step.Entry)
	return CompareEntry(machine, store.AppendEntry(nil, step.Entry), &step, want)
}

// continueFromSnapshot replaces the state machine by one that is restored from its snapshot, as a
// replica may do after any entry, and compares the result with the model.
func (r *Replay) continueFromSnapshot() error {
	var snapshot bytes.Buffer
	if err := r.machine.View().WriteSnapshot(&snapshot); err != nil {
		return err
	}
	r.use(store.New())
	if err := r.machine.Restore(&snapshot); err != nil {
		return err
	}
	return CompareState(r.machine.View(), r.Final)
}

// SplitThatMoved returns the split by which the shard handed the key to another shard, or nil if
// there is none.
func (r *Replay) SplitThatMoved(key string) *SplitSnapshot {
	return r.SplitSnapshots[r.Final.MovedTo(model.BucketOf(key))]
}

// StateAt returns a copy of the model after the entry at the index. It is fastest for ascending
// indexes.
func (r *Replay) StateAt(index uint64) *model.Shard { return r.stateAt(index).Clone() }

// DigestAt returns the digest that a replica must report at this applied index. It returns "" for
// an index before the shard's first state.
func (r *Replay) DigestAt(index uint64) string {
	if state := r.stateAt(index); state.Index > 0 && state.Index <= index {
		return state.Digest()
	}
	return ""
}

func (r *Replay) stateAt(index uint64) *model.Shard {
	if index >= r.Final.Index {
		return r.Final
	}
	if r.cursor == nil || r.cursor.Index > index {
		r.cursor = r.first.Clone()
	}
	for i := range r.Steps {
		if step := &r.Steps[i]; r.cursor.Index < step.Index && step.Index <= index {
			r.cursor.Apply(step.Index, step.Term, step.Entry)
		}
	}
	return r.cursor
}
