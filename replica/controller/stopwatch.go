package controller

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/store"
)

// maxInheritedTime limits how much of the time before its election a new leader adds to the state
// machine's clock. The limit covers a leadership transfer and a typical failover. Most of a long
// outage is not counted, so that afterwards clients still find their idempotency keys and can renew
// their leases.
const maxInheritedTime = 5 * time.Second

// stopwatch measures the time that a leader adds to the state machine's clock. In each term that
// this replica leads, the stopwatch starts at the moment when the replica last received or created
// an entry. All entries of earlier terms in its log were created before that moment, so no time is
// counted twice and no key expires early. Only the monotonic clock is used.
type stopwatch struct {
	mu        sync.Mutex
	lastEntry time.Time // when this replica last received or created an entry
	term      uint64    // the last term in which this replica was the leader, or 0
	started   time.Time
}

// noteEntries must be called when entries arrive: from a leader, in a snapshot, or from the disk.
func (w *stopwatch) noteEntries() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastEntry = time.Now()
}

// stamp returns the stopwatch reading for a new entry. ledTerm is the term in which this replica is
// the leader, or 0 if it is not the leader.
func (w *stopwatch) stamp(ledTerm uint64) store.Reading {
	w.mu.Lock()
	now := time.Now()
	if ledTerm > w.term {
		w.term, w.started = ledTerm, now.Add(-min(now.Sub(w.lastEntry), maxInheritedTime))
	}
	w.lastEntry = now // even if ledTerm is 0, because the entry may still reach the log in a later term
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

// StoreLogs implements raft.LogStore. It tells the stopwatch only about commands. Raft's own
// entries carry no time, and because one of them begins every term, counting them would discard the
// time before the election.
func (l timedLog) StoreLogs(entries []*raft.Log) error {
	if slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type == raft.LogCommand }) {
		l.stopwatch.noteEntries()
	}
	return l.LogStore.StoreLogs(entries)
}
