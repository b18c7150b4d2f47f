package controller

import (
	"runtime"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
)

// guardedLog keeps raft from reading a log file that is no longer mapped into memory. Raft panics
// if it cannot read a committed entry, and it may try before superviseHealth has ended the node.
type guardedLog struct {
	raft.LogStore
	// unmapped ends the node. It reports whether raft has started, so that the caller of GetLog is
	// one of raft's goroutines.
	unmapped func() (hasStarted bool)
}

// GetLog implements raft.LogStore. If the file is not mapped, it ends the calling goroutine.
func (l guardedLog) GetLog(index uint64, out *raft.Log) error {
	err := l.LogStore.GetLog(index, out)
	if raftstore.IsUnmapped(err) && l.unmapped() {
		runtime.Goexit()
	}
	return err
}

func (g *group) guardedLog() guardedLog {
	return guardedLog{g.c.stores.Log, func() bool {
		if err := g.c.stores.CheckMapping(); err != nil {
			g.c.fail(err)
		}
		return g.c.failed() != nil && g.raft() != nil
	}}
}
