package store

// executeOnce executes a write with an idempotency key, unless the write was executed before.
// Idempotency keys are scoped to a slot. The result is stored under the idempotency key, even if
// the write's condition was false. Nothing is stored if the shard does not own the written key, or
// has no space for another idempotency row.
func (m *StateMachine) executeOnce(c *Command, r Result) Result {
	key, check := idempotencyHash(c.IdempotencyKey), m.hasher.fingerprint(c)
	if c.Number > 0 {
		check = c.Number<<checkBits | check>>(64-checkBits)
	}
	first := m.state.slots[r.Slot].idempotencyRows.get(key)
	switch {
	case c.Number > MaxNumber:
		r.Code = IdempotencyMismatch
		return r
	case first == nil && c.After > 0:
		r.Code = IdempotencyGap
		return r
	case first == nil:
		if !m.makeSpace(r.Slot, c.Quota()) {
			r.Code = IdempotencyFull
			return r
		}
	case first.check() == check && (first.quota() == sequenced) == (c.Number > 0):
		return first.replay(r, m.state.inherited)
	default:
		if r.Code = c.checkNumber(first); r.Code != 0 {
			return r
		}
	}
	m.execute(c, &r)
	at := m.state.position
	if at.index += m.state.inherited; r.Code == Incremented {
		at.index, at.term = uint64(r.Number), 0
	}
	m.saveIdempotencyRow(r.Slot, first, appendIdempotencyRow(m.rowBuffer[:0], key, check, c.Quota(), &r, at, m.clock))
	return r
}

// replayOrRefuse returns refusal, unless the transaction was refused because of locked keys and has
// already been executed under its idempotency key. In that case it returns the stored result.
func (m *StateMachine) replayOrRefuse(c *Command, refusal Result) Result {
	if refusal.Code != Locked || c.IdempotencyKey == "" {
		return refusal
	}
	first := m.state.slots[refusal.Slot].idempotencyRows.get(idempotencyHash(c.IdempotencyKey))
	if first == nil || first.check() != m.hasher.fingerprint(c) {
		return refusal
	}
	return first.replay(refusal, m.state.inherited)
}

// checkNumber returns the reason why a write cannot be executed under an idempotency key that was
// used before, or 0 if it can. Only writes with sequence numbers may share an idempotency key, and
// each must have a higher number than the last. If the client sends them in order, one idempotency
// row is enough to execute each write at most once. Kafka's idempotent producer works in the same
// way (KIP-98). Command.After detects that an earlier write was lost.
func (c *Command) checkNumber(last idempotencyRow) Code {
	switch {
	case c.Number == 0 || last.quota() != sequenced || c.Number == last.number():
		return IdempotencyMismatch
	case c.Number < last.number():
		return IdempotencyPassed
	case c.After > last.number():
		return IdempotencyGap
	}
	return 0
}

// replay fills in r, the result of a repeated write, from the stored result of the first execution.
func (o idempotencyRow) replay(r Result, inherited uint64) Result {
	r.Code, r.Revision, r.Replayed = o.code(), o.revision(), true
	if r.Code == Incremented {
		r.Number = int64(o.index())
		return r
	}
	r.ReplayIndex, r.ReplayTerm = o.entry(inherited)
	return r
}

// saveIdempotencyRow stores the idempotency row o. before is the row that it replaces, or nil if
// the idempotency key is new.
func (m *StateMachine) saveIdempotencyRow(s Slot, before, o idempotencyRow) {
	st, slot := m.state, m.touch(s)
	if before != nil {
		st.subtractIdempotencyRow(s, before)
	}
	slot.idempotencyRows.set(o)
	st.addIdempotencyRow(s, o)
}
