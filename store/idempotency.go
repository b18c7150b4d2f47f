package store

import "math"

// executeWithIdempotencyKey is executeOnce for a write with an idempotency key. Idempotency keys
// are scoped to a slot.
func (m *StateMachine) executeWithIdempotencyKey(c *Command, r Result) Result {
	st := m.state
	if answer, isAnswered := st.slots[r.Slot].idempotencyRowOf(c).answer(c, r, st.inherited); isAnswered {
		return answer
	}
	if !st.usage.all.fits(c.Account, IdempotencyRowBytes, st.identity.IdempotencyBytes) {
		r.Code = IdempotencyFull
		return r
	}
	m.execute(c, &r)
	o := m.appendIdempotencyRow(m.rowBuffer[:0], idempotencyHash(c.IdempotencyKey), c.Account, c, &r)
	m.touch(r.Slot).idempotencyRows.set(o)
	st.addIdempotencyRow(r.Slot, o)
	return r
}

// idempotencyRowOf returns the row of the command's idempotency key, or nil if there is none.
func (s *slotContent) idempotencyRowOf(c *Command) idempotencyRow {
	return s.idempotencyRows.get(idempotencyHash(c.IdempotencyKey))
}

// answer returns the result of a write whose idempotency key has the row o. It reports false if o
// is nil, because the write must then be executed.
func (o idempotencyRow) answer(c *Command, r Result, inherited uint64) (Result, bool) {
	switch {
	case o == nil:
		return r, false
	case o.check() == fingerprint(c):
		return o.replay(r, inherited), true
	}
	r.Code = IdempotencyMismatch
	return r, true
}

// addIdempotencyRow updates the digest and the counts for a row that was stored in slot s (S3).
func (st *state) addIdempotencyRow(s Slot, o idempotencyRow) {
	st.slots[s].digest = st.slots[s].digest.plus(idempotencyRowSum(s, o))
	st.idempotencyRows++
	st.usage.add(s, o)
}

// expireIdempotencyRows removes the rows of a slot that were written in periods before end. Unless
// there are none, it has to read every idempotency row of the slot, at about 50 ns each.
func (m *StateMachine) expireIdempotencyRows(s Slot, end uint32) {
	usage := &m.state.usage
	in := &usage.slots[s]
	if in.total == 0 || in.oldest >= end {
		return
	}
	slot := m.touch(s)
	in.oldest = math.MaxUint32
	slot.idempotencyRows.remove(func(o idempotencyRow) bool {
		if o.period() >= end {
			in.oldest = min(in.oldest, o.period())
			return false
		}
		slot.digest = slot.digest.minus(idempotencyRowSum(s, o))
		m.state.idempotencyRows--
		in.subtract(o.account(), IdempotencyRowBytes)
		usage.all.subtract(o.account(), IdempotencyRowBytes)
		return true
	})
}

// idempotencyUsage counts the bytes of the idempotency rows. It also counts them for each slot, so
// that a split does not have to read the rows.
type idempotencyUsage struct {
	all   shares
	slots [SlotCount]slotUsage
}

type slotUsage struct {
	shares
	oldest uint32 // the period of the slot's oldest row, if it has rows
}

func (u *idempotencyUsage) add(s Slot, o idempotencyRow) {
	in := &u.slots[s]
	if in.total == 0 || o.period() < in.oldest {
		in.oldest = o.period()
	}
	in.add(o.account(), IdempotencyRowBytes)
	u.all.add(o.account(), IdempotencyRowBytes)
}

// copy copies the counts of slot s from another shard.
func (u *idempotencyUsage) copy(s Slot, from *idempotencyUsage) {
	u.slots[s] = slotUsage{from.slots[s].clone(), from.slots[s].oldest}
	for _, share := range u.slots[s].accounts {
		u.all.add(share.account, share.bytes)
	}
}

// clear drops the counts of a slot.
func (u *idempotencyUsage) clear(s Slot) {
	for _, share := range u.slots[s].accounts {
		u.all.subtract(share.account, share.bytes)
	}
	u.slots[s] = slotUsage{}
}

func (u *idempotencyUsage) clone() (c idempotencyUsage) {
	for s := range SlotCount {
		c.copy(Slot(s), u)
	}
	return c
}
