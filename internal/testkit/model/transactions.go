package model

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/store"
)

const maxReadBytes = 4 << 20 // of one transaction

// Lock is the claim of a prepared transaction to one key.
type Lock struct {
	store.Lock
	// Writes maps each decision to the write that it causes on the key, or to nil if it causes
	// none.
	Writes  map[store.Decision]*store.Command
	allKeys [][]byte // all keys of the transaction; set only in the lock of the primary key
}

// Unlock records that a lock was released, and with which decision.
type Unlock struct {
	Lock
	Decision store.Decision
}

// DecisionID identifies a decision by its transaction and the slot of the transaction's primary
// key.
type DecisionID struct {
	Slot store.Slot
	ID   store.TransactionID
}

// Decision is the stored decision of a transaction. A decision without Keys exists only to reject a
// prepare that arrives late.
type Decision struct {
	ID       store.TransactionID
	Decision store.Decision
	Keys     [][]byte
	Since    uint64 // value of Shard.Elapsed when the decision was stored
}

// UsedKeys returns the keys that a transaction compares, reads or writes. A key may occur more than
// once.
func UsedKeys(t *store.Transaction) (keys [][]byte) {
	for _, c := range t.Compare {
		keys = append(keys, c.Key)
	}
	for _, c := range slices.Concat(t.Then, t.Else) {
		keys = append(keys, c.Key)
	}
	return keys
}

