package model

import (
	"bytes"

	"github.com/kvorum/kvorum/store"
)

// backupBits masks the bits of a restore's first revision that identify its backup.
const backupBits = 1<<20 - 1

// prepareRestore begins a restore, and makes the shard's revisions continue from the given one. If
// a restore of the same backup was begun before, it is allowed only if no client has written since.
// Otherwise the shard must be empty, and its revision must be lower than from.
func (s *Shard) prepareRestore(from store.Revision) store.Result {
	mayPrepare := len(s.Rows)+len(s.Locks) == 0 && s.Revision < from
	if s.restored != 0 && s.restored <= from && s.restored&backupBits == from&backupBits {
		mayPrepare = s.restoring
	}
	if !mayPrepare {
		return store.Result{Code: store.RestoreConflict}
	}
	s.restored, s.restoring, s.Revision = from, true, max(from, s.Revision)
	return store.Result{Code: store.OK}
}

// restore stores a row with its old revision. It may be repeated, and never replaces a row.
func (s *Shard) restore(c *store.Command) store.Result {
	key := string(c.Key)
	old, present := s.Rows[key]
	isExpected := s.restoring && s.restored == c.BaseRevision && 0 < c.Revision && c.Revision <= c.BaseRevision
	switch {
	case isExpected && !present:
		row := s.newRow(c)
		row.Revision, row.Created = c.Revision, c.Revision
		s.nextRevision(key)
		s.set(key, row)
		return store.Result{Code: store.Created, Revision: c.Revision}
	case isExpected && old.Revision == c.Revision && bytes.Equal(old.Value, c.Value):
		return store.Result{Code: store.OK, Revision: c.Revision}
	}
	return store.Result{Code: store.RestoreConflict}
}
