package controller

import (
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// A snapshot is written or read for pacedWork, then it pauses for pacedPause: it takes about a
	// third of a core.
	pacedWork  = time.Millisecond
	pacedPause = 2 * time.Millisecond
	// busyFor is how long after its last log entry a replica or a node counts as busy.
	busyFor = 100 * time.Millisecond
)

// pacer makes long work pause while isBusy is true. Go lets a goroutine compute for 10 ms before
// another one gets its CPU, and a write passes several goroutines on several nodes.
type pacer struct {
	isBusy func() bool
	began  time.Time // of the work since the last pause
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

// isBusy reports whether entries were applied lately. A replica that closes is not busy, so that it
// does not wait longer for its snapshot.
func (f *fsm) isBusy() bool {
	return f.ctx.Err() == nil && f.sinceApplied() < busyFor
}

// Activity tells the replicas of a node whether any of them applies entries. The zero value is
// ready to use.
type Activity struct {
	batches atomic.Uint64 // of entries that were applied
}

// observe returns a function for one goroutine. It reports whether it has seen new entries within
// busyFor.
func (a *Activity) observe() (isBusy func() bool) {
	seen, seenAt := a.batches.Load(), time.Time{}
	return func() bool {
		if now := a.batches.Load(); now != seen {
			seen, seenAt = now, time.Now()
		}
		return time.Since(seenAt) < busyFor
	}
}

// paceFirstSnapshot makes reading the first snapshot of a learner pause while other replicas of
// the node are busy. At full speed the garbage collector cannot keep up, and delays their writes.
// Other snapshots are read at full speed: a shard or the start of the node may wait for them.
func (f *fsm) paceFirstSnapshot(r *raft.Raft, content io.Reader) io.Reader {
	if !f.cfg.Joins || r == nil || r.LastIndex() > 0 {
		return content
	}
	isNodeBusy := f.cfg.Activity.observe()
	isBusy := func() bool { return f.ctx.Err() == nil && isNodeBusy() }
	return &pacedReader{content, pacer{isBusy, time.Now()}}
}
