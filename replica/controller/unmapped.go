package controller

import (
	"errors"
	"fmt"
	"runtime"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
)

// guardedLog ends the node in good order if its log cannot be read: the disk reports an error, or
// the file is no longer mapped into memory. Raft panics if it cannot read a committed entry, and it
// may try before superviseHealth has ended the node.
type guardedLog struct {
	raft.LogStore
	// unreadable ends the node. It reports whether raft has started, so that the caller of GetLog
	// is one of raft's goroutines.
	unreadable func(error) (hasStarted bool)
}

// GetLog implements raft.LogStore. If the file cannot be read, it ends the calling goroutine.
func (l guardedLog) GetLog(index uint64, out *raft.Log) error {
	err := l.LogStore.GetLog(index, out)
	if (raftstore.IsUnmapped(err) || errors.Is(err, syscall.EIO)) && l.unreadable(err) {
		runtime.Goexit()
	}
	return err
}

func (g *group) guardedLog() guardedLog {
	return guardedLog{g.c.stores.Log, func(cause error) bool {
		if err := g.c.stores.CheckMapping(); err != nil {
			g.c.fail(err)
		} else if !raftstore.IsUnmapped(cause) {
			g.c.fail(fmt.Errorf("the log cannot be read (%w): start the node again, and if it says this again, %s", cause, raftstore.DamageAdvice))
		}
		return g.c.failed() != nil && g.raft() != nil
	}}
}
