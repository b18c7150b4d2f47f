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
	copyBytes  = 4 << 20 // the size of the entries that are copied in one transaction
	copyRounds = 3       // how many passes copy new entries before the final pass, which blocks writes
)

// shrink replaces the file with a copy that has no free pages. Reads continue meanwhile. Writes are
// blocked only during the final step, which copies the most recent entries and syncs. shrink gives
// up when ctx ends.
//
// retry must repeat the sync of the directory after the rename until that sync succeeds or the node
// closes. After an error the file is unchanged, with one exception: if the node closes during that
// sync, all further writes fail.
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
	// Closing frees the space of the old file, which takes time. Writes are no longer blocked at
	// this point.
	return errors.Join(err, old.Close())
}

// copyWhileWriting copies the log, including most of the entries that are written during the copy,
// without blocking writes. Afterwards the copy has all entries below next.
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
func (f *raftFile) finish(
	ctx context.Context, to *raftboltdb.BoltStore, next uint64, retry func(step func() error) error,
) (old *raftboltdb.BoltStore, err error) {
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
		// The rename is not durable, so a power loss could bring the old file back. Close the new
		// file, so that nothing can be written to it and then be lost.
		err = errors.Join(err, to.Close())
	}
	f.reading.Lock()
	defer f.reading.Unlock()
	old, f.store = f.store, to
	return old, err
}

// copyEntries copies the entries that are currently in the log, starting at index from. It returns
// the index after the last entry that it copied.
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
				// The entry was just deleted, or lies in the gap before an installed snapshot.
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

// complete makes the copy equal to the file. So far the copy has the entries below next, some of
// which may have been replaced or deleted since they were copied. The caller holds f.writing.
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
	record, err := f.Get(keyHardState) // this is the only key in the stable store: see Votes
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
