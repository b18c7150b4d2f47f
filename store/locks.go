package store

import (
	"encoding/binary"
	"strings"
)

// Each slot has a tree of the rows that transactions have locked, and one of decisions. Both use
// the form of rows:
//
//	lock      key: the locked one   value: id, primary key, operation of Then, operation of Else, all keys if this is the primary key
//	decision  key: the id           value: decision, all keys
//
// The field modified is the time of the state machine when it was made.

// tombstoneLifetime is how long a transaction stays aborted that had no lock of its primary key, in
// ms of elapsed time. A request to prepare it that was on its way for so long is refused by then,
// and one to commit it is past its deadline.
const tombstoneLifetime = 10 * 60 * 1000

// Lock says which transaction holds a key.
type Lock struct {
	Key     []byte
	ID      TransactionID
	Primary []byte
	Since   uint64 // time of the state machine
}

// DecidedTransaction is a transaction whose keys may not all be finished.
type DecidedTransaction struct {
	ID       TransactionID
	Primary  []byte
	Decision Decision
	Keys     [][]byte
	Since    uint64 // time of the state machine
}

// lockValue is what a lock stores. Then and Else are nil where the transaction does not write the
// key.
type lockValue struct {
	id        TransactionID
	primary   []byte
	then, els *Command
	keys      [][]byte
}

func (l *lockValue) encode() []byte {
	b := appendBytes(append([]byte(nil), l.id[:]...), l.primary)
	for _, c := range []*Command{l.then, l.els} {
		if c == nil {
			b = append(b, 0)
			continue
		}
		b = appendCommand(append(b, 1), c)
	}
	return appendKeys(b, l.keys)
}

func appendKeys(b []byte, keys [][]byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(keys)))
	for _, key := range keys {
		b = appendBytes(b, key)
	}
	return b
}

func decodeKeys(c *cursor) (keys [][]byte) {
	for range c.count(1) {
		keys = append(keys, c.bytes())
	}
	return keys
}

func decodeLock(b []byte) (lockValue, error) {
	c := cursor{b: b}
	var l lockValue
	copy(l.id[:], c.take(uint64(len(l.id))))
	l.primary = c.bytes()
	for _, into := range []**Command{&l.then, &l.els} {
		if c.flag() {
			operation := decodeOperation(&c)
			*into = &operation
		}
	}
	l.keys = decodeKeys(&c)
	if c.err == nil && len(c.b) > 0 {
		c.fail()
	}
	return l, c.err
}

func decodeDecision(b []byte) (Decision, [][]byte, error) {
	c := cursor{b: b}
	d, keys := Decision(c.byte()), decodeKeys(&c)
	if d == Undecided || d > Abort || len(c.b) > 0 {
		c.fail()
	}
	return d, keys, c.err
}

// lockOf returns the lock of a key. Locks in the state machine were encoded by it, or checked when
// a snapshot was read.
func (s *slotContent) lockOf(key []byte) (lockValue, bool) {
	if s.locks.Len() == 0 {
		return lockValue{}, false
	}
	r := s.locks.get(key)
	if r == nil {
		return lockValue{}, false
	}
	l, _ := decodeLock(r.value())
	return l, true
}

func (s *slotContent) isLocked(key []byte) bool { return s.locks.Len() > 0 && s.locks.get(key) != nil }

// addTo stores a lock or decision, and removeFrom removes one.
func (st *state) addTo(tree *rowTree, s *slotContent, r row) {
	*tree.locate(r.key()) = r
	s.digest = s.digest.plus(r.digest())
	s.dataBytes += rowBytes(r)
	st.dataBytes += rowBytes(r)
}

func (st *state) removeFrom(tree *rowTree, s *slotContent, key []byte) {
	if r := tree.delete(key); r != nil {
		s.digest = s.digest.minus(r.digest())
		s.dataBytes -= rowBytes(r)
		st.dataBytes -= rowBytes(r)
		st.replaced += rowBytes(r)
	}
}

