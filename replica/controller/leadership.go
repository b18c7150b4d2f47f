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

// leadership initializes each term in which this replica is the leader, and transfers leadership to
// other replicas.
type leadership struct {
	*env
	role       *role
	fsm        *fsm
	proposer   *proposer
	queue      *proposalQueue
	expiry     *expiry
	peers      *controlPeers
	successors *successors
	// handover is set only in the first leader of a shard that was created by a split. It is the
	// time, in nanoseconds, for which the moved keys could not be written.
	handover atomic.Int64
}

// run calls startTerm whenever this replica becomes the leader. It polls raft's state and term, and
// uses LeaderCh only to wake up early, because that channel drops all but the newest change.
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

// startTerm prepares a new leader by applying an entry of its own term. In a new shard, that entry
// also contains the Init command. Until then the leader answers no linearizable reads, because its
// commit index may be lower than what the previous leader has acknowledged.
func (l *leadership) startTerm(r *raft.Raft) {
	term := r.CurrentTerm()
	if r.State() != raft.Leader || l.role.readyTerm.Load() == term {
		return
	}
	var commands []store.Command
	if _, ok := l.fsm.view().Identity(); !ok {
		commands = append(commands, store.Command{Kind: store.CommandInit, Identity: &store.Identity{
			Cluster:          l.cfg.Cluster,
			Shard:            l.cfg.Shard,
			ShardCount:       l.cfg.ShardCount,
			SlotFunction:     l.cfg.SlotFunction,
			WriterBytes:      l.cfg.IdempotencyBytes / 2,
			IdempotencyBytes: l.cfg.IdempotencyBytes / 2,
		}})
		// in the same entry as Init, so that the table never exists without its settings
		if l.cfg.Shard == 0 && l.cfg.FirstSettings != nil {
			commands = append(commands, store.Command{Kind: store.CommandInitSettings, Settings: l.cfg.FirstSettings})
		}
	}
	commands = append(commands, store.Command{Kind: store.CommandTermStart, Node: l.cfg.Node})
	isFirst := l.fromSplit && l.fsm.view().Index() == 1 // only the initial state from the split has been applied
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
		l.fsm.changed.Fire() // wake the callers of WaitLeader
		l.fsm.alarm.due.Send()
		l.proposer.notices.schedule(response.term, response.index)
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
	err = l.guard.Await(r.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id)),
		3*l.cfg.Tuning.ElectionTimeout)
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return newError(wire.CodeConflict, fmt.Sprintf("leadership could not be handed to %s (%v): try again", to, err))
	}
	if err != nil { // the successor may already have been told to take over
		return newError(wire.CodeUnknownOutcome,
			fmt.Sprintf("leadership may or may not go to %s (%v): look at cluster status", to, err))
	}
	// This node has stepped down. Keep the queued writes waiting a little longer, so that their
	// refusal can name the new leader.
	defer time.AfterFunc(l.cfg.Tuning.ElectionTimeout/10, resume).Stop()
	if !l.role.awaitLeader(ctx, to) {
		return newError(wire.CodeUnknownOutcome,
			fmt.Sprintf("node %s did not become leader in time, and still may: look at cluster status", to))
	}
	l.log.Info("handed over leadership", "to", to, "took", time.Since(start))
	return nil
}

// chooseSuccessor returns the id of the voter on the node named to, or an error if that voter is
// not fit to lead. If to is "", it returns the best voter.
func (l *leadership) chooseSuccessor(ctx context.Context, r *raft.Raft, to string) (string, error) {
	if to == "" {
		return l.successors.best(ctx, r.CurrentTerm())
	}
	id := voterOn(r, to)
	if id == "" {
		return "", newError(wire.CodeConflict,
			fmt.Sprintf("node %s is not a voter of shard %s: name one of its members", to, l.shardText))
	}
	if !l.peers.canLead(ctx, id) {
		// Do not even try: after two transfers to a node that does not answer, raft refuses all
		// writes until that node answers (hashicorp/raft#696).
		return "", newError(wire.CodeConflict,
			fmt.Sprintf("node %s is not up or not fit to lead: look at cluster status", to))
	}
	if l.peers.newLinkProbe(id).isSlow(ctx) {
		l.successors.avoided.add(id)
		return "", newError(wire.CodeConflict,
			fmt.Sprintf("the link of node %s is very slow: repair it, or name another node", to))
	}
	return id, nil
}

// voterOn returns the id of the voter on a node; "" if there is none.
func voterOn(r *raft.Raft, node string) (id string) {
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if kv.NodeOf(string(s.ID)) == node && s.Suffrage == raft.Voter {
			// take the last match: an earlier replica on this node has lost its disk and is being
			// replaced
			id = string(s.ID)
		}
	}
	return id
}
