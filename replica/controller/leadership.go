package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// startTerm prepares a new leader: it applies an entry of its own term, and in a new shard the Init
// command. Until then it answers no reads, since the commit index of a new leader may be behind
// what the old one has acknowledged.
func (c *Controller) startTerm(r *raft.Raft) {
	term := r.CurrentTerm()
	if r.State() != raft.Leader || c.readyTerm.Load() == term {
		return
	}
	var commands []store.Command
	if _, ok := c.View().Identity(); !ok {
		commands = append(commands, store.Command{Kind: store.CommandInit, Identity: &store.Identity{
			Cluster: c.cfg.Cluster, Shard: store.Shard(c.cfg.Shard), ShardCount: c.cfg.ShardCount, SlotFunction: c.cfg.SlotFunction, IdempotencyBytes: c.cfg.IdempotencyBytes,
		}})
	}
	commands = append(commands, store.Command{Kind: store.CommandTermStart, Node: c.cfg.Node})
	isFirst := c.fromPart && c.View().Index() == 1 // nothing but the first state is applied
	entry := c.appendEntry(nil, store.Entry{Commands: commands})
	future := r.ApplyLog(raftstore.WithCommitIndex(entry, c.View().Index()), c.cfg.Tuning.ElectionTimeout)
	err := c.await(future, c.cfg.Tuning.ProposalTimeout)
	c.noteApply(err)
	if err != nil {
		c.log.Debug("term start not applied", "term", term, "error", err)
		return
	}
	if response, ok := future.Response().(applyResponse); ok && response.err == nil {
		c.readyAt.Store(int64(time.Since(c.started)))
		c.readyTerm.Store(response.term)
		if isFirst {
			c.handover.Store(int64(time.Since(c.cfg.PartSince)))
		}
		c.fsm.changed.fire() // some wait to hear that it leads, see WaitLeader
		c.noteExpiry()
		c.log.Info("leads the shard", "term", response.term, "index", response.index)
	}
}

// Leader returns the node that this one takes for the leader, "" if it knows none.
func (c *Controller) Leader() string {
	if r := c.raft(); r != nil {
		id := followedLeader(r)
		return NodeOf(string(id))
	}
	return ""
}

// followedLeader is the leader that raft names, unless it is a candidate: that never notices when
// the leader is gone (guard G16).
func followedLeader(r *raft.Raft) raft.ServerID {
	_, id := r.LeaderWithID()
	if r.State() == raft.Candidate {
		return ""
	}
	return id
}

// LeaderChanged returns a channel that is closed when this node next hears of another leader, or
// begins to lead. Call it before Leader, then wait. Do not rely on it alone: changes while raft is
// being replaced are not announced.
func (c *Controller) LeaderChanged() <-chan struct{} { return c.leaderChanged.wait() }

// observeLeader makes raft announce new leaders. The filter function does the work, since raft
// calls it from its main loop, after the change. That there is no leader is not announced: raft
// reports it before it changes its state, so a caller would still see the old leader.
func (c *Controller) observeLeader(r *raft.Raft) {
	r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if l, ok := o.Data.(raft.LeaderObservation); ok && l.LeaderID != "" {
			c.leaderChanged.fire()
		}
		return false
	}))
}

// Leading reports whether this node leads its shard and has applied an entry of its term.
func (c *Controller) Leading() bool {
	r := c.raft()
	return r != nil && r.State() == raft.Leader && c.readyTerm.Load() == r.CurrentTerm()
}

// ledFor is how long this node has led, from the first applied entry of its term on; 0 if it does
// not lead.
func (c *Controller) ledFor() time.Duration {
	if !c.Leading() {
		return 0
	}
	return time.Since(c.started) - time.Duration(c.readyAt.Load())
}

