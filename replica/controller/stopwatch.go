package controller

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/store"
)

// maxInheritedTime is how much of the time before its election a leader counts. It covers a
// handover and a usual failover. Most of a long outage does not count, so that clients still find
// their idempotency keys and can renew their leases afterwards.
const maxInheritedTime = 5 * time.Second

// stopwatch measures the time that a leader adds to the state machine's clock. For each term it
// starts when this replica last received or made an entry. All entries of earlier terms in its log
// were made before that, so no time counts twice and no key expires early. Only the monotonic clock
// is used.
type stopwatch struct {
	mu        sync.Mutex
	lastEntry time.Time // no entry that this replica has was made later
	term      uint64    // the last one that this replica led; 0: none
	started   time.Time
}

// noteEntries must be called when entries arrive: from a leader, in a snapshot, or from the disk.
func (w *stopwatch) noteEntries() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastEntry = time.Now()
}

// stamp returns the reading for a new entry. ledTerm is the term that this replica leads; 0: none.
func (w *stopwatch) stamp(ledTerm uint64) store.Reading {
	w.mu.Lock()
	now := time.Now()
	if ledTerm > w.term {
		w.term, w.started = ledTerm, now.Add(-min(now.Sub(w.lastEntry), maxInheritedTime))
	}
	w.lastEntry = now // the entry may get into the log in a later term
	w.mu.Unlock()
	return w.read()
}

func (w *stopwatch) read() store.Reading {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.term == 0 {
		return store.Reading{}
	}
	return store.Reading{Term: w.term, Elapsed: uint64(time.Since(w.started).Milliseconds())}
}

// timedLog tells the stopwatch when entries arrive.
type timedLog struct {
	raft.LogStore
	stopwatch *stopwatch
}

// StoreLogs implements raft.LogStore. Raft's own entries have no time, and one begins each term.
func (l timedLog) StoreLogs(entries []*raft.Log) error {
	if slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type == raft.LogCommand }) {
		l.stopwatch.noteEntries()
	}
	return l.LogStore.StoreLogs(entries)
}
