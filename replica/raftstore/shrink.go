package raftstore

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

const (
	copySuffix = ".copy"
	copyBytes  = 4 << 20 // of entries that are copied in one transaction
	copyRounds = 3       // how often a copy follows the log before writes have to wait for its end
)

// shrink replaces the file by a copy without its free pages. Reads go on. Writes wait only for the
// last part: what was written while the rest was copied, and the syncs. It gives up when ctx ends.
// retry repeats the last step until it succeeds or the node closes. After an error the file is as
// it was, with one exception: if the node closes during the last step, nothing can be written any
// more.
func (f *raftFile) shrink(ctx context.Context, retry func(step func() error) error) error {
	select {
	case f.busy <- struct{}{}:
	default:
		return nil // the file is closed, or another copy is being made
	}
	defer func() { <-f.busy }()
	temporary := f.path + copySuffix
	to, err := openBolt(temporary)
	if err != nil {
		return errors.Join(err, ignoreNotExist(os.Remove(temporary)))
	}
	next, err := f.copyWhileWriting(ctx, to)
	var old *raftboltdb.BoltStore
	if err == nil {
		old, err = f.finish(ctx, to, next, retry)
	}
	if old == nil { // the file was not replaced
		return errors.Join(err, to.Close(), ignoreNotExist(os.Remove(temporary)))
	}
	// This frees the space of the old file, which takes time. No write waits for it.
	return errors.Join(err, old.Close())
}

// copyWhileWriting copies the log and most of what is written meanwhile. The copy then has all
// entries below next.
func (f *raftFile) copyWhileWriting(ctx context.Context, to raft.LogStore) (next uint64, err error) {
	f.writing.Lock()
	f.changed = math.MaxUint64
	f.writing.Unlock()
	for range copyRounds {
		if next, err = f.copyEntries(ctx, to, next); err != nil {
			return next, err
		}
	}
	return next, nil
}

// finish completes the copy and renames it to the name of the file. It returns the store of the old
// file, or nil if the file was not replaced.
func (f *raftFile) finish(ctx context.Context, to *raftboltdb.BoltStore, next uint64, retry func(step func() error) error) (old *raftboltdb.BoltStore, err error) {
	f.writing.Lock()
	defer f.writing.Unlock()
	f.opened.Store(nil)
	defer f.noteOpened()
	if err := f.complete(ctx, to, next); err != nil {
		return nil, err
	}
	if err := os.Rename(f.path+copySuffix, f.path); err != nil {
		return nil, err
	}
	if err = retry(func() error { return syncDirectory(filepath.Dir(f.path)) }); err != nil {
		// after a power cut the old file may have the name again, so nothing may be written to the
		// new one
		err = errors.Join(err, to.Close())
	}
	f.reading.Lock()
	defer f.reading.Unlock()
	old, f.store = f.store, to
	return old, err
}

// copyEntries copies the present log entries from an index on, and returns the index after the
// last.
func (f *raftFile) copyEntries(ctx context.Context, to raft.LogStore, from uint64) (next uint64, err error) {
	first, err := f.FirstIndex()
	if err != nil {
		return from, err
	}
	last, err := f.LastIndex()
	if err != nil {
		return from, err
	}
	next = max(from, first)
	for next <= last && last > 0 {
		var some []*raft.Log
		for bytes := 0; next <= last && bytes < copyBytes; next++ {
			entry := new(raft.Log)
			err := f.GetLog(next, entry)
			if err == raft.ErrLogNotFound {
				// deleted just now, or missing before an installed snapshot
				continue
			}
			if err != nil {
				return next, err
			}
			bytes += len(entry.Data) + EntryOverhead
			some = append(some, entry)
		}
		if ctx.Err() != nil {
			return next, ctx.Err()
		}
		if err := to.StoreLogs(some); err != nil {
			return next, err
		}
	}
	return next, nil
}

// complete makes the copy equal to the file. So far it has the entries below next, as they were at
// some moment. The caller holds writing.
func (f *raftFile) complete(ctx context.Context, to *raftboltdb.BoltStore, next uint64) error {
	if f.changed < next {
		if err := to.DeleteRange(f.changed, math.MaxUint64); err != nil {
			return err
		}
		next = f.changed
	}
	if _, err := f.copyEntries(ctx, to, next); err != nil {
		return err
	}
	first, err := f.FirstIndex()
	if err != nil {
		return err
	}
	if first == 0 {
		err = to.DeleteRange(0, math.MaxUint64)
	} else {
		err = to.DeleteRange(0, first-1)
	}
	if err != nil {
		return err
	}
	record, err := f.Get(keyHardState) // nothing else is kept there, see openVotes
	if err == nil {
		err = to.Set(keyHardState, record)
	}
	return errors.Join(ignoreNotFound(err), to.Sync())
}

func ignoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