// TransferLeadership hands leadership to a voter; "": to the voter with the longest log that could
// lead. It returns when that node leads. It does nothing if that node leads already.
func (c *Controller) TransferLeadership(ctx context.Context, to string) error {
	r := c.raft()
	if r == nil {
		return newError(wire.CodeNotReady, c.notStartedDetail())
	}
	if r.State() != raft.Leader {
		if to != "" && c.Leader() == to {
			return nil
		}
		return c.misdirected()
	}
	if to == c.cfg.Node {
		return nil
	}
	var id string // of the replica on that node
	if to == "" {
		best, err := c.bestSuccessor(ctx, r, r.CurrentTerm())
		if err != nil {
			return err
		}
		id, to = best, NodeOf(best)
	} else if id = voterOn(r, to); id == "" {
		return newError(wire.CodeConflict, fmt.Sprintf("node %s is no voter of shard %s: name one of its members", to, c.shardText))
	} else if !c.canLead(ctx, id) {
		// after two transfers to a node that does not answer, raft refuses all writes until it
		// answers (hashicorp/raft#696)
		return newError(wire.CodeConflict, fmt.Sprintf("node %s is not up or not fit to lead: look at cluster status", to))
	} else if newLinkProbe(c, id).isSlow(ctx) {
		c.slowLeader.avoided.add(id)
		return newError(wire.CodeConflict, fmt.Sprintf("the link of node %s is very slow: repair it, or name another node", to))
	}
	c.writeElapsedTime(ctx)
	defer c.stayAwake()()
	resume := c.proposer.pauseForTransfer(ctx)
	defer resume()
	start := time.Now()
	err := c.await(r.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id)), 3*c.cfg.Tuning.ElectionTimeout)
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return newError(wire.CodeConflict, fmt.Sprintf("leadership could not be handed to %s (%v): try again", to, err))
	}
	if err != nil { // the other may have been told to take over
		return newError(wire.CodeUnknownOutcome, fmt.Sprintf("leadership may or may not go to %s (%v): look at cluster status", to, err))
	}
	// This node has stepped down. In a moment it can name the next leader to the writes that wait.
	defer time.AfterFunc(c.cfg.Tuning.ElectionTimeout/10, resume).Stop()
	if _, err := c.waitFor(ctx, func() bool { return c.Leader() == to }); err != nil {
		return newError(wire.CodeUnknownOutcome, fmt.Sprintf("node %s did not become leader in time, and still may: look at cluster status", to))
	}
	c.log.Info("handed over leadership", "to", to, "took", time.Since(start))
	return nil
}

// waitFor polls a condition that raft does not announce, until ctx ends.
func (c *Controller) waitFor(ctx context.Context, holds func() bool) (time.Duration, error) {
	start := time.Now()
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for !holds() {
		select {
		case <-ctx.Done():
			return time.Since(start), ctx.Err()
		case <-c.closed:
			return time.Since(start), errClosing
		case <-ticker.C:
		}
	}
	return time.Since(start), nil
}

// voterOn returns the id of the voter on a node; "" if there is none.
func voterOn(r *raft.Raft, node string) (id string) {
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if NodeOf(string(s.ID)) == node && s.Suffrage == raft.Voter {
			id = string(s.ID) // the last one: an earlier one has lost its disk, and is being replaced
		}
	}
	return id
}

// canLead asks a member whether it could lead.
func (c *Controller) canLead(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	reply, ok := c.controlPeer(id).call(ctx, controlFrame{kind: controlStatus})
	return ok && reply.answer == controlYes
}

// bestSuccessor asks all voters and returns the one with the longest log among those that could
// lead and are in this term. It decides by the answers that arrive within ConfirmTimeout. If a
// voter is in a later term it returns an error: this leader is deposed.
func (c *Controller) bestSuccessor(ctx context.Context, r *raft.Raft, term uint64) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	type answer struct {
		id    string
		reply controlFrame
		ok    bool
	}
	others := c.others()
	answers := make(chan answer, len(others))
	for _, p := range others {
		p.send(controlFrame{kind: controlStatus}, func(reply controlFrame, ok bool) { answers <- answer{p.id, reply, ok} })
	}
	best, longest := "", uint64(0) // the replica with the longest log, and its last index
	for range others {
		select {
		case a := <-answers:
			if a.ok && a.reply.term > term {
				return "", newError(wire.CodeConflict, fmt.Sprintf("node %s is of a later term of shard %s: look at cluster status", NodeOf(a.id), c.shardText))
			}
			couldLead := a.ok && a.reply.answer == controlYes && a.reply.term == term
			if c.slowLeader.avoided.has(a.id) {
				a.reply.index = 0 // the last choice
			}
			if couldLead && (best == "" || a.reply.index > longest) {
				best, longest = a.id, a.reply.index
			}
		case <-ctx.Done():
		}
	}
	if best == "" {
		return "", newError(wire.CodeConflict, "no other voter of shard "+c.shardText+" is up and fit to lead")
	}
	return best, nil
}
