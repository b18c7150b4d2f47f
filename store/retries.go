package store

// A client can safely retry a write that has a write id or an idempotency key, because the shard
// stores the result of the first execution and returns it to each repetition. This file has what
// the two have in common. writers.go and idempotency.go have the rest.

// These constants say how long results are kept, in ms of elapsed time. A result is never removed
// earlier, and at most one period later if the shard gets entries. The values are part of the
// format, because all replicas must remove the same rows.
const (
	writerLifetime      = 2 * 60 * 1000  // wire.WriteIDLifetime
	idempotencyLifetime = 10 * 60 * 1000 // wire.IdempotencyKeyLifetime
	period              = 10 * 1000      // the resolution of the age of a row
)

func periodOf(time uint64) uint32 { return uint32(min(time/period, 1<<32-1)) }

// firstLivePeriod returns the earliest period that may contain rows younger than lifetime, in ms.
// All rows of earlier periods are at least that old.
func (st *state) firstLivePeriod(lifetime uint32) uint32 {
	now := periodOf(st.time)
	return now - min(now, lifetime/period)
}

// IsRepeatable reports whether the command has a write id or an idempotency key.
func (c *Command) IsRepeatable() bool { return c.hasWriteID() || c.IdempotencyKey != "" }

func (c *Command) hasWriteID() bool { return c.WriteID.Number > 0 }

// executeOnce executes a write, unless it was executed before under its write id or idempotency
// key. It stores the result even if the write's condition was false. Otherwise a delayed copy of
// the request could be executed after its sender was told that it was refused.
func (m *StateMachine) executeOnce(c *Command, r Result) Result {
	switch {
	case c.hasWriteID():
		return m.executeWithWriteID(c, r)
	case c.IdempotencyKey != "":
		return m.executeWithIdempotencyKey(c, r)
	}
	m.execute(c, &r)
	return r
}

// replay returns the stored result of c, and reports whether c was executed before. r has the
// fields of the result that do not depend on the execution.
func (st *state) replay(c *Command, r Result) (Result, bool) {
	var isAnswered bool
	switch {
	case c.hasWriteID():
		r, isAnswered = st.writers.get(c.WriteID.Writer).answer(c, r, st.inherited)
	case c.IdempotencyKey != "":
		r, isAnswered = st.slots[SlotOf(c.Key)].idempotencyRowOf(c).answer(c, r, st.inherited)
	}
	return r, isAnswered && r.Replayed
}

// expireResults removes the rows that have outlived their lifetime. Step calls it once in each
// period, because it has to read all rows of writers.
func (m *StateMachine) expireResults() {
	m.state.writers.expire(m.state.firstLivePeriod(writerLifetime))
	end := m.state.firstLivePeriod(idempotencyLifetime)
	for s := range SlotCount {
		m.expireIdempotencyRows(Slot(s), end)
	}
}

// Remembers reports whether there is a row for the writer or the idempotency key of a write. Such a
// write needs no memory for a new row.
func (v *View) Remembers(c *Command) bool {
	if c.hasWriteID() {
		return v.writers.get(c.WriteID.Writer) != nil
	}
	return c.IdempotencyKey != "" && v.slot(SlotOf(c.Key)).idempotencyRowOf(c) != nil
}

// IsRepetition reports whether a write would be skipped because its write id or idempotency key was
// used before, or because a later write of its writer was executed.
func (v *View) IsRepetition(c *Command) bool {
	if c.hasWriteID() {
		return c.WriteID.Number <= v.writers.get(c.WriteID.Writer).number()
	}
	return v.Remembers(c)
}
