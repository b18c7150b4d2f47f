package store

// position is a position in the log, together with the state machine's time at that position.
type position struct {
	index, term uint64
	time        uint64  // elapsed time, ms; see advance
	stopwatch   Reading // the latest reading that was added to time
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
	Index    uint64 // index of the log entry that set this configuration
	Voters   []string
	Learners []string // members that receive the log but do not vote
}

// state is everything that is determined by the log. Restore builds a new state and replaces the
// old one.
type state struct {
	position
	totals
	revisions
	identity  *Identity // nil before the first init; never changes afterwards
	epoch     Epoch
	ownership *Ownership
	// One entry removes only a limited number of expired rows. If more rows have passed their
	// deadline (expires_at), they stay in memory but are hidden from readers. hiddenUpTo is then
	// the wall-clock time of the last entry, and otherwise 0. See deadline.go.
	hiddenUpTo uint64
	// nextDeadline is a lower bound for the deadlines of all unlocked rows, including hidden rows.
	// A row that a transaction has locked does not expire.
	nextDeadline uint64
	// nextExpiry is a lower bound for the time at which the next time to live ends. See
	// StateMachine.expire.
	nextExpiry uint64
	replaced   uint64 // bytes of all rows replaced or deleted so far, see View.KeptBy; not in snapshots
	// inherited is an offset for the log indexes stored in idempotency rows and in the rows of
	// writers; it is 0 unless a split created this shard. Rows that came from the parent hold
	// indexes of the parent's log, none higher than inherited. New rows store their log index plus
	// inherited, so that the two kinds can be told apart.
	inherited      uint64
	configuration  Configuration
	splitSnapshots []*SplitSnapshot // ascending by NewShard; immutable
	table          *Table           // shard 0 only; immutable
	slots          [SlotCount]slotContent
	usage          idempotencyUsage
	writers        writerRows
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
