package store

// mayLock reports whether this shard owns all keys of a transaction, and no other one holds them.
// Otherwise r says why not.
func (m *Machine) mayLock(c *Command, r *Result) bool {
	may := true
	c.Transaction.keys(func(key []byte) {
		slot := m.state.identity.SlotFunction.Slot(key)
		s := &m.state.slots[slot]
		if !may {
			return
		}
		if !s.ownership.Owned {
			r.Code, r.Slot, r.Shard = NotOwner, slot, s.ownership.MovedTo
			may = false
		} else if l, locked := s.lockOf(key); locked && !c.owns(l.id) {
			r.Code, may = Locked, false
		}
	})
	return may
}

// owns reports whether a lock is that of the command. Only CommandPrepare takes locks.
func (c *Command) owns(lock TransactionID) bool {
	return c.Kind == CommandPrepare && lock == c.Transaction.ID
}

// expected returns what an operation would give now, without executing it.
func (m *Machine) expected(c *Command) OperationResult {
	o := OperationResult{Result: Result{Code: OK, Slot: m.state.identity.SlotFunction.Slot(c.Key)}}
	present := m.state.slots[o.Slot].rows.get(c.Key)
	switch {
	case c.Kind == CommandIncrement:
		o.Number, o.Code = c.sum(present)
	case c.Kind == CommandPut && present == nil:
		o.Code = Created
	case c.Kind == CommandGet && present == nil:
	case c.Kind == CommandGet:
		row := present.public()
		o.Row = &row
	case present == nil:
		o.Code = NotFound
	case c.Kind == CommandDelete:
		o.Code = Deleted
	default:
		o.Code = Replaced
	}
	return o
}

func (m *Machine) allExpected(list []Command) (results []OperationResult) {
	for i := range list {
		results = append(results, m.expected(&list[i]))
	}
	return results
}

// ReadBytes is the length of all values in results.
func ReadBytes(results []OperationResult) (n int) {
	for i := range results {
		if results[i].Row != nil {
			n += len(results[i].Row.Value)
		}
	}
	return n
}

func (m *Machine) allHold(t *Transaction) bool {
	for i := range t.Compare {
		c := &t.Compare[i]
		if !c.holds(m.state.slots[m.state.identity.SlotFunction.Slot(c.Key)].rows.get(c.Key)) {
			return false
		}
	}
	return true
}

// transact executes CommandTransact or CommandCommit, whose keys are this shard's and not locked.
func (m *Machine) transact(c *Command, r *Result) {
	list, results := m.evaluate(c, r)
	for i := range list {
		m.operate(&list[i], &results[i])
	}
}

// evaluate compares, and finds out what the operations would give. It completes r, and returns the
// operations to execute with their results in r; none if r is a refusal.
func (m *Machine) evaluate(c *Command, r *Result) ([]Command, []OperationResult) {
	t := c.Transaction
	holdsElsewhere := c.Kind == CommandTransact || t.Decision == ExecuteThen
	done := &TransactionResult{Holds: holdsElsewhere && m.allHold(t), Decision: ExecuteElse}
	list, results := t.Else, &done.Else
	r.Code = ExecutedElse
	if done.Holds {
		list, results, done.Decision, r.Code = t.Then, &done.Then, ExecuteThen, ExecutedThen
	}
	r.Transaction = done
	*results = m.allExpected(list)
	if uint64(ReadBytes(*results))+uint64(t.ReadElsewhere) > MaxTransactionReads {
		r.Code, done.Decision = ReadsTooMuch, Abort
		return nil, nil
	}
	for _, o := range *results {
		if o.Code == NotANumber || o.Code == OutOfRange {
			r.Code, done.Decision = o.Code, Abort
			return nil, nil
		}
	}
	return list, *results
}

// operate executes an operation of a transaction, and completes its result.
func (m *Machine) operate(c *Command, o *OperationResult) {
	if c.Kind == CommandGet {
		return
	}
	o.Result = Result{Slot: o.Slot, Epoch: m.state.epoch}
	m.execute(c, &o.Result)
}

// prepare executes CommandPrepare: it locks the keys, and finds out what the operations would give.
// It can be repeated.
func (m *Machine) prepare(c *Command) Result {
	t, r := c.Transaction, Result{Epoch: m.state.epoch}
	home := m.state.identity.SlotFunction.Slot(c.Key)
	if len(t.Keys) > 0 {
		// this is the shard of the home key
		if m.state.slots[home].decisions.get(t.ID[:]) != nil {
			r.Code = Aborted
			return r
		}
		if first := m.state.slots[home].idempotencyRows.get(idempotencyHash(c.IdempotencyKey)); c.IdempotencyKey != "" && first != nil && first.check() == m.hasher.fingerprint(c) {
			return first.replay(r, m.state.inherited)
		}
	}
	if !m.mayLock(c, &r) {
		return r
	}
	r.Code = OK
	found := &TransactionResult{Holds: m.allHold(t), Then: m.allExpected(t.Then), Else: m.allExpected(t.Else)}
	if max(ReadBytes(found.Then), ReadBytes(found.Else)) > MaxTransactionReads {
		r.Code = ReadsTooMuch
		return r
	}
	r.Transaction = found
	t.keys(func(key []byte) {
		slot := m.state.identity.SlotFunction.Slot(key)
		if m.state.slots[slot].isLocked(key) {
			return // by this transaction
		}
		l := lockValue{id: t.ID, home: c.Key, then: writeOf(t.Then, key), els: writeOf(t.Else, key)}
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
// while its home key is locked. Without that lock nothing more of it can be executed.
func (m *Machine) decideOnce(c *Command, r Result) Result {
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
func (m *Machine) finish(t *Transaction) Result {
	r := Result{Code: OK, Epoch: m.state.epoch, Transaction: &TransactionResult{Decision: t.Decision}}
	for _, key := range t.Keys {
		slot := m.state.identity.SlotFunction.Slot(key)
		if o := m.state.slots[slot].ownership; !o.Owned {
			return Result{Code: NotOwner, Slot: slot, Shard: o.MovedTo, Epoch: m.state.epoch}
		}
	}
	for _, key := range t.Keys {
		o := OperationResult{Result: Result{Code: OK, Slot: m.state.identity.SlotFunction.Slot(key)}}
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
func (m *Machine) forgetDecision(c *Command, r Result) Result {
	s := m.touch(r.Slot)
	m.state.removeFrom(&s.decisions, s, c.Transaction.ID[:])
	r.Code = OK
	return r
}
