package store

// transact executes CommandTransact or CommandCommit, whose keys are this shard's and not locked.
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

// prepare executes CommandPrepare: it locks the keys, and finds out what the operations would give.
// It can be repeated.
func (m *StateMachine) prepare(c *Command) Result {
	t, r := c.Transaction, Result{Epoch: m.state.epoch}
	primary := SlotOf(c.Key)
	if len(t.Keys) > 0 {
		// this is the shard of the primary key
		if m.state.slots[primary].decisions.get(t.ID[:]) != nil {
			r.Code = Aborted
			return r
		}
		if first := m.state.slots[primary].idempotencyRows.get(idempotencyHash(c.IdempotencyKey)); c.IdempotencyKey != "" && first != nil && first.check() == m.hasher.fingerprint(c) {
			return first.replay(r, m.state.inherited)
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
			return // by this transaction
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

// decideOnce executes CommandDecide. Only the first decision of a transaction counts, and only
// while its primary key is locked. Without that lock nothing more of it can be executed.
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
	case c.IdempotencyKey == "":
		m.execute(c, &r)
		return r
	}
	r = m.executeOnce(c, r)
	if r.Replayed || !r.Code.Applied() { // it was executed before, or may not be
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

// finish executes CommandFinish. Keys that were finished before are left out.
func (m *StateMachine) finish(t *Transaction) Result {
	r := Result{Code: OK, Epoch: m.state.epoch, Transaction: &TransactionResult{Decision: t.Decision}}
	for _, key := range t.Keys {
		if !m.state.ownership.owns(key) {
			return m.state.notOwner(PlaceOf(key))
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

// CommitDeadline returns the time of the state machine from which on CommandCommit is refused, for
// a transaction that takes its first lock after this view. If others abort that transaction, they
// do so after this view, and the state machine remembers it at least until the deadline.
func (v *View) CommitDeadline() uint64 { return v.time + tombstoneLifetime }

// commit executes CommandCommit. Unless it executes the transaction now, it takes no lock and
// stores no decision and no idempotency row. Then CommandPrepare may follow.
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
