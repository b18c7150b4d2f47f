package controller

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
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

func (g *group) guardedLog() guardedLog {
	return guardedLog{LogStore: memberCheckedLog{timedLog{g.c.stores.Log, &g.c.stopwatch}, g}, isDue: g.isDue, fail: g.c.failToRead}
}

// isDue reports false while raft starts: newRaft turns its panic into an error.
func (g *group) isDue(index uint64) bool {
	r := g.raft()
	return r != nil && r.AppliedIndex() < index && index <= r.CommitIndex()
}

// failToRead ends the node, because a log entry cannot be read.
func (c *Controller) failToRead(index uint64, cause error) {
	if c.ctx.Err() != nil {
		return // the log may be closed already
	}
	unreadable := fmt.Errorf("data folder %s: log entry %d cannot be read (%w): %s", c.cfg.DataDir, index, cause, raftstore.RestartAdvice)
	c.fail(cmp.Or(c.stores.CheckMapping(), c.stores.Damage(), unreadable))
}
