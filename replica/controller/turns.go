package controller

import (
	"slices"
	"sync"
	"time"
)

// Turns makes the leaders on one node propose log entries one after the other. While the entry of
// one is written, the others collect more writes for their next one. So a node with many shards
// writes fewer and larger entries: with 12 shards on three nodes that gave half as many puts again.
//
// It is only about speed. No leader waits longer than turnWait, however many others there are and
// however long their entries take. The zero value is ready to use.
type Turns struct {
	mu      sync.Mutex
	holder  *proposer   // whose entry is being written; nil: nobody's
	waiting []*proposer // in the order in which they came
}

// turnWait is longer than the entries of a few shards take on a busy machine. With 40 ms, 12 shards
// took a tenth fewer puts.
const turnWait = 100 * time.Millisecond

// take reports whether b may propose an entry now. Otherwise turnCame tells b when to try again.
// The same leader may take the next turn, too, while nobody else waits. One that is overdue takes
// the turn from its holder.
func (t *Turns) take(b *proposer, isOverdue bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if isOverdue || t.holder == nil || t.holder == b && len(t.waiting) == 0 {
		t.holder = b
		t.waiting = slices.DeleteFunc(t.waiting, func(other *proposer) bool { return other == b })
		return true
	}
	if !slices.Contains(t.waiting, b) {
		t.waiting = append(t.waiting, b)
	}
	return false
}

// pass ends the turn of b, if it has it or the turn is free. The next one tries.
func (t *Turns) pass(b *proposer) {
	t.mu.Lock()
	if t.holder != b && t.holder != nil {
		t.mu.Unlock()
		return
	}
	t.holder = nil
	var next *proposer
	if len(t.waiting) > 0 {
		next = t.waiting[0]
		t.waiting = slices.Delete(t.waiting, 0, 1)
	}
	t.mu.Unlock()
	if next != nil && !next.turnCame(false) {
		t.pass(next)
	}
}

// turnState is what a proposer knows of its wait for a turn.
type turnState struct {
	waits     bool        // until turnCame
	isTimed   bool        // timer was started, and no turn was taken since
	isOverdue bool        // timer has ended
	timer     *time.Timer // of turnWait
}

// takeTurn reports whether the next entry may be proposed now. The caller holds mu.
func (b *proposer) takeTurn() bool {
	turn := &b.mu.turn
	if b.c.cfg.Turns.take(b, turn.isOverdue) {
		if turn.isTimed {
			turn.timer.Stop()
		}
		turn.isTimed, turn.isOverdue = false, false
		return true
	}
	switch {
	case turn.timer == nil:
		turn.timer = time.AfterFunc(turnWait, func() { b.turnCame(true) })
	case !turn.isTimed:
		turn.timer.Reset(turnWait)
	}
	turn.waits, turn.isTimed = true, true
	return false
}

// turnCame is called when this leader may try again to take its turn. It reports whether it will:
// its writes may have left in a full entry meanwhile.
func (b *proposer) turnCame(isOverdue bool) (willTry bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.turn.waits = false
	b.mu.turn.isOverdue = b.mu.turn.isOverdue || isOverdue
	b.signal()
	return b.mayPropose()
}
