package store

import (
	"slices"
	"sync/atomic"
)

// StateMachine is the state machine of one shard. One goroutine may call Apply, Step, Advance,
// Configure, Publish and Restore; any goroutine may call View, Restoring and PrepareSplit.
type StateMachine struct {
	state *state
	view  atomic.Pointer[View]

	restoring atomic.Uint64             // see Restoring
	prepared  atomic.Pointer[divisions] // see PrepareSplit

	// Scratch memory that the applying goroutine reuses for each entry.
	commands []Command
	touched  [SlotCount]bool
	dirty    []Slot // the slots in touched, in order of the first touch
	clock    uint64 // wall clock in the current entry, ms since 1970

	rowBuffer [idempotencyRowSize]byte // a new idempotency row

	changes  changeLog
	restores uint64
}

// New returns an empty state machine. Its first command must be an init, unless Restore is called.
func New() *StateMachine {
	m := &StateMachine{state: &state{ownership: new(Ownership)}, dirty: make([]Slot, 0, SlotCount)}
	m.view.Store(emptyView())
	return m
}

// View returns the state machine as it was when it was last published. It never changes and is
// never nil.
func (m *StateMachine) View() *View { return m.view.Load() }

// Restoring returns the size of the state that Restore is reading, in bytes as View.Bytes and
// View.SplitSnapshotBytes count them; 0 if it is not running.
func (m *StateMachine) Restoring() uint64 { return m.restoring.Load() }

// Apply applies all commands of a log entry, in order, and publishes one view. It returns a result
// for each command. For an entry at or below the applied index it returns nil, nil, as raft applies
// entries again after a restart. An error wraps ErrEntry and leaves the state machine unchanged.
// The caller must then stop serving, because every later answer would be wrong. The state machine
// keeps no reference to entry (S2).
func (m *StateMachine) Apply(index, term uint64, entry []byte) ([]Result, error) {
	results, err := m.Step(index, term, entry)
	if err == nil {
		m.Publish()
	}
	return results, err
}

// Step is like Apply, but does not publish a view; its changes become visible at the next Publish.
// Entries that were committed together can then share one view, which avoids copying the same tree
// nodes once per entry.
func (m *StateMachine) Step(index, term uint64, entry []byte) ([]Result, error) {
	if index <= m.state.index { // never apply an entry twice (S5)
		return nil, nil
	}
	e, err := decodeEntry(entry, m.commands[:0])
	if err != nil {
		return nil, err
	}
	m.state.index, m.state.term = index, term
	before := periodOf(m.state.time)
	m.state.advance(term, e.Stopwatch)
	m.clock = e.Time
	if periodOf(m.state.time) > before {
		m.expireResults()
	}
	m.expire(e.ExpiryLimit)
	m.passDeadlines(e.ExpiryLimit)
	results := make([]Result, len(e.Commands))
	for i := range e.Commands {
		results[i] = m.apply(&e.Commands[i])
	}
	m.recycle(e.Commands)
	return results, nil
}

// Advance sets the applied index after an entry without commands. It ignores an index at or below
// the applied one. It is visible after the next Publish.
func (m *StateMachine) Advance(index, term uint64) {
	if index > m.state.index { // the applied index never goes back (S5)
		m.state.index, m.state.term = index, term
	}
}

// Configure is like Advance, for an entry that changes the Raft configuration. It records the new
// members, because a shard that splits passes its voters on to the new shard.
func (m *StateMachine) Configure(index, term uint64, voters, learners []string) {
	if index > m.state.index { // the applied index never goes back (S5)
		m.state.index, m.state.term = index, term
		m.state.configuration = Configuration{
			Index:    index,
			Voters:   slices.Clone(voters),
			Learners: slices.Clone(learners),
		}
	}
}

// Publish makes everything that was applied since the last view visible, in one step (S1).
func (m *StateMachine) Publish() {
	if m.state.index > m.view.Load().index {
		m.publish()
	}
}

// recycle keeps the list of commands for the next entry. It removes references to this entry (S2),
// and drops an unusually large list.
func (m *StateMachine) recycle(commands []Command) {
	const keep = 4096
	clear(commands)
	if cap(commands) <= keep {
		m.commands = commands
	}
}

// touch returns a slot that is about to change, and notes it for the next view.
func (m *StateMachine) touch(s Slot) *slotContent {
	if !m.touched[s] {
		m.touched[s] = true
		m.dirty = append(m.dirty, s)
	}
	return &m.state.slots[s]
}

func (m *StateMachine) publish() {
	before := m.view.Load()
	v := before.next(m.state, m.dirty)
	v.changes, v.restores = m.changes.end(), m.restores
	m.changes.beginView()
	for _, s := range m.dirty {
		m.touched[s] = false
	}
	m.dirty = m.dirty[:0]
	m.view.Store(v)
	if v.ownership != before.ownership {
		m.prepared.Store(nil)
	}
}
