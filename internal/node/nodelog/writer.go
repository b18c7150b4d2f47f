package nodelog

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// writeWait is how long Write waits for its text to reach the output. That is normally enough,
	// so the last lines before a crash are not lost.
	writeWait = 10 * time.Millisecond
	// noWaitTime is how long Write skips waiting after a wait has timed out. A stuck output
	// therefore costs callers at most 1 % of their time.
	noWaitTime = 100 * writeWait
	// stuckAfter is how long one write may take until the output counts as stuck. A busy disk may
	// take some time.
	stuckAfter = time.Second
	// queueBytes bounds the text that waits for a stuck output.
	queueBytes = 256 << 10
	// retryFirst and retryMost are the first and the longest pause before an output that has failed
	// is tried again.
	retryFirst, retryMost = 10 * time.Millisecond, time.Second
)

// Writer writes text to an output, in order, and its callers never wait longer than writeWait. Text
// that does not fit into its queue is dropped and counted. Its goroutine starts in NewWriter and
// ends in Close; if the output is stuck, it ends with the process.
type Writer struct {
	out         io.Writer
	notice      func(lines uint64) []byte
	stuck       func(bool)
	started     time.Time
	dropped     atomic.Uint64 // lines, since the start
	noWaitUntil atomic.Int64  // nobody waits before this time, in nanoseconds since started
	wake        chan struct{} // signals that there may be something to write; has a buffer of one
	closing     chan struct{}
	ended       chan struct{}
	once        sync.Once

	mu struct {
		sync.Mutex // guards the rest
		queue      []piece
		bytes      int    // total size of the text in queue
		lost       uint64 // lines dropped since the last notice
		writing    bool   // a write to out is in progress
		stuck      bool   // that write has taken longer than stuckAfter
	}
}

// piece is a queue entry: either the text of one Write, or a marker for dropped lines.
type piece struct {
	text []byte
	lost uint64        // number of dropped lines; if positive, the piece is a marker without text
	out  chan struct{} // closed when the text has been written
}

// NewWriter starts a Writer. In place of dropped lines it writes what notice returns for their
// number. stuck, if not nil, is called with true when the output becomes stuck, and with false when
// it works again; it must not write to the Writer.
func NewWriter(out io.Writer, notice func(lines uint64) []byte, stuck func(bool)) *Writer {
	if stuck == nil {
		stuck = func(bool) {}
	}
	w := &Writer{
		out:     out,
		notice:  notice,
		stuck:   stuck,
		started: time.Now(),
		wake:    make(chan struct{}, 1),
		closing: make(chan struct{}),
		ended:   make(chan struct{}),
	}
	go w.run()
	return w
}

// Write implements io.Writer. It never fails. Normally the text is written when it returns.
func (w *Writer) Write(text []byte) (int, error) {
	p := piece{text: bytes.Clone(text), out: make(chan struct{})}
	if !w.put(p) || int64(time.Since(w.started)) < w.noWaitUntil.Load() {
		return len(text), nil
	}
	timer := time.NewTimer(writeWait)
	defer timer.Stop()
	select {
	case <-p.out:
	case <-timer.C:
		w.noWaitUntil.Store(int64(time.Since(w.started) + noWaitTime))
	case <-w.ended:
	}
	return len(text), nil
}

// put appends p to the queue, or counts its lines as dropped.
func (w *Writer) put(p piece) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	capacity := queueBytes
	if w.mu.lost > 0 {
		capacity /= 2 // once dropping, wait for the queue to half empty, so that there is one gap rather than many
	}
	if w.mu.bytes > 0 && w.mu.bytes+len(p.text) > capacity {
		lines := uint64(bytes.Count(p.text, []byte("\n")))
		w.mu.lost += lines
		w.dropped.Add(lines)
		return false
	}
	if w.mu.lost > 0 {
		w.mu.queue = append(w.mu.queue, piece{lost: w.mu.lost})
		w.mu.lost = 0
	}
	w.mu.queue = append(w.mu.queue, p)
	w.mu.bytes += len(p.text)
	select {
	case w.wake <- struct{}{}:
	default:
	}
	return true
}

// take removes the oldest piece from the queue.
func (w *Writer) take() (p piece, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.mu.queue) == 0 {
		p.lost, w.mu.lost = w.mu.lost, 0
		w.mu.writing = p.lost > 0
		return p, w.mu.writing
	}
	w.mu.writing = true
	p, w.mu.queue[0] = w.mu.queue[0], piece{}
	w.mu.queue = w.mu.queue[1:]
	w.mu.bytes -= len(p.text)
	return p, true
}

func (w *Writer) run() {
	defer close(w.ended)
	watch := time.AfterFunc(stuckAfter, w.reportStuck)
	defer watch.Stop()
	for {
		for p, ok := w.take(); ok; p, ok = w.take() {
			if p.lost > 0 {
				p.text = w.notice(p.lost)
			}
			watch.Reset(stuckAfter)
			if !w.write(p.text) {
				return
			}
			watch.Stop()
			w.finished(p)
		}
		select {
		case <-w.wake:
		case <-w.closing:
			if len(w.wake) == 0 {
				return
			}
		}
	}
}

// reportStuck is called when a write has taken longer than stuckAfter.
func (w *Writer) reportStuck() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.writing && !w.mu.stuck {
		w.mu.stuck = true
		w.stuck(true)
	}
}

func (w *Writer) finished(p piece) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.out != nil {
		close(p.out)
	}
	w.mu.writing = false
	if w.mu.stuck {
		w.mu.stuck = false
		w.stuck(false)
	}
}

// write writes text, and tries again after errors. It gives up only while the Writer is being
// closed.
func (w *Writer) write(text []byte) bool {
	for pause := retryFirst; ; pause = min(2*pause, retryMost) {
		n, err := w.out.Write(text)
		if text = text[min(max(n, 0), len(text)):]; err == nil {
			return true
		}
		select {
		case <-w.closing:
			return false
		case <-time.After(pause):
		}
	}
}

// Dropped is the number of lines that were dropped so far.
func (w *Writer) Dropped() uint64 { return w.dropped.Load() }

// Close writes what is in the queue, for at most limit. Nothing may be written afterwards.
func (w *Writer) Close(limit time.Duration) {
	w.once.Do(func() { close(w.closing) })
	select {
	case <-w.ended:
	case <-time.After(limit):
	}
}
