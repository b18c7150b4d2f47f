package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/await"
)

// waitingWrites returns a queue with some writes that wait.
func waitingWrites(scheduler *ProposalScheduler, writes int) *proposalQueue {
	b := &proposalQueue{env: &env{cfg: Config{Tuning: DefaultTuning(), Scheduler: scheduler}}, due: await.NewSignal()}
	for range writes {
		b.enqueue(&Proposal{size: 100, done: make(chan struct{})})
	}
	return b
}

// woken reports whether the proposer was told to look again, and takes the token.
func woken(b *proposalQueue) bool {
	select {
	case <-b.due:
		return true
	default:
		return false
	}
}

// TestLeadersOfNodeTakeTurns: while one shard's entry is written, another collects writes.
func TestLeadersOfNodeTakeTurns(t *testing.T) { synctest.Test(t, testLeadersOfNodeTakeTurns) }

func testLeadersOfNodeTakeTurns(t *testing.T) {
	scheduler := new(ProposalScheduler)
	first, second := waitingWrites(scheduler, 1), waitingWrites(scheduler, 1)
	woken(second)
	if got := len(first.take()); got != 1 {
		t.Fatalf("the first takes %d writes, want 1", got)
	}
	if got := len(second.take()); got != 0 {
		t.Fatalf("the second takes %d writes beside the first", got)
	}
	second.enqueue(&Proposal{size: 100, done: make(chan struct{})})
	first.enqueue(&Proposal{size: 100, done: make(chan struct{})})
	if woken(second) {
		t.Error("each write wakes the second, though it waits for its turn")
	}
	if got := len(first.take()); got != 0 {
		t.Errorf("the first takes %d more writes while the second waits", got)
	}
	first.entryDone()
	if got := len(second.take()); !woken(second) || got != 2 {
		t.Errorf("after the first entry the second takes %d writes, want 2", got)
	}
}

// TestTurnsDoNotSlowOneLeader: a full entry never waits.
func TestTurnsDoNotSlowOneLeader(t *testing.T) {
	scheduler := new(ProposalScheduler)
	alone := waitingWrites(scheduler, 1)
	alone.take()
	full := waitingWrites(scheduler, DefaultTuning().BatchOperations)
	if got := len(full.take()); got != DefaultTuning().BatchOperations {
		t.Errorf("%d writes that fill an entry are taken", got)
	}
}

// TestWaitForTurnIsBounded: the entries of shards without a majority do not end. However many there
// are, no leader waits longer than turnWait.
func TestWaitForTurnIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scheduler := new(ProposalScheduler)
		waitingWrites(scheduler, 1).take()
		var others []*proposalQueue
		for range 20 {
			others = append(others, waitingWrites(scheduler, 0))
		}
		for round := range 2 {
			for i, other := range others {
				other.enqueue(&Proposal{size: 100, done: make(chan struct{})})
				if woken(other); other.take() != nil {
					t.Fatalf("round %d: leader %d does not wait for its turn", round, i)
				}
			}
			time.Sleep(turnWait)
			synctest.Wait()
			for i, other := range others {
				if !woken(other) || len(other.take()) != 1 {
					t.Fatalf("round %d: leader %d still waits", round, i)
				}
				other.mu.inFlight = 0 // or the next entry would wait for this one
			}
		}
	})
}

// TestTurnThatIsNotUsedGoesOn: a leader's writes were cancelled, or have left in a full entry.
func TestTurnThatIsNotUsedGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scheduler := new(ProposalScheduler)
		cancelled := waitingWrites(scheduler, 1)
		cancelled.mu.queue[0].state.Store(proposalCancelled)
		cancelled.take()
		first, emptied, last := waitingWrites(scheduler, 1), waitingWrites(scheduler, 1), waitingWrites(scheduler, 1)
		if len(first.take()) != 1 {
			t.Fatal("a leader without an entry keeps the turn")
		}
		emptied.take()
		last.take()
		for range DefaultTuning().BatchOperations - 1 {
			emptied.enqueue(&Proposal{size: 100, done: make(chan struct{})})
		}
		emptied.take()
		woken(last)
		if first.entryDone(); !woken(last) {
			t.Error("the turn is free, and a leader still waits")
		}
	})
}
