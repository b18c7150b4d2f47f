package controller

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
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
// true: the leader has just answered, and a majority has confirmed it. A leader that commits
// nothing new causes no such message, so followers still notice one that hangs.
type commitPoints struct {
	newest atomic.Pointer[commitPoint] // that raft may not know yet; nil: none
	wake   chan struct{}               // has a token when passCommitPoints should look again
}

// learn remembers a commit point and wakes passCommitPoints.
func (p *commitPoints) learn(point commitPoint) {
	p.newest.Store(&point)
	p.wakeUp()
}

// stored is called after each write to the log: the entry at the commit point may be there now.
func (p *commitPoints) stored() {
	if p.newest.Load() != nil {
		p.wakeUp()
	}
}

func (p *commitPoints) wakeUp() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// passCommitPoints gives commit points to raft until the controller closes. If the entry has not
// arrived yet, or another one is still in its place, it tries again after the next write to the
// log.
func (c *Controller) passCommitPoints() {
	for {
		select {
		case <-c.commits.wake:
		case <-c.closed:
			return
		}
		g, point := c.group.Load(), c.commits.newest.Load()
		if g == nil || point == nil { // g is nil while the raft instance is being replaced
			continue
		}
		if r := g.raft(); r.CommitIndex() >= point.index || r.CurrentTerm() > point.term || c.View().Index() >= point.index {
			c.commits.newest.CompareAndSwap(point, nil)
			continue
		}
		if c.stores.Log.Stored() < point.index || c.slowLeader.refused.is(point.term) {
			continue
		}
		select {
		// nobody reads raft's answer: the next round of this loop sees whether the entry is
		// committed
		case g.transport.inbound <- raft.RPC{Command: point.message(), RespChan: make(chan raft.RPCResponse, 1)}:
		case <-g.stop:
		case <-c.closed:
			return
		}
	}
}

// message is what the leader would send to a follower that has all entries up to the point.
func (p *commitPoint) message() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		// addresses are replica ids
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(p.leader), Addr: []byte(p.leader)},
		Term:      p.term, PrevLogEntry: p.index, PrevLogTerm: p.term, LeaderCommitIndex: p.index,
	}
}
