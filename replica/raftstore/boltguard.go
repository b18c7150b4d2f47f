package raftstore

import (
	"fmt"
	"runtime/debug"
)

// RestartAdvice is the end of every message about a file that cannot be read while the node runs.
// The error may have been in memory or on the way from the disk, and each start checks all files.
const RestartAdvice = "start the node again, and if it finds damage or says this again, " + DamageAdvice

// guarded runs a call of bbolt, which panics on a damaged page. It reads through a mapping, so a
// read error of the disk or a file that was cut short is a memory fault. Both become an error.
// After that bbolt is not called again: it may still hold its locks.
func (f *raftFile) guarded(call func() error) (err error) {
	if err := f.damage(); err != nil {
		return err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			if _, isFault := p.(interface{ Addr() uintptr }); isFault { // Go calls it a nil pointer
				p = "the disk reports an error, or the file is damaged"
			}
			found := fmt.Errorf("%s cannot be read (%v): %s", f.path, p, RestartAdvice)
			f.damaged.CompareAndSwap(nil, &found)
			err = found
		}
	}()
	return call()
}

// damage is the first error that guarded has made of a panic; nil if there is none.
func (f *raftFile) damage() error {
	if err := f.damaged.Load(); err != nil {
		return *err
	}
	return nil
}

// Damage returns an error once a part of raft.db or of the journal was found damaged, or could not
// be read. The node must end then.
func (s *Store) Damage() error {
	if err := s.journal.loaded.Damage(); err != nil {
		return s.journal.readError(err)
	}
	return s.file.damage()
}
