package raftstore

import (
	"reflect"

	bolt "go.etcd.io/bbolt"
)

// ReleasePages removes the pages of raft.db from the resident memory of the process. bbolt reads
// through a memory mapping, in which every page stays resident once it has been read. Released
// pages remain in the page cache as long as the system has memory to spare, and the next access
// maps them again. Errors are ignored; the pages then simply stay mapped.
func (s *Store) ReleasePages() {
	s.file.reading.RLock()
	defer s.file.reading.RUnlock()
	// Use reflection, because raft-boltdb has no method that returns its database.
	field := reflect.ValueOf(s.file.store).Elem().FieldByName("conn")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*bolt.DB]() {
		return
	}
	db := (*bolt.DB)(field.UnsafePointer())
	// Open a transaction, because bbolt does not move the mapping while a transaction is open.
	_ = s.file.guarded(func() error {
		return db.View(func(tx *bolt.Tx) error { return releaseMapped(db.Info().Data, tx.Size()) })
	})
}
