package store

// position is a position in the log, with the time there.
type position struct {
	index, term uint64
	time        uint64  // elapsed time, ms; see advance
	stopwatch   Reading // the last one that was counted
}

// totals are sums over the slots.
type totals struct {
	keys            uint64
	dataBytes       uint64
	idempotencyRows uint64
	locks           uint64
}

func (t totals) plus(o totals) totals {
	return totals{t.keys + o.keys, t.dataBytes + o.dataBytes, t.idempotencyRows + o.idempotencyRows, t.locks + o.locks}
}

func (t totals) minus(o totals) totals {
	return totals{t.keys - o.keys, t.dataBytes - o.dataBytes, t.idempotencyRows - o.idempotencyRows, t.locks - o.locks}
}

// Configuration has the members of a shard's Raft group. It is read only.
type Configuration struct {
	Index    uint64 // of the log entry that made it so
	Voters   []string
	Learners []string // they get the log, but do not vote
}

// state is everything that follows from the log. Restore builds a new one and replaces the old.
type state struct {
	position
	totals
	revisions
	identity  *Identity // nil before the first init; never changes afterwards
	epoch     Epoch
	ownership *Ownership
	// hiddenUpTo is the time of the last entry if that has hidden rows, else 0; see deadline.go
	hiddenUpTo uint64
	// nextDeadline is not later than the first deadline of an unlocked row, hidden or not
	nextDeadline uint64
	// nextExpiry is not later than the first expiry of a row; see StateMachine.expire
	nextExpiry uint64
	replaced   uint64 // bytes of all rows replaced or deleted so far, see View.KeptBy; not in snapshots
	// inherited is the highest index in idempotency rows that came with a split, 0 if none did.
	// They refer to the log of the parent. New rows count on from there, so that one can tell them
	// apart.
	inherited      uint64
	configuration  Configuration
	splitSnapshots []*SplitSnapshot // ascending by NewShard; immutable
	table          *Table           // shard 0 only; immutable
	slots          [SlotCount]slotContent
	usage          idempotencyUsage
}

// add and subtract update the digest of a slot and the totals for one row (S3).
func (st *state) add(s *slotContent, r row) {
	s.digest = s.digest.plus(r.digest())
	s.dataBytes += rowBytes(r)
	st.dataBytes += rowBytes(r)
	st.keys++
	if r.isExpiring() {
		st.addExpiry(s, r)
	}
}

func (st *state) subtract(s *slotContent, r row) {
	s.digest = s.digest.minus(r.digest())
	s.dataBytes -= rowBytes(r)
	st.dataBytes -= rowBytes(r)
	st.replaced += rowBytes(r)
	st.keys--
	if r.isExpiring() {
		s.removeExpiry(r)
	}
}

// addIdempotencyRow and subtractIdempotencyRow do the same for an idempotency row.
func (st *state) addIdempotencyRow(s Slot, o idempotencyRow) {
	st.slots[s].digest = st.slots[s].digest.plus(idempotencyRowSum(s, o))
	st.idempotencyRows++
	st.usage.add(s, o)
}

func (st *state) subtractIdempotencyRow(s Slot, o idempotencyRow) {
	st.slots[s].digest = st.slots[s].digest.minus(idempotencyRowSum(s, o))
	st.idempotencyRows--
	st.usage.take(s, o)
}
