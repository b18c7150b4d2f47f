package controller

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
)

// A leader whose disk fails or stalls sends no more messages (guard G7), and the others would elect
// a new leader after --heartbeat-timeout. To save that time, it first tells the best of them to
// start an election now, by raft's TimeoutNow message. It can't use raft's own leadership transfer:
// that needs raft's main loop, which waits for the disk, and first replicates entries.
//
// The message can't harm the data, since the others still compare logs before they vote. But it
// could depose a healthy leader, or make leaders follow each other quickly while all disks are
// slow. Therefore
//
//   - a leader sends it once in a term, and only if an entry of its term was applied: so each term
//     makes progress;
//   - if no write has failed yet, only a leader of more than 2 x DiskStallTimeout sends it;
//   - it is not sent if no write is slow any more once the successor is chosen: that node may lack
//     the entry that was slow, and would depose the leader without winning the election;
//   - only a voter of the same term gets it, and nobody if some voter is in a later term: the
//     sender may have been paused, and not know of a later leader;
//   - a node that follows a leader, or leads, ignores it from others (rejectTimeoutNow).
//
// If the message is lost, or the election fails, the others time out as usual.

// sendTimeoutNow tells another voter to take over, if this node leads. It returns at once; the work
// goes on in a goroutine for at most HeartbeatTimeout/4 and two RPCTimeouts, and Close does not
// wait for it.
func (c *Controller) sendTimeoutNow() { c.sendTimeoutNowIf(func() bool { return true }) }

// sendTimeoutNowIf is sendTimeoutNow, but asks isNeeded when the successor is chosen.
func (c *Controller) sendTimeoutNowIf(isNeeded func() bool) {
	g := c.group.Load()
	if g == nil {
		return
	}
	r, term := g.raft(), c.readyTerm.Load()
	if r == nil || !c.Leading() {
		return
	}
	for last := c.timeoutNowTerm.Load(); ; last = c.timeoutNowTerm.Load() {
		if last >= term {
			return
		}
		if c.timeoutNowTerm.CompareAndSwap(last, term) {
			break
		}
	}
	go c.tellBestSuccessor(g, r, term, isNeeded)
}

func (c *Controller) isDiskSlowOrFull() bool {
	return c.disk.Slow() || c.disk.State() == raftstore.DiskFull
}

func (c *Controller) tellBestSuccessor(g *group, r *raft.Raft, term uint64, isNeeded func() bool) {
	start := time.Now()
	// after that the first follower times out by itself
	soon := c.cfg.Tuning.HeartbeatTimeout / staggerDivisor
	ctx, cancel := context.WithTimeout(c.ctx, soon)
	defer cancel()
	to, err := c.bestSuccessor(ctx, r, term)
	if !isNeeded() {
		c.timeoutNowTerm.CompareAndSwap(term, term-1) // the next slow write may need it
		c.log.Info("a log write was slow, but has ended: this node goes on leading", "term", term)
		return
	}
	if err == nil {
		self := raft.ServerID(c.cfg.ID)
		request := raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(self), Addr: g.transport.EncodePeer(self, g.transport.LocalAddr()),
		}}
		err = retryQuickFailure(soon, func() error {
			return g.transport.TimeoutNow(raft.ServerID(to), raft.ServerAddress(to), &request, &raft.TimeoutNowResponse{})
		})
	}
	if err != nil {
		c.log.Warn("this leader's disk is not ok, and no other node could be told to take over: they elect a new leader after --heartbeat-timeout", "term", term, "error", err)
		return
	}
	c.log.Info("this leader's disk is not ok: another node was told to take over", "term", term, "to", to, "took", time.Since(start))
}

// rejectTimeoutNow answers a TimeoutNow with an error if its sender is not the leader that this
// node follows, or if this node leads. Raft would obey anybody, and a late message would depose the
// new leader.
func (t *raftTransport) rejectTimeoutNow(rpc raft.RPC) bool {
	request, ok := rpc.Command.(*raft.TimeoutNowRequest)
	if !ok {
		return false
	}
	leader := followedLeader(t.g.raft())
	if leader == "" || leader == raft.ServerID(request.ID) {
		return false
	}
	t.g.c.log.Info("ignored a request to start an election: it is not from the leader", "by", string(request.ID), "leader", string(leader))
	rpc.Respond(nil, errNotLeader)
	return true
}
