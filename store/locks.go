package store

import (
	"encoding/binary"
	"strings"
)

// Each slot has one tree for the locks of transactions and one for their decisions. Both are
// encoded as rows:
//   - A lock's key is the locked key. Its value holds the transaction ID, the primary key, and the
//     writes to the locked key in Then and in Else. The lock on the primary key also lists all keys
//     of the transaction.
//   - A decision's key is the transaction ID. Its value holds the decision and all keys of the
//     transaction.
//
// In both, the field modified is the state machine's time when the row was created.

// tombstoneLifetime is how long a tombstone is kept, in ms of elapsed time. A tombstone is an Abort
// decision without keys, stored when a transaction is aborted while its primary key is not locked.
// It makes a delayed CommandPrepare or CommandCommit of that transaction fail. After this time the
// tombstone is no longer needed: the prepare request has long timed out, and the commit is past its
// deadline (see View.CommitDeadline).
const tombstoneLifetime = 10 * 60 * 1000

// Lock says which transaction holds a key.
type Lock struct {
	Key     []byte
	ID      TransactionID
	Primary []byte
	Since   uint64 // the state machine's time when the key was locked
}

// DecidedTransaction is a transaction that has a decision, but may still hold locks in some shards.
type DecidedTransaction struct {
	ID       TransactionID
	Primary  []byte
	Decision Decision
	Keys     [][]byte
	Since    uint64 // the state machine's time when the decision was stored
}

// lockValue is the content of a lock. then and els are the transaction's writes to the locked key
// in its Then and Else lists; each is nil if that list does not write the key.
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

// lockOf returns the lock on key. Decoding cannot fail, because every lock was either encoded by
// this state machine or verified when a snapshot was read.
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
	if current := s.rows.get(key); current != nil && current.isExpiring() {
		s.removeExpiry(current)
	}
	m.state.addTo(&s.locks, s, newRowOf(hashLock, key, l.encode(), 0, 0, m.state.time, 0))
	m.state.locks++
}

func (m *StateMachine) unlock(slot Slot, key []byte) {
	s := m.touch(slot)
	m.state.removeFrom(&s.locks, s, key)
	m.state.locks--
	if current := s.rows.get(key); current != nil && current.isExpiring() {
		m.state.addExpiry(s, current)
	}
}

// decide stores a decision. It also removes the slot's tombstones that are older than
// tombstoneLifetime.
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

// LockedBy returns the transaction that has locked key. The row of a locked key may be out of date:
// the transaction may already be committed, and visible in other shards.
func (v *View) LockedBy(key []byte) (id TransactionID, locked bool) {
	if v.locks == 0 {
		return id, false
	}
	l, locked := v.slot(SlotOf(key)).lockOf(key)
	return l.id, locked
}

// Blocks reports whether a transaction has locked a key that c needs, so that applying c would
// return Locked.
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
			blocks = blocks || (locked && !c.owns(id))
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

// Decided returns the transactions whose decisions this shard still keeps because some of their
// keys may still be locked.
func (v *View) Decided() (found []DecidedTransaction) {
	v.eachOf(func(s *slotContent) *rowTree { return &s.decisions }, func(r row) {
		d, keys, _ := decodeDecision(r.value())
		if len(keys) > 0 {
			found = append(found, DecidedTransaction{
				ID:       TransactionID(r.key()),
				Primary:  keys[0],
				Decision: d,
				Keys:     keys,
				Since:    r.modified(),
			})
		}
	})
	return found
}

func (v *View) eachOf(tree func(*slotContent) *rowTree, f func(row)) {
	for s := range SlotCount {
		if t := tree(v.slot(Slot(s))); t.Len() > 0 {
			t.scan(func(r row) bool {
				f(r)
				return true
			})
		}
	}
}
