package model

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/store"
)

const maxPrefixDeletions = 1000 // rows that one command deletes at most

// Get returns the row that a reader sees.
func (s *Shard) Get(key string) (row store.Row, present bool) {
	if !s.isHidden(key) {
		row, present = s.Rows[key]
	}
	return row, present
}

func (s *Shard) writeUnlessLocked(c *store.Command) store.Result {
	switch {
	case s.isLocked(string(c.Key)):
		return store.Result{Code: store.Locked}
	case c.Kind == store.CommandRestore:
		return s.restore(c)
	}
	return s.once(c, s.write)
}

// predict returns the result code that a put, delete, increment or expiry change would have in the
// current state. For an increment it also returns the sum.
func (s *Shard) predict(c *store.Command) (store.Code, int64) {
	row, present := s.Rows[string(c.Key)]
	switch {
	case c.Condition == store.IfAbsent && present,
		c.Condition == store.IfPresent && !present,
		c.Condition == store.IfRevision && (!present || row.Revision != c.Revision):
		return store.PreconditionFailed, 0
	case c.Kind == store.CommandIncrement:
		return add(s.number(c.Key), c)
	case c.Kind == store.CommandDelete && present:
		return store.Deleted, 0
	case present:
		return store.Replaced, 0
	case c.Kind == store.CommandPut:
		return store.Created, 0
	}
	return store.NotFound, 0
}

// number returns the value of a key as an integer. It returns 0 if the key is absent, and nil if
// the value is not a 64-bit integer.
func (s *Shard) number(key []byte) *big.Int {
	row, present := s.Rows[string(key)]
	if !present {
		return new(big.Int)
	}
	if n, ok := new(big.Int).SetString(string(row.Value), 10); ok && n.IsInt64() {
		return n
	}
	return nil
}

func add(n *big.Int, c *store.Command) (store.Code, int64) {
	if n == nil {
		return store.NotANumber, 0
	}
	n.Add(n, big.NewInt(c.Step))
	if b := c.Bounds; !n.IsInt64() || (b != nil && (n.Int64() < b.Min || n.Int64() > b.Max)) {
		return store.OutOfRange, 0
	}
	return store.Incremented, n.Int64()
}

// write executes a put, delete, increment or expiry change.
func (s *Shard) write(c *store.Command) store.Result {
	key := string(c.Key)
	old, present := s.Rows[key]
	row := s.newRow(c)
	code, sum := s.predict(c)
	switch code {
	case store.Deleted:
		return store.Result{Code: code, Revision: s.remove(key, store.Removed)}
	case store.Incremented:
		row.Value = fmt.Append(nil, sum)
		if present {
			row.Expires, row.Deadline = old.Expires, old.Deadline
		}
	case store.Created, store.Replaced:
		if c.Kind == store.CommandSetExpiry {
			row.Value = old.Value
		}
	default:
		return store.Result{Code: code, Revision: old.Revision}
	}
	row.Revision, s.restoring = s.nextRevision(key), false
	row.Created = cmp.Or(old.Created, row.Revision)
	s.set(key, row)
	return store.Result{Code: code, Number: sum, Revision: row.Revision, Expires: row.Expires, Deadline: row.Deadline}
}

// newRow returns the row of a command without its revisions.
func (s *Shard) newRow(c *store.Command) store.Row {
	row := store.Row{Value: append([]byte{}, c.Value...), Modified: s.wallClock, Deadline: c.Deadline}
	if c.TTL > 0 && c.Deadline == 0 {
		row.Expires = s.Elapsed + c.TTL
	}
	return row
}

// nextRevision allocates the revision for a change of the key.
func (s *Shard) nextRevision(key string) store.Revision {
	s.Revision++
	s.SlotRevisions[slotOf(key)] = s.Revision
	return s.Revision
}

func (s *Shard) set(key string, row store.Row) {
	s.Rows[key] = row
	delete(s.expiring, key)
	if row.Expires > 0 || row.Deadline > 0 {
		s.expiring[key] = true
	}
	s.effects.Changes = append(s.effects.Changes, Change{store.Stored, key, s.Revision, row})
}

func (s *Shard) remove(key string, kind store.ChangeKind) store.Revision {
	delete(s.Rows, key)
	delete(s.expiring, key)
	s.restoring = s.restoring && kind == store.Expired
	revision := s.nextRevision(key)
	s.effects.Changes = append(s.effects.Changes, Change{Kind: kind, Key: key, Revision: revision})
	return revision
}

// deletePrefix removes the first maxPrefixDeletions matching rows. It removes nothing if a key in
// that range is locked.
func (s *Shard) deletePrefix(d *store.PrefixDeletion) store.Result {
	buckets := BucketsIn(d.Buckets)
	if foreign := buckets.firstOutside(s.Owned); foreign >= 0 {
		return s.notOwner(foreign)
	}
	matches := func(key string) bool {
		return strings.HasPrefix(key, d.Prefix) && key > d.Above && buckets.Has(key)
	}
	r, keys := store.Result{Code: store.OK}, keysWhere(s.Rows, matches)
	if len(keys) >= maxPrefixDeletions {
		keys, r.LastKey = keys[:maxPrefixDeletions], keys[maxPrefixDeletions-1]
	}
	if locked := keysWhere(s.Locks, matches); len(locked) > 0 && (r.LastKey == "" || locked[0] <= r.LastKey) {
		return store.Result{Code: store.Locked}
	}
	for _, key := range keys {
		if s.isHidden(key) {
			s.remove(key, store.Expired)
		} else {
			s.remove(key, store.Removed)
			r.Count++
		}
	}
	return r
}

// keysWhere returns the matching keys in ascending order.
func keysWhere[V any](all map[string]V, matches func(key string) bool) (keys []string) {
	for key := range all {
		if matches(key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
