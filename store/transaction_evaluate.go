package store

// This file finds out what a transaction would do. Nothing here changes the state.

// mayLock reports whether this shard owns all keys of a transaction and no other transaction has
// locked any of them. If not, it stores the reason in r.
func (st *state) mayLock(c *Command, r *Result) bool {
	may := true
	c.Transaction.keys(func(key []byte) {
		if !may {
			return
		}
		if !st.ownership.owns(key) {
			*r, may = st.notOwner(BucketOf(key)), false
		} else if l, locked := st.slots[SlotOf(key)].lockOf(key); locked && !c.owns(l.id) {
			r.Code, may = Locked, false
		}
	})
	return may
}

// owns reports whether a lock with the given transaction ID belongs to the command. That is
// possible only for CommandPrepare, because no other command takes locks.
func (c *Command) owns(lock TransactionID) bool {
	return c.Kind == CommandPrepare && lock == c.Transaction.ID
}

// rowFinder returns the row of a key in a state or a view, or nil if the key is absent.
type rowFinder func(key []byte) row

func (st *state) find(key []byte) row { return st.slots[SlotOf(key)].rows.get(key) }

// inspect compares, and finds out what both lists of operations would give. It returns OK, or
// ReadsTooMuch without a result.
func inspect(find rowFinder, t *Transaction) (Code, *TransactionResult) {
	found := &TransactionResult{
		Holds: allHold(find, t), Then: allExpected(find, t.Then), Else: allExpected(find, t.Else),
	}
	if max(ReadBytes(found.Then), ReadBytes(found.Else)) > MaxTransactionReads {
		return ReadsTooMuch, nil
	}
	t.keys(func(key []byte) {
		if current := find(key); current != nil {
			_, deadline := splitExpiry(current.expires())
			found.FirstDeadline = EarlierDeadline(found.FirstDeadline, deadline)
		}
	})
	return OK, found
}

// EarlierDeadline returns the earlier of two deadlines. 0 stands for no deadline.
func EarlierDeadline(a, b uint64) uint64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// Inspect returns what CommandPrepare would find in a view if no key were locked. The code is
// OK, NotOwner, Uninitialised or ReadsTooMuch.
func (t *Transaction) Inspect(v *View) Result {
	if v.identity == nil {
		return Result{Code: Uninitialised}
	}
	for _, key := range t.UsedKeys() {
		if !v.Owns(key) {
			return v.ownership.notOwner(BucketOf(key), v.epoch)
		}
	}
	r := Result{Epoch: v.epoch}
	r.Code, r.Transaction = inspect(func(key []byte) row {
		if found := v.slot(SlotOf(key)).rows.get(key); !v.hides(found) {
			return found
		}
		return nil
	}, t)
	return r
}

// UsedKeys returns the keys that are compared, read or written. A key may come more than once.
func (t *Transaction) UsedKeys() (keys [][]byte) {
	t.keys(func(key []byte) { keys = append(keys, key) })
	return keys
}

// expected returns the result that an operation would have now, without executing it.
func expected(find rowFinder, c *Command) OperationResult {
	o := OperationResult{Result: Result{Code: OK, Slot: SlotOf(c.Key)}}
	current := find(c.Key)
	switch {
	case c.Kind == CommandIncrement:
		o.Number, o.Code = c.sum(current)
	case c.Kind == CommandPut && current == nil:
		o.Code = Created
	case c.Kind == CommandGet && current == nil:
	case c.Kind == CommandGet:
		row := current.public()
		o.Row = &row
	case current == nil:
		o.Code = NotFound
	case c.Kind == CommandDelete:
		o.Code = Deleted
	default:
		o.Code = Replaced
	}
	return o
}

func allExpected(find rowFinder, list []Command) (results []OperationResult) {
	for i := range list {
		results = append(results, expected(find, &list[i]))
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

func allHold(find rowFinder, t *Transaction) bool {
	for i := range t.Compare {
		c := &t.Compare[i]
		if !c.holds(find(c.Key)) {
			return false
		}
	}
	return true
}

// evaluate evaluates the comparisons, computes the results that the chosen operations would have,
// and fills in r. It returns the operations to execute and the slice in r that holds their results.
// Both are nil if the transaction is refused.
func (st *state) evaluate(c *Command, r *Result) ([]Command, []OperationResult) {
	t := c.Transaction
	holdsElsewhere := c.Kind == CommandTransact || t.Decision == ExecuteThen
	done := &TransactionResult{Holds: holdsElsewhere && allHold(st.find, t), Decision: ExecuteElse}
	list, results := t.Else, &done.Else
	r.Code = ExecutedElse
	if done.Holds {
		list, results, done.Decision, r.Code = t.Then, &done.Then, ExecuteThen, ExecutedThen
	}
	r.Transaction = done
	*results = allExpected(st.find, list)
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
