package controller

import (
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// Writing or reading a snapshot runs for pacedWork and then pauses for pacedPause, so it uses
	// about a third of a core.
	pacedWork  = time.Millisecond
	pacedPause = 2 * time.Millisecond
	// busyFor is how long after its last log entry a replica or a node counts as busy.
	busyFor = 100 * time.Millisecond
)

// pacer inserts pauses into long-running work while isBusy returns true. Without pauses the work
// would delay writes noticeably: Go lets a goroutine run for 10 ms before it preempts it, and each
// write passes through several goroutines on several nodes.
type pacer struct {
	isBusy func() bool
	began  time.Time // when the work resumed after the last pause
}

func (p *pacer) pauseIfDue() {
	if time.Since(p.began) >= pacedWork {
		if p.isBusy() {
			time.Sleep(pacedPause)
		}
		p.began = time.Now()
	}
}

type pacedWriter struct {
	to io.Writer
	pacer
}

// Write implements io.Writer.
func (w *pacedWriter) Write(p []byte) (int, error) {
	w.pauseIfDue()
	return w.to.Write(p)
}

type pacedReader struct {
	from io.Reader
	pacer
}

// Read implements io.Reader.
func (r *pacedReader) Read(p []byte) (int, error) {
	r.pauseIfDue()
	return r.from.Read(p)
}

// isBusy reports whether entries were applied within the last busyFor. A replica that is closing
// never counts as busy, so that pauses in a snapshot do not delay its shutdown.
func (f *fsm) isBusy() bool {
	return f.ctx.Err() == nil && f.sinceApplied() < busyFor
}

// Activity tells the replicas of a node whether any of them applies entries. The zero value is
// ready to use.
type Activity struct {
	batches atomic.Uint64 // the number of batches of entries that were applied
}

// observe returns a function that reports whether it has seen newly applied entries within the last
// busyFor. The function is not safe for concurrent use.
func (a *Activity) observe() (isBusy func() bool) {
	seen, seenAt := a.batches.Load(), time.Time{}
	return func() bool {
		if now := a.batches.Load(); now != seen {
			seen, seenAt = now, time.Now()
		}
		return time.Since(seenAt) < busyFor
	}
}

// paceFirstSnapshot slows down the reading of a new learner's first snapshot while other replicas
// of the node are busy. At full speed the garbage collector could not keep up, and would delay
// their writes. All other snapshots are read at full speed, because a shard or the startup of the
// node may be waiting for them.
func (f *fsm) paceFirstSnapshot(r *raft.Raft, content io.Reader) io.Reader {
	if !f.cfg.Joins || r == nil || r.LastIndex() > 0 {
		return content
	}
	isNodeBusy := f.cfg.Activity.observe()
	isBusy := func() bool { return f.ctx.Err() == nil && isNodeBusy() }
	return &pacedReader{content, pacer{isBusy, time.Now()}}
}
