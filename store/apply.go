package store

func (m *StateMachine) apply(c *Command) Result {
	m.removeDueKeys(c) // D2: the command must not see rows that are past their deadline
	r := m.dispatch(c)
	m.removeDueKeys(c) // D1: the command may have stored or unlocked a row that is past its deadline
	return r
}

func (m *StateMachine) dispatch(c *Command) Result {
	switch {
	case c.Kind == CommandInit:
		return Result{Code: m.init(c.Identity), Epoch: m.state.epoch}
	case m.state.identity == nil:
		return Result{Code: Uninitialised}
	case c.Kind.isRoutedByKey():
		return m.write(c)
	case c.Kind == CommandDeletePrefix:
		return m.deletePrefix(c.Deletion)
	case c.Kind == CommandPrepare:
		return m.prepare(c)
	case c.Kind == CommandFinish:
		return m.finish(c.Transaction)
	case c.Kind == CommandPrepareRestore:
		return m.prepareRestore(c.BaseRevision)
	case c.Kind.changesTable():
		return m.state.changeTable(c)
	case c.Kind == CommandSplit:
		code := m.split(c.Split) // must run before the epoch is read, because a split changes the epoch
		return Result{Code: code, Epoch: m.state.epoch}
	case c.Kind == CommandReleaseSplit:
		return Result{Code: m.state.releaseSplit(c.Split.NewShard), Epoch: m.state.epoch}
	}
	return Result{Code: OK, Epoch: m.state.epoch} // a term start or a tick only advances the time, which Step has done
}

func (st *state) changeTable(c *Command) Result {
	r := Result{Code: NotOwner}
	if st.table != nil {
		st.table = st.table.apply(c, st.identity.ShardCount, &r)
		st.epoch = max(st.epoch, st.table.Epoch)
	}
	if r.Epoch == 0 { // CommandPlanSplit has already set the epoch of the planned split
		r.Epoch = st.epoch
	}
	return r
}

// init sets the identity of the state machine and the buckets that it initially owns. Only the
// first init has an effect.
func (m *StateMachine) init(id *Identity) Code {
	if current := m.state.identity; current != nil {
		if *id == *current {
			return OK
		}
		return IdentityMismatch
	}
	if id.Check() != nil {
		return IdentityMismatch
	}
	m.state.identity, m.state.epoch = id, 1
	m.state.ownership = newOwnership(id.SlotFunction.firstBucketsOf(int(id.Shard), int(id.ShardCount)), 1, nil)
	if id.Shard == 0 {
		m.state.table = initialTable(id)
	}
	return OK
}

func (st *state) notOwner(p Bucket) Result { return st.ownership.notOwner(p, st.epoch) }

// write executes a command for one key. Ownership of the key is checked here, when the entry is
// applied, so every write is ordered before or after a split in the log. That is why two shards
// never both accept writes for the same key.
func (m *StateMachine) write(c *Command) Result {
	if !m.state.ownership.owns(c.Key) {
		return m.state.notOwner(BucketOf(c.Key))
	}
	r := Result{Slot: SlotOf(c.Key), Epoch: m.state.epoch}
	switch {
	case c.Kind == CommandCommit:
		return m.commit(c, r)
	case c.Kind == CommandDecide:
		return m.decideOnce(c, r)
	case c.Kind == CommandForget:
		return m.forgetDecision(c, r)
	case c.Kind == CommandTransact && !m.state.mayLock(c, &r):
		if first, isRepeated := m.state.replay(c, r); isRepeated && r.Code == Locked {
			return first
		}
		return r
	case c.Kind != CommandTransact && m.state.slots[r.Slot].isLocked(c.Key):
		r.Code = Locked
		return r
	case c.Kind == CommandRestore:
		m.restore(c, &r)
		return r
	}
	return m.executeOnce(c, r)
}

// execute executes a client's write if its condition holds, and fills in the result r.
func (m *StateMachine) execute(c *Command, r *Result) {
	s := &m.state.slots[r.Slot]
	if c.Kind == CommandPut && c.Condition == Always {
		// fast path for the most frequent command: the old row need not be looked up
		m.store(c, r, c.Value, m.state.expiryFor(c))
		return
	}
	switch c.Kind {
	case CommandTransact, CommandCommit:
		m.transact(c, r)
		return
	case CommandDecide:
		l, _ := s.lockOf(c.Key)
		m.decide(r.Slot, c.Transaction.ID, c.Transaction.Decision, l.keys)
		r.Code = c.Transaction.Decision.code()
		return
	}
	old := s.rows.get(c.Key)
	switch {
	case !c.holds(old):
		r.Code = PreconditionFailed
		if old != nil {
			r.Revision = old.revision()
		}
	case c.Kind == CommandPut:
		m.store(c, r, c.Value, m.state.expiryFor(c))
	case c.Kind == CommandIncrement:
		m.increment(c, r, old)
	case old == nil:
		r.Code = NotFound
	case c.Kind == CommandSetExpiry:
		m.store(c, r, old.value(), m.state.expiryFor(c))
	default:
		m.remove(r.Slot, c.Key, Removed)
		r.Code, r.Revision = Deleted, m.state.revision
	}
}

// store stores value under the command's key, and fills in the result r.
func (m *StateMachine) store(c *Command, r *Result, value []byte, expires uint64) {
	r.Code = m.put(r.Slot, c.Key, value, expires)
	r.Revision = m.state.revision
	r.Expires, r.Deadline = splitExpiry(expires)
}

// put creates or replaces a row, giving it the next revision and the time of the current entry.
// expires is an encoded expiry as returned by expiryFor.
func (m *StateMachine) put(slot Slot, key, value []byte, expires uint64) Code {
	s, revision := m.touch(slot), m.state.countWrite()
	location := s.rows.locate(key)
	old, created, code := *location, revision, Created
	if old != nil {
		created, code = old.created(), Replaced
	}
	now := newRow(key, value, revision, created, m.clock, expires)
	*location = now
	if old != nil {
		m.state.subtract(s, old)
	}
	m.state.add(s, now)
	m.recordChange(Change{Kind: Stored, Slot: slot, row: now, before: old})
	return code
}

// remove removes the row of key, which must exist.
func (m *StateMachine) remove(slot Slot, key []byte, why ChangeKind) {
	s := m.touch(slot)
	if why == Expired {
		m.state.countChange()
	} else {
		m.state.countWrite()
	}
	old := s.rows.delete(key)
	m.state.subtract(s, old)
	s.removals.add(key, m.state.revision)
	m.recordChange(Change{Kind: why, Slot: slot, row: old, before: old})
}

// holds reports whether the command's condition holds for the key's current row, which is nil if
// the key is absent.
func (c *Command) holds(current row) bool {
	switch c.Condition {
	case IfAbsent:
		return current == nil
	case IfPresent:
		return current != nil
	case IfRevision:
		return current != nil && current.revision() == c.Revision
	}
	return true
}
