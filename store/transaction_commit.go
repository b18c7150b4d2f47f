package store

// CommitDeadline returns the time of the machine from which on CommandCommit is refused, for a
// transaction that takes its first lock after this view. If others abort that transaction, they do
// so after this view, and the machine remembers it at least until the deadline.
func (v *View) CommitDeadline() uint64 { return v.time + tombstoneLifetime }

// commit executes CommandCommit. Unless it executes the transaction now, it takes no lock and
// stores no decision and no idempotency row. Then CommandPrepare may follow.
func (m *Machine) commit(c *Command, r Result) Result {
	t := c.Transaction
	if m.state.slots[r.Slot].decisions.get(t.ID[:]) != nil || m.state.time >= t.Deadline {
		r.Code = Aborted
		return r
	}
	if !m.mayLock(c, &r) {
		return r
	}
	expected := r
	if m.evaluate(c, &expected); !expected.Code.Applied() {
		return expected
	}
	if c.IdempotencyKey == "" {
		m.execute(c, &r)
	} else {
		r = m.executeOnce(c, r)
	}
	if r.Transaction != nil { // it was executed now
		m.decide(r.Slot, t.ID, r.Transaction.Decision, t.Keys)
	}
	return r
}
