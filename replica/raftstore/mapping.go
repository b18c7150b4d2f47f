package raftstore

import (
	"reflect"

	bolt "go.etcd.io/bbolt"
)

// ReleasePages takes the pages of raft.db out of the resident memory of the process. bbolt reads
// through a mapping, which keeps each page that was read once. The pages stay in the disk cache
// while the system has space, and the next access maps them again. After an error they stay mapped.
func (s *Store) ReleasePages() {
	s.file.reading.RLock()
	defer s.file.reading.RUnlock()
	// raft-boltdb has no method that returns its database.
	field := reflect.ValueOf(s.file.store).Elem().FieldByName("conn")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*bolt.DB]() {
		return
	}
	db := (*bolt.DB)(field.UnsafePointer())
	// bbolt does not move the mapping during a transaction.
	_ = s.file.guarded(func() error {
		return db.View(func(tx *bolt.Tx) error { return releaseMapped(db.Info().Data, tx.Size()) })
	})
}
