package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

const (
	walDirectory = "wal"
	// A segment of this size takes no more entries. Disk space is freed in whole segments.
	walSegmentBytes = 4 << 20
)

// walLog keeps log entries in segment files, with one sync for each write. WAL.md describes it.
//
// Entries are only appended to a segment that this process has made, and in which nothing has
// failed or was cut off. In all other cases the next write begins a new segment. So what a failed
// or torn write has left is never overwritten in part, and never mixed with later entries.
//
// The locks are taken in the order of the fields.
type walLog struct {
	path         string
	segmentBytes int64

	writing sync.Mutex  // held by every write
	tail    *walSegment // takes the next entries, unless nil; guarded by writing

	reading  sync.Mutex             // held by GetLog
	opened   map[uint64]*walSegment // by id, the tail too; guarded by reading
	isClosed bool                   // changed under writing and reading

	mu   sync.Mutex // never held while the disk is used
	list walList    // changed under writing and mu
}

// readWAL finds the entries in the directory at path. It only reads, and leaves no file open. Call
// start before the first write.
func readWAL(path string, mustExist bool) (*walLog, error) {
	list, err := readWALList(path)
	if err != nil && (mustExist || !errors.Is(err, fs.ErrNotExist)) {
		return nil, err
	}
	if list.Growing {
		last := &list.Segments[len(list.Segments)-1]
		segment, err := openSegment(path, *last)
		if err != nil {
			return nil, err
		}
		last.Last = max(last.Last, segment.writer.LastIndex())
		if err := segment.file.Close(); err != nil {
			return nil, err
		}
	}
	return &walLog{path: path, segmentBytes: walSegmentBytes, opened: map[uint64]*walSegment{}, list: list}, nil
}

// start makes durable what readWAL has found: the last process may have ended before a sync. Only a
// new log needs disk space for that.
func (w *walLog) start() error {
	if w.list.NextID == 0 {
		if err := MakeDirectory(w.path); err != nil {
			return err
		}
		w.list.NextID = 1
		return w.save()
	}
	if w.list.Growing {
		if err := confirmSegment(w.path, w.list.Segments[len(w.list.Segments)-1]); err != nil {
			return err
		}
	}
	if err := syncDirectory(w.path); err != nil {
		return err
	}
	w.removeUnlisted()
	return nil
}

// FirstIndex implements raft.LogStore.
func (w *walLog) FirstIndex() (uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.list.first(), nil
}

// LastIndex implements raft.LogStore.
func (w *walLog) LastIndex() (uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.list.last(), nil
}

// GetLog implements raft.LogStore.
func (w *walLog) GetLog(index uint64, out *raft.Log) error {
	w.reading.Lock()
	defer w.reading.Unlock()
	if w.isClosed {
		return fs.ErrClosed
	}
	w.mu.Lock()
	span, found := w.list.find(index)
	w.mu.Unlock()
	if !found {
		return raft.ErrLogNotFound
	}
	if w.opened[span.ID] == nil {
		segment, err := openSegment(w.path, span)
		if err != nil {
			return err
		}
		w.opened[span.ID] = segment
	}
	return w.opened[span.ID].get(index, out)
}

// StoreLog implements raft.LogStore.
func (w *walLog) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. The entries must be consecutive, at least one, and after the
// last one in the log; a gap before them is allowed. After an error they are not in the log, but a
// restart before the next write may find all of them.
func (w *walLog) StoreLogs(logs []*raft.Log) error {
	w.writing.Lock()
	defer w.writing.Unlock()
	if w.isClosed {
		return fs.ErrClosed
	}
	next, last := logs[0].Index, w.list.last()
	if next <= last {
		return fmt.Errorf("entry %d is not after the end of the log, %d", next, last)
	}
	if w.tail == nil || next != last+1 || w.tail.file.written >= w.segmentBytes {
		if err := w.beginSegment(next); err != nil {
			return err
		}
	}
	if err := w.tail.append(logs); err != nil {
		w.tail = nil
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.list.Segments[len(w.list.Segments)-1].Last = logs[len(logs)-1].Index
	return nil
}

// beginSegment makes a new tail for the entries from base on. The file is durable before the list
// names it, so a missing file is always damage. The caller holds writing.
func (w *walLog) beginSegment(base uint64) (err error) {
	span := walSpan{ID: w.list.NextID, Base: base, First: base, Last: base - 1}
	if w.tail, err = createSegment(w.path, span); err != nil {
		return err
	}
	w.reading.Lock()
	w.opened[span.ID] = w.tail
	w.reading.Unlock()
	w.mu.Lock()
	w.list.NextID++
	w.list.Segments = append(slices.DeleteFunc(w.list.Segments, walSpan.isEmpty), span)
	w.mu.Unlock()
	return w.save()
}

// DeleteRange implements raft.LogStore, for a range at the beginning or at the end of the log.
// After an error of the disk the entries are gone, too: the new list may be on disk, so Raft must
// not count on them. A restart before the next write may find all of them again.
func (w *walLog) DeleteRange(low, high uint64) error {
	w.writing.Lock()
	defer w.writing.Unlock()
	if w.isClosed {
		return fs.ErrClosed
	}
	if high >= w.list.last() {
		w.tail = nil
	} else if low > w.list.first() {
		return fmt.Errorf("entries %d to %d are in the middle of the log", low, high)
	}
	w.mu.Lock()
	w.list.cut(low, high)
	w.mu.Unlock()
	return w.save()
}

// save makes the list durable, and then frees what it no longer needs. The caller holds writing.
func (w *walLog) save() error {
	w.mu.Lock()
	w.list.Growing = w.tail != nil
	w.mu.Unlock()
	w.closeIdle()
	if err := w.list.write(w.path); err != nil {
		w.tail = nil // so the next write saves the list first
		return err
	}
	w.removeUnlisted()
	return nil
}

// closeIdle closes all segments but the tail. Old entries are rarely read, and an open segment
// takes at least 128 KiB of memory.
func (w *walLog) closeIdle() {
	w.reading.Lock()
	defer w.reading.Unlock()
	for id, segment := range w.opened {
		if segment != w.tail {
			_ = segment.file.Close() // its entries were synced
			delete(w.opened, id)
		}
	}
}

// removeUnlisted deletes the segments that the list, which must be durable, does not name. What
// fails is tried again by the next call.
func (w *walLog) removeUnlisted() {
	listed := map[string]bool{}
	for _, span := range w.list.Segments {
		listed[span.fileName()] = true
	}
	files, _ := os.ReadDir(w.path)
	for _, file := range files {
		if filepath.Ext(file.Name()) == ".wal" && !listed[file.Name()] {
			_ = os.Remove(filepath.Join(w.path, file.Name()))
		}
	}
}

// close waits for a write that is under way, and closes all files.
func (w *walLog) close() {
	w.writing.Lock()
	defer w.writing.Unlock()
	w.reading.Lock()
	w.isClosed, w.tail = true, nil
	w.reading.Unlock()
	w.closeIdle()
}
