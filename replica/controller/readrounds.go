package controller

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// readRounds lets many readers share one ReadIndex round. A round takes no more readers before it
// begins; so its result is newer than the start of every read in it (rule W1 in ../README.md).
//
// Rounds have a window, as log entries do. On a local network one runs at a time, and later readers
// share the next. Where a round takes long, the next begins after a short gap.
type readRounds struct {
	round func(ctx context.Context) (readPoint, *Error)
	ctx   context.Context   // ends with the controller
	note  func(readers int) // called at the start of each round, for metrics

	mu struct {
		sync.Mutex
		open      *sharedRound // takes readers; nil: nobody waits for a round to start
		gathering bool         // a runner is about to close the open round
		running   int          // how many runners there are
		inGap     bool         // the window's gap after the last round is not over
		times     samples      // of rounds that succeeded
		window    window       // zero before the first of them: one round at a time
	}
}

// sharedRound is one round and its readers.
type sharedRound struct {
	readers int           // under mu, until the round is closed
	done    chan struct{} // closed when the result is there
	point   readPoint
	err     *Error
}

// gatherYields is how often a round waits for other goroutines that may bring more readers.
const gatherYields = 4

// wait joins a round and waits for its result, or until ctx ends.
func (b *readRounds) wait(ctx context.Context) (readPoint, *Error) {
	mine := b.join()
	select {
	case <-mine.done:
		return mine.point, mine.err
	case <-ctx.Done():
		return readPoint{}, newError(wire.CodeReadTimeout, "the read was not confirmed by a majority in time: try again")
	}
}

// waitUntimed is wait without a context, which is faster. It is for callers that can wait as long
// as two rounds take, the present one and the next: at most twice ConfirmTimeout.
func (b *readRounds) waitUntimed() (readPoint, *Error) {
	mine := b.join()
	<-mine.done
	return mine.point, mine.err
}

// join adds a reader to the round that starts next.
func (b *readRounds) join() *sharedRound {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.open == nil {
		b.mu.open = &sharedRound{done: make(chan struct{})}
		if b.claimOpenRound() {
			go b.run()
		}
	}
	b.mu.open.readers++
	return b.mu.open
}

// claimOpenRound reports whether the open round is due. Then the caller, who holds mu, must have it
// run.
func (b *readRounds) claimOpenRound() bool {
	hasPlace := b.mu.running == 0 || b.mu.running < b.mu.window.entries && !b.mu.inGap
	if b.mu.open == nil || b.mu.gathering || !hasPlace {
		return false
	}
	b.mu.running++
	b.mu.gathering = true
	return true
}

// run runs rounds as long as they are due. Each takes at most ConfirmTimeout.
func (b *readRounds) run() {
	for isDue := true; isDue; {
		r := b.closeOpenRound()
		b.note(r.readers)
		began := time.Now()
		r.point, r.err = b.round(b.ctx)
		took := time.Since(began)
		close(r.done)
		isDue = b.endRound(took, r.err == nil)
	}
}

// closeOpenRound closes the open round to new readers and returns it. Before that it lets other
// goroutines run, as long as they bring readers: a round costs the same messages for any number of
// readers, and under load most readers are just about to come. When nothing else can run this takes
// no time.
func (b *readRounds) closeOpenRound() *sharedRound {
	b.mu.Lock()
	defer b.mu.Unlock()
	for yields, seen := 0, 0; yields < gatherYields && seen < b.mu.open.readers; yields++ {
		seen = b.mu.open.readers
		b.mu.Unlock()
		runtime.Gosched()
		b.mu.Lock()
	}
	r := b.mu.open
	b.mu.open, b.mu.gathering = nil, false
	if b.mu.window.entries > 1 && !b.mu.inGap {
		b.mu.inGap = true
		time.AfterFunc(b.mu.window.gap, b.endGap)
	}
	return r
}

func (b *readRounds) endGap() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.inGap = false
	if b.claimOpenRound() {
		go b.run()
	}
}

// endRound reports whether the caller must run the next round. The fastest of the recent rounds
// counts as the round trip: the others have also waited for a busy CPU, which more rounds would
// make busier.
func (b *readRounds) endRound(took time.Duration, succeeded bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if succeeded {
		b.mu.times = b.mu.times.with(took)
		b.mu.window = windowFor(slices.Min(b.mu.times), 0)
	}
	b.mu.running--
	return b.claimOpenRound()
}
