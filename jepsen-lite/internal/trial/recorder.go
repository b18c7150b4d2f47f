package trial

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	lin "github.com/kvorum/kvorum/linearizability"
)

// Recorder records the history of a run. Its clock is the monotonic clock of this process, which
// all clients share.
type Recorder struct {
	start  time.Time
	viewer traceviewer.Recorder

	mu          sync.Mutex // guards what is below
	operations  []lin.Operation
	annotations []lin.Annotation
}

// NewRecorder returns a recorder whose clock begins now.
func NewRecorder() *Recorder { return &Recorder{start: time.Now()} }

// Now returns the time on the clock of the history, in nanoseconds.
func (r *Recorder) Now() int64 { return int64(time.Since(r.start)) }

// Called implements workload.Recorder.
func (r *Recorder) Called(o *lin.Operation) uint64 {
	open := *o
	if o.Listing != nil {
		open.Listing = &lin.Listing{Prefix: o.Listing.Prefix}
	}
	open.Outcome, open.Return = lin.Unknown, lin.NoReturn
	r.mu.Lock()
	defer r.mu.Unlock()
	open.Call = r.Now()
	r.operations = append(r.operations, open)
	return uint64(len(r.operations) - 1)
}

// Returned implements workload.Recorder.
func (r *Recorder) Returned(number uint64, o *lin.Operation) {
	now := r.Now() // before the lock, because waiting for the lock is not part of the operation
	r.mu.Lock()
	defer r.mu.Unlock()
	call := r.operations[number].Call
	r.operations[number] = *o
	r.operations[number].Call, r.operations[number].Return = call, now
	if o.Outcome == lin.Unknown {
		r.operations[number].Return = lin.NoReturn
	}
}

// annotate records an event that is not an operation.
func (r *Recorder) annotate(a lin.Annotation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.annotations = append(r.annotations, a)
}

func acknowledgedWrite(o *lin.Operation) bool {
	return o.Outcome == lin.Applied && o.Kind != lin.Get && o.Kind != lin.List
}

// writeCounter is a recorder that also counts the acknowledged writes of its clients.
type writeCounter struct {
	*Recorder
	writes *atomic.Int64
}

// Returned implements workload.Recorder.
func (t writeCounter) Returned(number uint64, o *lin.Operation) {
	t.Recorder.Returned(number, o)
	if acknowledgedWrite(o) {
		t.writes.Add(1)
	}
}

// counts returns the number of operations by outcome.
func (r *Recorder) counts() (outcomes map[lin.Outcome]int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	outcomes = map[lin.Outcome]int{}
	for i := range r.operations {
		outcomes[r.operations[i].Outcome]++
	}
	return outcomes
}

// History returns the operations recorded so far, with the changes of leaders.
func (r *Recorder) History() lin.History {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := lin.History{Model: lin.Kvorum, Operations: append([]lin.Operation(nil), r.operations...)}
	h.Annotations = append(append(h.Annotations, r.annotations...), leaders(h.Operations)...)
	return h
}