// lock locks a key. Its row does not expire until unlock.
func (m *StateMachine) lock(slot Slot, key []byte, l *lockValue) {
	s := m.touch(slot)
	if present := s.rows.get(key); present != nil && present.isExpiring() {
		s.removeExpiry(present)
	}
	m.state.addTo(&s.locks, s, newRowOf(hashLock, key, l.encode(), 0, 0, m.state.time, 0))
	m.state.locks++
}

func (m *StateMachine) unlock(slot Slot, key []byte) {
	s := m.touch(slot)
	m.state.removeFrom(&s.locks, s, key)
	m.state.locks--
	if present := s.rows.get(key); present != nil && present.isExpiring() {
		m.state.addExpiry(s, present)
	}
}

// decide stores a decision, and removes old ones without keys.
func (m *StateMachine) decide(slot Slot, id TransactionID, d Decision, keys [][]byte) {
	s, st := m.touch(slot), m.state
	var old []row
	s.decisions.scan(func(r row) bool {
		if _, keys, _ := decodeDecision(r.value()); len(keys) == 0 && r.modified()+tombstoneLifetime <= st.time {
			old = append(old, r)
		}
		return true
	})
	for _, r := range old {
		st.removeFrom(&s.decisions, s, r.key())
	}
	st.addTo(&s.decisions, s, newRowOf(hashDecision, id[:], appendKeys([]byte{byte(d)}, keys), 0, 0, st.time, 0))
}

// HasLocks reports whether transactions hold keys of this shard.
func (v *View) HasLocks() bool { return v.locks > 0 }

// LockedBy returns the transaction that holds a key. Its row may be about to change, or have
// changed already as far as others know.
func (v *View) LockedBy(key []byte) (id TransactionID, locked bool) {
	if v.locks == 0 {
		return id, false
	}
	l, locked := v.slot(SlotOf(key)).lockOf(key)
	return l.id, locked
}

// Blocks reports whether a transaction holds a key that the command needs, so that it would give
// Locked.
func (v *View) Blocks(c *Command) (blocks bool) {
	if v.locks == 0 {
		return false
	}
	isLocked := func(key []byte) bool { return v.slot(SlotOf(key)).isLocked(key) }
	switch {
	case c.Kind == CommandDeletePrefix:
		for _, l := range v.Locks() {
			blocks = blocks || strings.HasPrefix(string(l.Key), c.Deletion.Prefix)
		}
	case c.Kind == CommandTransact || c.Kind == CommandPrepare || c.Kind == CommandCommit:
		c.Transaction.keys(func(key []byte) {
			id, locked := v.LockedBy(key)
			blocks = blocks || locked && !c.owns(id)
		})
	default:
		blocks = isLocked(c.Key)
	}
	return blocks
}

// SpansShards reports whether the command belongs to a transaction that may hold keys in other
// shards while the command waits for its own keys.
func (c *Command) SpansShards() bool { return c.Kind == CommandPrepare || c.Kind == CommandCommit }

// Locks returns all locks of this shard, by slot.
func (v *View) Locks() (found []Lock) {
	v.eachOf(func(s *slotContent) *rowTree { return &s.locks }, func(r row) {
		l, _ := decodeLock(r.value())
		found = append(found, Lock{Key: r.key(), ID: l.id, Primary: l.primary, Since: r.modified()})
	})
	return found
}

// Decided returns the transactions whose decisions this shard keeps because there may be keys to
// finish.
func (v *View) Decided() (found []DecidedTransaction) {
	v.eachOf(func(s *slotContent) *rowTree { return &s.decisions }, func(r row) {
		d, keys, _ := decodeDecision(r.value())
		if len(keys) > 0 {
			found = append(found, DecidedTransaction{ID: TransactionID(r.key()), Primary: keys[0], Decision: d, Keys: keys, Since: r.modified()})
		}
	})
	return found
}

func (v *View) eachOf(tree func(*slotContent) *rowTree, f func(row)) {
	for s := range SlotCount {
		if t := tree(v.slot(Slot(s))); t.Len() > 0 {
			t.scan(func(r row) bool { f(r); return true })
		}
	}
}
