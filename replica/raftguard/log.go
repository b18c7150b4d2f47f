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

// guardedLog stops the node cleanly if the log cannot be read, because the log is damaged, the disk
// reports an error, or the file is no longer mapped into memory. Without it, raft would panic if it
// needs the entry to apply it, and would retry forever if it needs the entry to send it.
type guardedLog struct {
	raft.LogStore
	// isDue reports whether an entry is committed and not yet applied.
	isDue func(index uint64) bool
	// fail stops the node.
	fail func(index uint64, cause error)
}

// GetLog implements raft.LogStore. If a committed entry that has yet to be applied cannot be read,
// GetLog terminates the calling goroutine, so that raft does not panic. For other entries it
// returns the error, because raft could not shut down if one of its replication goroutines had been
// terminated.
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
	// Read again, because the entry may have been stored and committed since the first read. Then
	// check isDue again, because the entry may have been applied and deleted in the meantime.
	if err = l.LogStore.GetLog(index, out); err != nil && l.isDue(index) {
		l.fail(index, err)
		runtime.Goexit()
	}
	return err
}

// isShortage reports whether err is a temporary lack of file descriptors or memory.
func isShortage(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

func newGuardedLog(ctx context.Context, cfg *Config, log raft.LogStore, started *lateRaft) guardedLog {
	isDue := func(index uint64) bool {
		r := started.Load() // nil while raft starts; newRaft then turns raft's panic into an error
		return r != nil && r.AppliedIndex() < index && index <= r.CommitIndex()
	}
	fail := func(index uint64, cause error) {
		if ctx.Err() != nil {
			return // the log may be closed already
		}
		unreadable := fmt.Errorf("data directory %s: log entry %d cannot be read (%w): %s",
			cfg.DataDir, index, cause, raftstore.RestartAdvice)
		cfg.Fail(cmp.Or(cfg.Stores.CheckMapping(), cfg.Stores.Damage(), unreadable))
	}
	return guardedLog{log, isDue, fail}
}

var errUnstoredMembers = errors.New(
	"a change of members could not be stored: the log takes no entries until raft is replaced")

// memberCheckedLog detects that a leader failed to store a membership change (guard G20, unstored
// members). Raft then steps down, but keeps using the new members although they are in no log. It
// even considers them committed once a different entry is committed at that index. So after such a
// failure the log accepts no more entries from this instance, and Supervisor.Repair replaces the
// instance.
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
		// Only leaders are affected, because a follower uses new members only after it has stored
		// them.
		if r := l.raft.Load(); r != nil && r.State() == raft.Leader {
			l.hasUnstoredMembers.Store(true)
		}
	}
	return err
}

func changesMembers(entry *raft.Log) bool { return entry.Type == raft.LogConfiguration }
