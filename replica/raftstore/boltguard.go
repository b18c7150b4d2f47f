package raftstore

import (
	"fmt"
	"runtime/debug"
)

// RestartAdvice is the end of every message about a file that cannot be read while the node runs. A
// restart comes first, because the data may have been corrupted only in memory or on its way from
// the disk, and because every start checks all files.
const RestartAdvice = "start the node again, and if it finds damage or says this again, " + DamageAdvice

// guarded runs a call into bbolt and turns a panic into an error. bbolt panics on a damaged page.
// It also reads through a memory mapping, so a disk read error or a truncated file causes a memory
// fault. After such an error, guarded never calls bbolt again, because bbolt may still hold its
// locks.
func (f *raftFile) guarded(call func() error) (err error) {
	if err := f.damage(); err != nil {
		return err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			// Go's own message would misleadingly mention a nil pointer
			if _, isFault := p.(interface{ Addr() uintptr }); isFault {
				p = "the disk reports an error, or the file is damaged"
			}
			found := fmt.Errorf("%s cannot be read (%v): %s", f.path, p, RestartAdvice)
			f.damaged.CompareAndSwap(nil, &found)
			err = found
		}
	}()
	return call()
}

// damage returns the error for the first panic that guarded has caught, or nil.
func (f *raftFile) damage() error {
	if err := f.damaged.Load(); err != nil {
		return *err
	}
	return nil
}

// Damage returns an error once a part of raft.db or of the journal has turned out to be damaged or
// unreadable. The node must then stop.
func (s *Store) Damage() error {
	if err := s.journal.loaded.Damage(); err != nil {
		return s.journal.readError(err)
	}
	return s.file.damage()
}
