package store

// transact executes CommandTransact or CommandCommit. The caller has checked that this shard owns
// all keys and that none is locked.
func (m *StateMachine) transact(c *Command, r *Result) {
	list, results := m.state.evaluate(c, r)
	for i := range list {
		m.operate(&list[i], &results[i])
	}
}

// operate executes an operation of a transaction, and completes its result.
func (m *StateMachine) operate(c *Command, o *OperationResult) {
	if c.Kind == CommandGet {
		return
	}
	o.Result = Result{Slot: o.Slot, Epoch: m.state.epoch}
	m.execute(c, &o.Result)
}

// prepare executes CommandPrepare: it locks the keys, and computes the results that the operations
// would have. Repeating the command is harmless.
func (m *StateMachine) prepare(c *Command) Result {
	t, r := c.Transaction, Result{Epoch: m.state.epoch}
	primary := SlotOf(c.Key)
	if len(t.Keys) > 0 {
		// this is the shard of the primary key
		if m.state.slots[primary].decisions.get(t.ID[:]) != nil {
			r.Code = Aborted
			return r
		}
		if first, isRepeated := m.state.replay(c, r); isRepeated {
			return first
		}
	}
	if !m.state.mayLock(c, &r) {
		return r
	}
	if r.Code, r.Transaction = inspect(m.state.find, t); r.Code != OK {
		return r
	}
	t.keys(func(key []byte) {
		slot := SlotOf(key)
		if m.state.slots[slot].isLocked(key) {
			return // already locked by this transaction; mayLock has ruled out other transactions
		}
		l := lockValue{id: t.ID, primary: c.Key, then: writeOf(t.Then, key), els: writeOf(t.Else, key)}
		if string(key) == string(c.Key) {
			l.keys = t.Keys
		}
		m.lock(slot, key, &l)
	})
	return r
}

// writeOf returns the operation that writes a key; nil if there is none.
func writeOf(list []Command, key []byte) *Command {
	for i := range list {
		if list[i].Kind != CommandGet && string(list[i].Key) == string(key) {
			return &list[i]
		}
	}
	return nil
}

// decideOnce executes CommandDecide. Only the first decision for a transaction counts, and it is
// accepted only while the transaction holds the lock on its primary key. If there is neither that
// lock nor a decision, decideOnce stores a tombstone, so that a delayed command cannot execute the
// transaction later.
func (m *StateMachine) decideOnce(c *Command, r Result) Result {
	t, s := c.Transaction, &m.state.slots[r.Slot]
	if decided := s.decisions.get(t.ID[:]); decided != nil {
		d, keys, _ := decodeDecision(decided.value())
		if r.Code = d.code(); len(keys) == 0 {
			r.Code = Forgotten
		}
		return r
	}
	l, locked := s.lockOf(c.Key)
	switch {
	case !locked || l.id != t.ID:
		m.decide(r.Slot, t.ID, Abort, nil)
		r.Code = Forgotten
		return r
	case t.Decision == Abort || t.Decision == Undecided:
		m.decide(r.Slot, t.ID, Abort, l.keys)
		r.Code = Aborted
		return r
	}
	r = m.executeOnce(c, r)
	// Abort this attempt if an earlier attempt was executed, or if its write id or idempotency key
	// was refused.
	if r.Replayed || !r.Code.Applied() {
		m.decide(r.Slot, t.ID, Abort, l.keys)
	}
	return r
}

func (d Decision) code() Code {
	switch d {
	case ExecuteThen:
		return ExecutedThen
	case ExecuteElse:
		return ExecutedElse
	}
	return Aborted
}

// finish executes CommandFinish. It skips keys that the transaction no longer has locked, so
// repeating the command is harmless.
func (m *StateMachine) finish(t *Transaction) Result {
	r := Result{Code: OK, Epoch: m.state.epoch, Transaction: &TransactionResult{Decision: t.Decision}}
	for _, key := range t.Keys {
		if !m.state.ownership.owns(key) {
			return m.state.notOwner(BucketOf(key))
		}
	}
	for _, key := range t.Keys {
		o := OperationResult{Result: Result{Code: OK, Slot: SlotOf(key)}}
		if l, locked := m.state.slots[o.Slot].lockOf(key); locked && l.id == t.ID {
			m.unlock(o.Slot, key)
			if write := l.write(t.Decision); write != nil {
				m.operate(write, &o)
			}
		}
		r.Transaction.Finished = append(r.Transaction.Finished, o)
	}
	return r
}

func (l *lockValue) write(d Decision) *Command {
	switch d {
	case ExecuteThen:
		return l.then
	case ExecuteElse:
		return l.els
	}
	return nil
}

// forgetDecision executes CommandForget.
func (m *StateMachine) forgetDecision(c *Command, r Result) Result {
	s := m.touch(r.Slot)
	m.state.removeFrom(&s.decisions, s, c.Transaction.ID[:])
	r.Code = OK
	return r
}

// CommitDeadline returns the state machine time from which CommandCommit is refused for a
// transaction that takes its first lock after this view. Another node can abort that transaction
// only after this view, so the tombstone of the abort is kept at least until the deadline. A
// delayed CommandCommit therefore either finds the tombstone or is past its deadline.
func (v *View) CommitDeadline() uint64 { return v.time + tombstoneLifetime }

// commit executes CommandCommit. If it does not execute the transaction, it stores nothing: no
// lock, no decision and no result. The coordinator can then fall back to CommandPrepare.
func (m *StateMachine) commit(c *Command, r Result) Result {
	t := c.Transaction
	if m.state.slots[r.Slot].decisions.get(t.ID[:]) != nil || m.state.time >= t.Deadline {
		r.Code = Aborted
		return r
	}
	if !m.state.mayLock(c, &r) {
		return r
	}
	if t.FirstDeadlineElsewhere > 0 && m.clock >= t.FirstDeadlineElsewhere { // rule T1 of package txn
		r.Code = Aborted
		return r
	}
	expected := r
	if m.state.evaluate(c, &expected); !expected.Code.Applied() {
		return expected
	}
	r = m.executeOnce(c, r)
	if r.Transaction != nil { // executed by this command, rather than replayed or refused
		m.decide(r.Slot, t.ID, r.Transaction.Decision, t.Keys)
	}
	return r
}