// UnfinishedKeys returns the keys that are locked or named by a decision, in ascending order.
func (s *Shard) UnfinishedKeys() []string {
	keys := slices.Collect(maps.Keys(s.Locks))
	for _, d := range s.Decisions {
		for _, key := range d.Keys {
			keys = append(keys, string(key))
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (s *Shard) isLocked(key string) bool {
	_, locked := s.Locks[key]
	return locked
}

func (s *Shard) decisionID(c *store.Command) DecisionID {
	return DecisionID{slotOf(string(c.Key)), c.Transaction.ID}
}

// refusal returns the error for the first key of the transaction that belongs to another shard or
// is locked. A repeated prepare is not refused because of its own locks.
func (s *Shard) refusal(c *store.Command) (r store.Result, isRefused bool) {
	for _, key := range UsedKeys(c.Transaction) {
		if !s.Owned.Has(string(key)) {
			return s.notOwner(BucketOf(string(key))), true
		}
		if l, locked := s.Locks[string(key)]; locked && (c.Kind != store.CommandPrepare || l.ID != c.Transaction.ID) {
			return store.Result{Code: store.Locked}, true
		}
	}
	return r, false
}

func (s *Shard) allHold(comparisons []store.Comparison) bool {
	return !slices.ContainsFunc(comparisons, func(c store.Comparison) bool {
		if c.Kind == store.IsGreater || c.Kind == store.IsLess {
			n := s.number(c.Key)
			return n == nil || n.Int64() == c.Number || (n.Int64() > c.Number) != (c.Kind == store.IsGreater)
		}
		row, present := s.Rows[string(c.Key)]
		return present == (c.Kind == store.IsAbsent) ||
			(c.Kind == store.HasValue && !bytes.Equal(row.Value, c.Value)) ||
			(c.Kind == store.AtRevision && row.Revision != c.Revision)
	})
}

// predictAll returns the results that the operations would have, and how many bytes they would
// read.
func (s *Shard) predictAll(operations []store.Command) (results []store.OperationResult, readBytes int) {
	for _, c := range operations {
		o := store.OperationResult{Result: store.Result{Code: store.OK, Slot: slotOf(string(c.Key))}}
		if c.Kind != store.CommandGet {
			o.Code, o.Number = s.predict(&c)
		} else if row, present := s.Rows[string(c.Key)]; present {
			o.Row, readBytes = &row, readBytes+len(row.Value)
		}
		results = append(results, o)
	}
	return results, readBytes
}

// plan selects the operations that a transact or commit command executes. r refers to the same
// slice as results. If one operation cannot be executed, plan selects none.
func (s *Shard) plan(c *store.Command) (r store.Result, operations []store.Command, results []store.OperationResult) {
	t, readBytes := c.Transaction, 0
	if s.allHold(t.Compare) && (c.Kind == store.CommandTransact || t.Decision == store.ExecuteThen) {
		results, readBytes = s.predictAll(t.Then)
		operations = t.Then
		r.Transaction = &store.TransactionResult{Holds: true, Decision: store.ExecuteThen, Then: results}
	} else {
		results, readBytes = s.predictAll(t.Else)
		operations, r.Transaction = t.Else, &store.TransactionResult{Decision: store.ExecuteElse, Else: results}
	}
	failing := slices.IndexFunc(results, func(o store.OperationResult) bool {
		return o.Code == store.NotANumber || o.Code == store.OutOfRange
	})
	switch {
	case readBytes+int(t.ReadElsewhere) > maxReadBytes:
		r.Code, r.Transaction.Decision, operations = store.ReadsTooMuch, store.Abort, nil
	case failing >= 0:
		r.Code, r.Transaction.Decision, operations = results[failing].Code, store.Abort, nil
	default:
		r.Code = codeOf(r.Transaction.Decision)
	}
	return r, operations, results
}

func codeOf(d store.Decision) store.Code {
	return cmp.Or(map[store.Decision]store.Code{
		store.ExecuteThen: store.ExecutedThen,
		store.ExecuteElse: store.ExecutedElse,
	}[d], store.Aborted)
}

func (s *Shard) executePlan(c *store.Command) store.Result {
	r, operations, results := s.plan(c)
	for i := range operations {
		if operations[i].Kind != store.CommandGet {
			results[i].Result = s.writeOperation(&operations[i])
		}
	}
	return r
}

func (s *Shard) writeOperation(c *store.Command) store.Result {
	r := s.write(c)
	r.Slot, r.Epoch = slotOf(string(c.Key)), s.Epoch
	return r
}

// transact executes a transaction whose keys are all in this shard. A repeated request gets its
// first result even if the keys are now locked.
func (s *Shard) transact(c *store.Command) store.Result {
	_, isRepeated := s.firstResult(c)
	if r, isRefused := s.refusal(c); isRefused && (r.Code == store.NotOwner || !isRepeated) {
		return r
	}
	return s.once(c, s.executePlan)
}

// commit evaluates the comparisons, stores the decision and executes the operations at the primary
// shard. If it refuses the command, it changes nothing.
func (s *Shard) commit(c *store.Command) store.Result {
	if _, isDecided := s.Decisions[s.decisionID(c)]; isDecided || s.Elapsed >= c.Transaction.Deadline {
		return store.Result{Code: store.Aborted}
	}
	if r, isRefused := s.refusal(c); isRefused {
		return r
	}
	if end := c.Transaction.FirstDeadlineElsewhere; 0 < end && end <= s.wallClock {
		return store.Result{Code: store.Aborted}
	}
	if r, _, _ := s.plan(c); r.Transaction.Decision == store.Abort {
		return r
	}
	return s.once(c, func(c *store.Command) store.Result {
		r := s.executePlan(c)
		s.storeDecision(c, r.Transaction.Decision, c.Transaction.Keys)
		return r
	})
}

// prepare evaluates the comparisons and locks the keys. The primary shard locks nothing for a
// transaction that is already decided or was already executed.
func (s *Shard) prepare(c *store.Command) store.Result {
	t := c.Transaction
	isPrimary := len(t.Keys) > 0
	if _, isDecided := s.Decisions[s.decisionID(c)]; isPrimary && isDecided {
		return store.Result{Code: store.Aborted}
	}
	if first, isRepeated := s.firstResult(c); isPrimary && isRepeated {
		return first
	}
	if r, isRefused := s.refusal(c); isRefused {
		return r
	}
	ifThen, thenBytes := s.predictAll(t.Then)
	ifElse, elseBytes := s.predictAll(t.Else)
	if max(thenBytes, elseBytes) > maxReadBytes {
		return store.Result{Code: store.ReadsTooMuch}
	}
	found := &store.TransactionResult{Holds: s.allHold(t.Compare), Then: ifThen, Else: ifElse}
	for _, key := range UsedKeys(t) {
		if !s.isLocked(string(key)) {
			s.lock(key, c)
		}
		if end := s.Rows[string(key)].Deadline; end > 0 && (found.FirstDeadline == 0 || end < found.FirstDeadline) {
			found.FirstDeadline = end
		}
	}
	return store.Result{Code: store.OK, Transaction: found}
}

func (s *Shard) lock(key []byte, c *store.Command) {
	t := c.Transaction
	l := Lock{
		Lock:   store.Lock{Key: key, ID: t.ID, Primary: c.Key, Since: s.Elapsed},
		Writes: map[store.Decision]*store.Command{},
	}
	for decision, operations := range map[store.Decision][]store.Command{
		store.ExecuteThen: t.Then,
		store.ExecuteElse: t.Else,
	} {
		for i, o := range operations {
			if o.Kind != store.CommandGet && bytes.Equal(o.Key, key) {
				l.Writes[decision] = &operations[i]
			}
		}
	}
	if bytes.Equal(key, c.Key) {
		l.allKeys = t.Keys
	}
	s.Locks[string(key)] = l
}

// decide stores the decision of a transaction, unless one is already stored. The decision is to
// abort if the transaction does not hold the lock on its primary key, or if the idempotency key
// forbids the execution.
func (s *Shard) decide(c *store.Command) store.Result {
	first, isDecided := s.Decisions[s.decisionID(c)]
	primary, locked := s.Locks[string(c.Key)]
	switch {
	case isDecided && len(first.Keys) > 0:
		return store.Result{Code: codeOf(first.Decision)}
	case isDecided:
		return store.Result{Code: store.Forgotten}
	case !locked || primary.ID != c.Transaction.ID:
		s.storeDecision(c, store.Abort, nil)
		return store.Result{Code: store.Forgotten}
	}
	r, decision := store.Result{Code: store.Aborted}, store.Abort
	if wanted := c.Transaction.Decision; codeOf(wanted) != store.Aborted {
		r = s.once(c, func(*store.Command) store.Result {
			decision = wanted
			return store.Result{Code: codeOf(wanted)}
		})
	}
	s.storeDecision(c, decision, primary.allKeys)
	return r
}

// storeDecision stores a decision. It also removes the slot's decisions that have no keys and are
// at least 10 minutes old.
func (s *Shard) storeDecision(c *store.Command, decision store.Decision, keys [][]byte) {
	id := s.decisionID(c)
	maps.DeleteFunc(s.Decisions, func(other DecisionID, d Decision) bool {
		return other.Slot == id.Slot && len(d.Keys) == 0 && s.Elapsed-d.Since >= 10*minute
	})
	s.Decisions[id] = Decision{id.ID, decision, keys, s.Elapsed}
	s.effects.Decided = append(s.effects.Decided, s.Decisions[id])
}

// finish unlocks the keys that the transaction still holds, and executes the writes that the
// decision selects for them.
func (s *Shard) finish(t *store.Transaction) store.Result {
	for _, key := range t.Keys {
		if !s.Owned.Has(string(key)) {
			return s.notOwner(BucketOf(string(key)))
		}
	}
	done := &store.TransactionResult{Decision: t.Decision}
	for _, key := range t.Keys {
		r := store.Result{Code: store.OK, Slot: slotOf(string(key))}
		if l, locked := s.Locks[string(key)]; locked && l.ID == t.ID {
			delete(s.Locks, string(key))
			s.effects.Unlocked = append(s.effects.Unlocked, Unlock{l, t.Decision})
			if write := l.Writes[t.Decision]; write != nil {
				r = s.writeOperation(write)
			}
		}
		done.Finished = append(done.Finished, store.OperationResult{Result: r})
	}
	return store.Result{Code: store.OK, Transaction: done}
}

func (s *Shard) forget(c *store.Command) store.Result {
	delete(s.Decisions, s.decisionID(c))
	return store.Result{Code: store.OK}
}
