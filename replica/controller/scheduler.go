package controller

import (
	"slices"
	"sync"
	"time"
)

// ProposalScheduler makes the leaders on one node propose log entries one after the other. While
// the entry of one is written, the others collect more writes for their next one. So a node with
// many shards writes fewer and larger entries: with 12 shards on three nodes that gave half as many
// puts again.
//
// Leaders with a window of several entries take no turns: they would wait for the network.
//
// It is only about speed. No leader waits longer than turnWait, however many others there are and
// however long their entries take. The zero value is ready to use.
type ProposalScheduler struct {
	mu      sync.Mutex
	holder  *proposalQueue   // whose entry is being written; nil: nobody's
	waiting []*proposalQueue // in the order in which they came
}

// turnWait is longer than the entries of a few shards take on a busy machine. With 40 ms, 12 shards
// took a tenth fewer puts.
const turnWait = 100 * time.Millisecond

// take reports whether q may propose an entry now. Otherwise turnCame tells q when to try again.
// The same leader may take the next turn, too, while nobody else waits. One that is overdue takes
// the turn from its holder.
func (s *ProposalScheduler) take(q *proposalQueue, isOverdue bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isOverdue || s.holder == nil || s.holder == q && len(s.waiting) == 0 {
		s.holder = q
		s.waiting = slices.DeleteFunc(s.waiting, func(other *proposalQueue) bool { return other == q })
		return true
	}
	if !slices.Contains(s.waiting, q) {
		s.waiting = append(s.waiting, q)
	}
	return false
}

// pass ends the turn of q, if it has it or the turn is free. The next one tries.
func (s *ProposalScheduler) pass(q *proposalQueue) {
	s.mu.Lock()
	if s.holder != q && s.holder != nil {
		s.mu.Unlock()
		return
	}
	s.holder = nil
	var next *proposalQueue
	if len(s.waiting) > 0 {
		next = s.waiting[0]
		s.waiting = slices.Delete(s.waiting, 0, 1)
	}
	s.mu.Unlock()
	if next != nil && !next.turnCame(false) {
		s.pass(next)
	}
}

// turnState is what a queue knows of its wait for a turn.
type turnState struct {
	waits     bool        // until turnCame
	isTimed   bool        // timer was started, and no turn was taken since
	isOverdue bool        // timer has ended
	timer     *time.Timer // of turnWait
}

// takeTurn reports whether the next entry may be proposed now. The caller holds mu.
func (q *proposalQueue) takeTurn() bool {
	turn := &q.mu.turn
	if q.cfg.Scheduler.take(q, turn.isOverdue) {
		if turn.isTimed {
			turn.timer.Stop()
		}
		turn.isTimed, turn.isOverdue = false, false
		return true
	}
	switch {
	case turn.timer == nil:
		turn.timer = time.AfterFunc(turnWait, func() { q.turnCame(true) })
	case !turn.isTimed:
		turn.timer.Reset(turnWait)
	}
	turn.waits, turn.isTimed = true, true
	return false
}

// turnCame is called when this leader may try again to take its turn. It reports whether it will:
// its writes may have left in a full entry meanwhile.
func (q *proposalQueue) turnCame(isOverdue bool) (willTry bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.turn.waits = false
	q.mu.turn.isOverdue = q.mu.turn.isOverdue || isOverdue
	q.signal()
	return q.mayPropose()
}
