package store

// This file finds out what a transaction would do. Nothing here changes the state.

// mayLock reports whether this shard owns all keys of a transaction, and no other one holds them.
// Otherwise r says why not.
func (st *state) mayLock(c *Command, r *Result) bool {
	may := true
	c.Transaction.keys(func(key []byte) {
		if !may {
			return
		}
		if !st.ownership.owns(key) {
			*r, may = st.notOwner(PlaceOf(key)), false
		} else if l, locked := st.slots[SlotOf(key)].lockOf(key); locked && !c.owns(l.id) {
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
func (st *state) expected(c *Command) OperationResult {
	o := OperationResult{Result: Result{Code: OK, Slot: SlotOf(c.Key)}}
	present := st.slots[o.Slot].rows.get(c.Key)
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

func (st *state) allExpected(list []Command) (results []OperationResult) {
	for i := range list {
		results = append(results, st.expected(&list[i]))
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

func (st *state) allHold(t *Transaction) bool {
	for i := range t.Compare {
		c := &t.Compare[i]
		if !c.holds(st.slots[SlotOf(c.Key)].rows.get(c.Key)) {
			return false
		}
	}
	return true
}

// evaluate compares, and finds out what the operations would give. It completes r, and returns the
// operations to execute with their results in r; none if r is a refusal.
func (st *state) evaluate(c *Command, r *Result) ([]Command, []OperationResult) {
	t := c.Transaction
	holdsElsewhere := c.Kind == CommandTransact || t.Decision == ExecuteThen
	done := &TransactionResult{Holds: holdsElsewhere && st.allHold(t), Decision: ExecuteElse}
	list, results := t.Else, &done.Else
	r.Code = ExecutedElse
	if done.Holds {
		list, results, done.Decision, r.Code = t.Then, &done.Then, ExecuteThen, ExecutedThen
	}
	r.Transaction = done
	*results = st.allExpected(list)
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
