package store

import (
	"encoding/binary"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// SplitSnapshot holds the content of the buckets that a shard has handed over to a new shard. It is
// the initial state of the new shard. The parent keeps it until CommandReleaseSplit. It never
// changes, and all its fields are read only.
type SplitSnapshot struct {
	NewShard    wire.Shard
	Buckets     BucketSet
	Index, Term uint64   // of the split in the log of the parent
	Members     []string // the voters of the parent at that index

	view         *View // of the new shard, at index 1
	usage        *idempotencyUsage
	writerShares []share // the shares of view.writers, which a view does not have
}

// Epoch returns the epoch from which the new shard owns the buckets.
func (p *SplitSnapshot) Epoch() Epoch { return p.view.epoch }

// Bytes returns the size of the split snapshot as View.Bytes counts it. It shares this memory with
// state machines made from it, until they change their rows.
func (p *SplitSnapshot) Bytes() uint64 { return p.view.Bytes() }

func splitSnapshotBytes(splitSnapshots []*SplitSnapshot) (n uint64) {
	for _, p := range splitSnapshots {
		n += p.Bytes()
	}
	return n
}

// newSplitSnapshot makes a split snapshot from the first state of a new shard.
func newSplitSnapshot(index, term uint64, st *state) *SplitSnapshot {
	buckets := st.ownership.buckets
	view, usage := emptyView().next(st, slices.Collect(buckets.Slots)), st.usage
	return &SplitSnapshot{
		NewShard:     st.identity.Shard,
		Buckets:      buckets,
		Index:        index,
		Term:         term,
		Members:      st.configuration.Voters,
		view:         view,
		usage:        &usage,
		writerShares: st.writers.shares.accounts,
	}
}

// cut removes the buckets of a split from the state machine, and returns their content as a split
// snapshot.
func (m *StateMachine) cut(s *Split) *SplitSnapshot {
	identity := *m.state.identity
	identity.Shard = s.NewShard
	// The new shard is a new Raft group whose terms start over, so it has no stopwatch reading yet.
	// Its elapsed time continues from the parent's, because expiries and stored results refer to
	// that time.
	first := &state{
		position:      position{index: 1, term: 1, time: m.state.time},
		revisions:     m.state.forChild(m.state.identity.Shard),
		identity:      &identity,
		epoch:         s.Epoch,
		configuration: Configuration{Index: 1, Voters: m.state.configuration.Voters},
		inherited:     m.state.inherited + m.state.index,
		writers:       m.state.writers.freeze().fork(m.state.writers.shares.accounts),
	}
	first.ownership = newOwnership(s.Buckets, s.Epoch, nil)
	staying := m.state.ownership.buckets.Without(s.Buckets)
	for slot := range s.Buckets.Slots {
		if staying.InSlot(slot) == "" {
			m.moveSlot(slot, first)
		} else {
			m.divideSlot(slot, s.Buckets.InSlot(slot), first)
		}
	}
	m.state.ownership = m.state.ownership.after(handover{s.NewShard, s.Buckets})
	first.hiddenUpTo = m.state.hiddenUpTo
	child := newSplitSnapshot(m.state.index, m.state.term, first)
	child.view.changes = m.changes.end()
	return child
}

// moveSlot moves everything that the shard has in a slot to the state of a new shard. It copies
// only the roots of the trees.
func (m *StateMachine) moveSlot(slot Slot, to *state) {
	from := m.touch(slot)
	m.state.totals, to.totals = m.state.totals.minus(from.totals()), to.totals.plus(from.totals())
	to.slots[slot], *from = *from, slotContent{}
	to.usage.copy(slot, &m.state.usage)
	m.state.usage.clear(slot)
}

// divideSlot hands some buckets of a slot to a new shard.
func (m *StateMachine) divideSlot(slot Slot, leaving BucketSet, to *state) {
	from := m.touch(slot)
	d := m.prepared.Load().divide(slot, freeze(from), leaving)
	*from, to.slots[slot] = d.complete(d.stays), d.complete(d.leaves)
	m.state.totals = m.state.totals.minus(d.source.totals()).plus(from.totals())
	to.totals = to.totals.plus(to.slots[slot].totals())
	to.usage.copy(slot, &m.state.usage)
}

// NewFromSplitSnapshot returns a state machine for the new shard at index 1 and term 1, so the new
// shard's log begins at index 2. The state machine has all rows, revisions and stored results of
// the split snapshot, and its elapsed time continues from the parent's. The running time does not
// depend on the number of rows. Any goroutine may call it, and any number of state machines can be
// made from one split snapshot.
func NewFromSplitSnapshot(p *SplitSnapshot) *StateMachine {
	m, v := New(), p.view
	m.state = &state{
		position:      v.position,
		totals:        v.totals,
		revisions:     v.revisions,
		identity:      v.identity,
		epoch:         v.epoch,
		ownership:     v.ownership,
		hiddenUpTo:    v.hiddenUpTo,
		inherited:     v.inherited,
		configuration: v.configuration,
		writers:       v.writers.fork(p.writerShares),
		usage:         p.usage.clone(), // nextExpiry stays 0, so the first entry checks for expired rows
	}
	for s := range p.Buckets.Slots {
		*m.touch(s) = v.slot(s).fork()
	}
	m.changes.before = v.changes
	m.publish()
	return m
}

// fork returns a copy of an immutable slot that a state machine can change.
func (s *slotContent) fork() slotContent {
	forked := *s
	forked.rows, forked.expiries, forked.idempotencyRows = s.rows.fork(), s.expiries.fork(), s.idempotencyRows.fork()
	forked.locks, forked.decisions = s.locks.fork(), s.decisions.fork()
	forked.removals.ranges = slices.Clone(s.removals.ranges)
	return forked
}

// digest returns the digest of the split snapshot. Besides the rows it covers the fields that
// identify the split, so that a split snapshot without rows also changes the shard's digest. It
// omits Members, because tools that replay a log compare digests and may not have Raft's
// configuration entries.
func (p *SplitSnapshot) digest() sum {
	b := []byte{hashSplitSnapshot}
	for _, n := range []uint64{uint64(p.NewShard), p.Index, p.Term, uint64(p.view.epoch), p.view.time} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return rowSum(append(b, p.Buckets...)).plus(p.view.total())
}
