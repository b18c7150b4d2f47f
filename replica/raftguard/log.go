package raftguard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
)

// guardedLog ends the node in good order if its log cannot be read: it is damaged, the disk reports
// an error, or the file is no longer mapped into memory. Raft panics if it cannot read an entry
// that it wants to apply. If it wants to send the entry, it tries again for ever.
type guardedLog struct {
	raft.LogStore
	// isDue reports whether an entry is committed and not yet applied.
	isDue func(index uint64) bool
	// fail ends the node.
	fail func(index uint64, cause error)
}

// GetLog implements raft.LogStore. If an entry that is due cannot be read, it ends the calling
// goroutine. Other callers get the error: raft could not stop if one that sends entries ended.
func (l guardedLog) GetLog(index uint64, out *raft.Log) error {
	err := l.LogStore.GetLog(index, out)
	if err == nil {
		return nil
	}
	if !l.isDue(index) {
		if err != raft.ErrLogNotFound && !isShortage(err) {
			l.fail(index, err)
		}
		if err != raft.ErrLogNotFound {
			pauseAfterFailedRead()
		}
		return err
	}
	// It may have been stored and committed after the first read, or applied and deleted after the
	// second one.
	if err = l.LogStore.GetLog(index, out); err != nil && l.isDue(index) {
		l.fail(index, err)
		runtime.Goexit()
	}
	return err
}

// isShortage reports whether a file could not be opened for a reason that passes.
func isShortage(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

func newGuardedLog(ctx context.Context, cfg *Config, log raft.LogStore, started *lateRaft) guardedLog {
	isDue := func(index uint64) bool {
		r := started.Load() // while raft starts, newRaft turns its panic into an error
		return r != nil && r.AppliedIndex() < index && index <= r.CommitIndex()
	}
	fail := func(index uint64, cause error) {
		if ctx.Err() != nil {
			return // the log may be closed already
		}
		unreadable := fmt.Errorf("data directory %s: log entry %d cannot be read (%w): %s", cfg.DataDir, index, cause, raftstore.RestartAdvice)
		cfg.Fail(cmp.Or(cfg.Stores.CheckMapping(), cfg.Stores.Damage(), unreadable))
	}
	return guardedLog{log, isDue, fail}
}

var errUnstoredMembers = errors.New("a change of members could not be stored: the log takes no entries until raft is replaced")

// memberCheckedLog notices that a leader could not store a change of members (guard G20, unstored
// members). Raft steps down, but uses the new members although no log has them. It takes them for
// committed when another entry is committed at that index. So the log takes no more entries from
// this instance, and Supervisor.Repair replaces it.
type memberCheckedLog struct {
	raft.LogStore
	raft               *lateRaft
	hasUnstoredMembers atomic.Bool
}

// StoreLogs implements raft.LogStore.
func (l *memberCheckedLog) StoreLogs(entries []*raft.Log) error {
	if l.hasUnstoredMembers.Load() {
		return errUnstoredMembers
	}
	err := l.LogStore.StoreLogs(entries)
	if err != nil && slices.ContainsFunc(entries, changesMembers) {
		// A follower uses new members only after it has stored them.
		if r := l.raft.Load(); r != nil && r.State() == raft.Leader {
			l.hasUnstoredMembers.Store(true)
		}
	}
	return err
}

func changesMembers(entry *raft.Log) bool { return entry.Type == raft.LogConfiguration }
