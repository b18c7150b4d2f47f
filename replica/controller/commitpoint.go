package controller

import (
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// commitPoint is what a leader's answer to a ReadIndex request tells about the log: the entry at
// index is committed, and of the leader's own term. That stays true whoever leads later.
type commitPoint struct {
	leader      string
	term, index uint64
}

// commitPoints tells this node's raft what is committed, as soon as a read has learnt it from the
// leader. Otherwise a follower hears of it only with the leader's next message, up to two commit
// timeouts later if nobody writes, and each read right after a write would wait that long.
//
// Raft gets the message without entries that the leader could have sent at that moment. So raft's
// own rules decide: it compares the term of the entry before it commits anything, and refuses the
// message of a deposed leader. Raft also takes it for a sign that the leader is alive. That is
// true: the leader has just answered, and a majority is in its term. A leader that commits
// nothing new causes no such message, so followers still notice one that hangs.
type commitPoints struct {
	*env
	fsm     *fsm
	refused *timedTerm                  // the term of a slow leader whose messages are refused
	newest  atomic.Pointer[commitPoint] // that raft may not know yet; nil: none
	due     await.Signal                // run should look again
}

// learn remembers a commit point and wakes run.
func (p *commitPoints) learn(point commitPoint) {
	p.newest.Store(&point)
	p.due.Send()
}

// stored is called after each write to the log: the entry at the commit point may be there now.
func (p *commitPoints) stored() {
	if p.newest.Load() != nil {
		p.due.Send()
	}
}

// run gives commit points to raft until the controller closes. If the entry has not
// arrived yet, or another one is still in its place, it tries again after the next write to the
// log.
func (p *commitPoints) run() {
	for {
		select {
		case <-p.due:
		case <-p.ctx.Done():
			return
		}
		instance, point := p.guard.Instance(), p.newest.Load()
		if instance == nil || point == nil { // instance is nil while the raft instance is being replaced
			continue
		}
		if r := instance.Raft(); r.CommitIndex() >= point.index || r.CurrentTerm() > point.term || p.fsm.view().Index() >= point.index {
			p.newest.CompareAndSwap(point, nil)
			continue
		}
		if p.stores.Log.Stored() < point.index || p.refused.is(point.term) {
			continue
		}
		instance.Deliver(p.ctx, point.message()) // the next pass sees whether the entry is committed
	}
}

// message is what the leader would send to a follower that has all entries up to the point.
func (p *commitPoint) message() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: raftguard.Header(p.leader),
		Term:      p.term, PrevLogEntry: p.index, PrevLogTerm: p.term, LeaderCommitIndex: p.index,
	}
}
