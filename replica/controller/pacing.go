package controller

import (
	"io"
	"time"
)

const (
	// A snapshot is written for pacedWork, then it pauses for pacedPause: it takes about a third of
	// a core.
	pacedWork  = time.Millisecond
	pacedPause = 2 * time.Millisecond
	// busyFor is how long after its last log entry a replica counts as busy.
	busyFor = 100 * time.Millisecond
)

// pacedWriter pauses while the replica is busy. Go lets a goroutine compute for 10 ms before
// another one gets its processor, and a write passes several goroutines on several nodes.
type pacedWriter struct {
	to     io.Writer
	isBusy func() bool
	began  time.Time // of the work since the last pause
}

// Write implements io.Writer.
func (w *pacedWriter) Write(p []byte) (int, error) {
	if time.Since(w.began) >= pacedWork {
		if w.isBusy() {
			time.Sleep(pacedPause)
		}
		w.began = time.Now()
	}
	return w.to.Write(p)
}

// isBusy reports whether entries were applied lately. A replica that closes is not busy, so that it
// does not wait longer for its snapshot.
func (f *fsm) isBusy() bool {
	return f.c.ctx.Err() == nil && f.c.sinceApplied() < busyFor
}
