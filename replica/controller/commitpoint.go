package controller

import (
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// commitPoint is what a follower learns from the leader's answer to a ReadIndex request, or from a
// commit notice: the entry at index is committed, and it was written in the leader's own term. This
// remains true even if the leader changes.
type commitPoint struct {
	leader      string
	term, index uint64
}

// commitPoints passes a commit index to the local raft instance as soon as the replica has learned
// it from the leader. Otherwise a follower would learn it only from the leader's next message. In
// an idle shard that takes up to two commit timeouts, and every read or watch that directly follows
// a write would wait that long.
//
// commitPoints gives raft an empty AppendEntries message, which the leader itself could have sent
// at that moment. Raft's normal checks therefore apply: it compares the term of the entry before it
// commits anything, and it refuses the message if the leader was deposed. Raft also treats the
// message as a sign that the leader is alive, which is correct because the leader has just been
// heard from. A leader that commits nothing new causes no such messages, so followers still notice
// a leader that hangs.
type commitPoints struct {
	*env
	fsm     *fsm
	refused *timedTerm                  // the term of a slow leader whose messages are refused
	newest  atomic.Pointer[commitPoint] // the newest point that raft may not know yet, or nil
	due     await.Signal                // wakes run
}

// learn remembers a commit point, unless a later point is known, and wakes run.
func (p *commitPoints) learn(point commitPoint) {
	for known := p.newest.Load(); known == nil || known.index <= point.index; known = p.newest.Load() {
		if p.newest.CompareAndSwap(known, &point) {
			break
		}
	}
	p.due.Send()
}

// stored is called after each write to the log. It wakes run, because the entry at the commit point
// may just have arrived.
func (p *commitPoints) stored() {
	if p.newest.Load() != nil {
		p.due.Send()
	}
}

// run passes commit points to raft until the controller closes. If the log does not have the
// committed entry yet, or still has a conflicting entry at that index, run tries again after the
// next write to the log.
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
		r := instance.Raft()
		if r.CommitIndex() >= point.index || r.CurrentTerm() > point.term || p.fsm.view().Index() >= point.index {
			p.newest.CompareAndSwap(point, nil)
			continue
		}
		if p.stores.Log.Stored() < point.index || p.refused.is(point.term) {
			continue
		}
		instance.Deliver(p.ctx, point.message()) // the next pass sees whether the entry is committed
	}
}

// message returns the AppendEntries request that the leader would send to a follower that already
// has all entries up to the commit point.
func (p *commitPoint) message() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: raftguard.Header(p.leader),
		Term:      p.term, PrevLogEntry: p.index, PrevLogTerm: p.term, LeaderCommitIndex: p.index,
	}
}
