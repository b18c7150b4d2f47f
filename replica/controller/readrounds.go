package controller

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// readRounds lets many readers share one ReadIndex round. A round stops accepting readers before it
// begins, so its result is newer than the start of every read that uses it (rule W1 in
// ../README.md).
//
// As with log entries, a window limits how many rounds run at once. On a local network, one round
// runs at a time, and readers that arrive meanwhile share the next round. If rounds take long, they
// overlap, and the next round begins after a short gap.
type readRounds struct {
	round func(ctx context.Context) (readPoint, *Error)
	ctx   context.Context   // ends with the controller
	note  func(readers int) // called at the start of each round, for metrics

	mu struct {
		sync.Mutex
		open      *sharedRound // the round that new readers join; nil if no reader waits for a round to start
		gathering bool         // a goroutine has claimed the open round and is about to close it
		running   int          // the number of goroutines that execute run
		inGap     bool         // less than window.gap has passed since the last round began
		times     samples      // durations of recent successful rounds
		window    window       // zero until a round has succeeded, which allows one round at a time
	}
}

// sharedRound is one round and its readers.
type sharedRound struct {
	readers int           // guarded by readRounds.mu until the round is closed
	done    chan struct{} // closed when point and err are set
	point   readPoint
	err     *Error
}

// gatherYields is how many times at most closeOpenRound yields the CPU, so that more readers can
// join the round.
const gatherYields = 4

// wait joins a round and waits for its result, or until ctx ends.
func (b *readRounds) wait(ctx context.Context) (readPoint, *Error) {
	mine := b.join()
	select {
	case <-mine.done:
		return mine.point, mine.err
	case <-ctx.Done():
		return readPoint{}, newError(wire.CodeReadTimeout,
			"the read was not confirmed by a majority in time: try again")
	}
}

// waitUntimed is a faster variant of wait that has no context. The caller must be able to wait for
// two rounds, the current one and the next, which take at most twice ConfirmTimeout.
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

// claimOpenRound reports whether the open round may start now. If so, the caller is responsible for
// running it. The caller holds mu.
func (b *readRounds) claimOpenRound() bool {
	hasRoom := b.mu.running == 0 || (b.mu.running < b.mu.window.entries && !b.mu.inGap)
	if b.mu.open == nil || b.mu.gathering || !hasRoom {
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

// closeOpenRound closes the open round to new readers and returns it. First it yields to other
// goroutines for as long as that adds readers. This pays off because a round costs the same
// messages for any number of readers, and under load many readers are just about to join. If no
// other goroutine is runnable, yielding takes no time.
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

// endRound updates the window, and reports whether the caller must run the next round. It uses the
// fastest recent round as the round-trip time, because slower rounds include time spent waiting for
// a busy CPU, and running more rounds at once would only add to that load.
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
