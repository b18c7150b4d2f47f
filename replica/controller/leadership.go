package controller

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// leadership starts each term that this replica leads, and hands leadership over.
type leadership struct {
	*env
	role       *role
	fsm        *fsm
	proposer   *proposer
	queue      *proposalQueue
	expiry     *expiry
	peers      *controlPeers
	successors *successors
	// nanoseconds for which the slots of a shard that was made by a split took no writes, if this
	// replica was its first leader
	handover atomic.Int64
}

// run starts each term that this node leads. It looks at raft's state and term;
// LeaderCh only wakes it early, since that channel drops all but the newest change.
func (l *leadership) run() {
	for {
		var changed <-chan bool
		again := l.cfg.pollInterval()
		if r := l.guard.Raft(); r != nil {
			l.startTerm(r)
			changed = r.LeaderCh()
			if r.State() != raft.Leader || l.role.leading() {
				again = await.UntilBeat(5 * again)
			}
		}
		select {
		case <-changed:
		case <-time.After(again):
		case <-l.ctx.Done():
			return
		}
	}
}

// startTerm prepares a new leader: it applies an entry of its own term, and in a new shard the Init
// command. Until then it answers no reads, since the commit index of a new leader may be behind
// what the old one has acknowledged.
func (l *leadership) startTerm(r *raft.Raft) {
	term := r.CurrentTerm()
	if r.State() != raft.Leader || l.role.readyTerm.Load() == term {
		return
	}
	var commands []store.Command
	if _, ok := l.fsm.view().Identity(); !ok {
		commands = append(commands, store.Command{Kind: store.CommandInit, Identity: &store.Identity{
			Cluster: l.cfg.Cluster, Shard: l.cfg.Shard, ShardCount: l.cfg.ShardCount, SlotFunction: l.cfg.SlotFunction, IdempotencyBytes: l.cfg.IdempotencyBytes,
		}})
		if l.cfg.Shard == 0 && l.cfg.FirstSettings != nil { // in one entry: no table is ever without them
			commands = append(commands, store.Command{Kind: store.CommandInitSettings, Settings: l.cfg.FirstSettings})
		}
	}
	commands = append(commands, store.Command{Kind: store.CommandTermStart, Node: l.cfg.Node})
	isFirst := l.fromSplit && l.fsm.view().Index() == 1 // nothing but the first state is applied
	entry := l.proposer.appendEntry(nil, store.Entry{Commands: commands})
	future := r.ApplyLog(raftstore.WithCommitIndex(entry, l.fsm.view().Index()), l.cfg.Tuning.ElectionTimeout)
	err := l.guard.Await(future, l.cfg.Tuning.ProposalTimeout)
	l.guard.NoteApply(err)
	if err != nil {
		l.log.Debug("term start not applied", "term", term, "error", err)
		return
	}
	if response, ok := future.Response().(applyResponse); ok && response.err == nil {
		l.role.readyAt.Store(int64(time.Since(l.started)))
		l.role.readyTerm.Store(response.term)
		if isFirst {
			l.handover.Store(int64(time.Since(l.cfg.SplitAt)))
		}
		l.fsm.changed.Fire() // some wait to hear that it leads, see WaitLeader
		l.fsm.alarm.due.Send()
		l.log.Info("leads the shard", "term", response.term, "index", response.index)
	}
}

func (l *leadership) transfer(ctx context.Context, to string) error {
	r := l.guard.Raft()
	if r == nil {
		return newError(wire.CodeNotReady, l.cfg.notStartedDetail())
	}
	if r.State() != raft.Leader {
		if to != "" && l.role.leader() == to {
			return nil
		}
		return l.role.misdirected()
	}
	if to == l.cfg.Node {
		return nil
	}
	id, err := l.chooseSuccessor(ctx, r, to)
	if err != nil {
		return err
	}
	to = kv.NodeOf(id)
	l.expiry.writeElapsedTime(ctx)
	defer l.guard.Traffic.StayAwake()()
	resume := l.queue.pauseForTransfer(ctx)
	defer resume()
	start := time.Now()
	err = l.guard.Await(r.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id)), 3*l.cfg.Tuning.ElectionTimeout)
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return newError(wire.CodeConflict, fmt.Sprintf("leadership could not be handed to %s (%v): try again", to, err))
	}
	if err != nil { // the other may have been told to take over
		return newError(wire.CodeUnknownOutcome, fmt.Sprintf("leadership may or may not go to %s (%v): look at cluster status", to, err))
	}
	// This node has stepped down. In a moment it can name the next leader to the writes that wait.
	defer time.AfterFunc(l.cfg.Tuning.ElectionTimeout/10, resume).Stop()
	if !l.role.awaitLeader(ctx, to) {
		return newError(wire.CodeUnknownOutcome, fmt.Sprintf("node %s did not become leader in time, and still may: look at cluster status", to))
	}
	l.log.Info("handed over leadership", "to", to, "took", time.Since(start))
	return nil
}

// chooseSuccessor returns the voter on the node to, if it is fit to lead; for "" the best voter.
func (l *leadership) chooseSuccessor(ctx context.Context, r *raft.Raft, to string) (string, error) {
	if to == "" {
		return l.successors.best(ctx, r.CurrentTerm())
	}
	id := voterOn(r, to)
	if id == "" {
		return "", newError(wire.CodeConflict, fmt.Sprintf("node %s is no voter of shard %s: name one of its members", to, l.shardText))
	}
	if !l.peers.canLead(ctx, id) {
		// after two transfers to a node that does not answer, raft refuses all writes until it
		// answers (hashicorp/raft#696)
		return "", newError(wire.CodeConflict, fmt.Sprintf("node %s is not up or not fit to lead: look at cluster status", to))
	}
	if l.peers.newLinkProbe(id).isSlow(ctx) {
		l.successors.avoided.add(id)
		return "", newError(wire.CodeConflict, fmt.Sprintf("the link of node %s is very slow: repair it, or name another node", to))
	}
	return id, nil
}

// voterOn returns the id of the voter on a node; "" if there is none.
func voterOn(r *raft.Raft, node string) (id string) {
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if kv.NodeOf(string(s.ID)) == node && s.Suffrage == raft.Voter {
			id = string(s.ID) // the last one: an earlier one has lost its disk, and is being replaced
		}
	}
	return id
}
