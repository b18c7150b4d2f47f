package controller

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// readPoint is the result of a ReadIndex round. Every entry that was committed at the time started
// has an index of at most index. The entry at index was written and committed by the leader of
// term.
type readPoint struct {
	term, index uint64
	started     time.Time // monotonic, taken before the round began
}

// readIndex finds out which log index a linearizable read must wait for. ../README.md states the
// rules W1 to W6 and explains why they make reads linearizable.
type readIndex struct {
	*env
	role                       *role
	fsm                        *fsm
	peers                      *controlPeers
	commits                    *commitPoints
	leaderReads, followerReads *readRounds
}

// await joins the next ReadIndex round and returns its result. The leader runs the round itself; a
// follower's round asks the leader. await gives up at end, or, if end is zero, when ctx ends.
func (ri *readIndex) await(ctx context.Context, end time.Time) (readPoint, *Error) {
	rounds := ri.followerReads
	if r := ri.guard.Raft(); r != nil && r.State() == raft.Leader {
		rounds = ri.leaderReads
	}
	// Most reads need no timer, because the current round and the next one together take at most
	// two confirm timeouts. The price is that a read whose client has disconnected keeps waiting
	// for up to that long.
	if _, limited := ctx.Deadline(); !limited && !end.IsZero() && time.Until(end) >= 2*ri.cfg.Tuning.ConfirmTimeout {
		return rounds.waitUntimed()
	}
	ctx, cancel := until(ctx, end)
	defer cancel()
	return rounds.wait(ctx)
}

// leaderRound runs ReadIndex on the leader (section 6.4 of Ongaro's dissertation). It replaces
// raft's VerifyLeader, which wrongly counts acknowledgements that were sent before the read, and
// those of non-voters (guard G2, stale leader check).
func (ri *readIndex) leaderRound(ctx context.Context) (readPoint, *Error) {
	r := ri.guard.Raft()
	point, err := ri.unconfirmedPoint(r)
	if err != nil {
		return readPoint{}, err
	}
	if err := ri.confirmTerm(ctx, r, point.term); err != nil {
		return readPoint{}, err
	}
	return point, nil
}

// unconfirmedPoint returns the term and the commit index of r. It fails if r is nil, is not the
// leader, or has not yet applied an entry of its term (rule W2). The point is unconfirmed because a
// newer leader may have been elected without r knowing it.
func (ri *readIndex) unconfirmedPoint(r *raft.Raft) (readPoint, *Error) {
	if r == nil {
		return readPoint{}, newError(wire.CodeNotReady, ri.cfg.notStartedDetail())
	}
	started := time.Now()
	term := r.CurrentTerm()
	if r.State() != raft.Leader {
		return readPoint{}, ri.role.misdirected()
	}
	if ri.role.readyTerm.Load() != term {
		return readPoint{}, newError(wire.CodeNoLeader,
			"node "+ri.cfg.Node+" has just been elected and has not applied an entry of its term yet: try again")
	}
	index := r.CommitIndex()
	if r.State() != raft.Leader || r.CurrentTerm() != term {
		// Leadership changed in between, so the commit index may come from the next leader and
		// refer to an entry of another term.
		return readPoint{}, ri.role.misdirected()
	}
	return readPoint{term: term, index: index, started: started}, nil
}

// pointForAsker answers another replica's ReadIndex request without running a round. mayCount is
// true if the asker has the leader's term and voters, so that it may collect the majority itself.
// point is then the leader's unconfirmed read point.
func (ri *readIndex) pointForAsker(request controlFrame, asker raft.ServerID) (point readPoint, mayCount bool) {
	r := ri.guard.Raft()
	point, err := ri.unconfirmedPoint(r)
	if err != nil || point.term != request.term { // rule W4: the asker must be in the leader's term
		return readPoint{}, false
	}
	applied, newest := ri.fsm.view().Configuration(), r.GetConfiguration().Configuration().Servers
	// rule W5: the asker must know the leader's current voters
	if applied.Index != request.index || !slices.Equal(applied.Voters, raftguard.Voters(newest)) {
		return readPoint{}, false
	}
	// Replicates checks the term again, which proves that the voters read above are not those of a
	// later leader.
	return point, raftguard.Replicates(r, point.term, asker)
}

// followerRound runs ReadIndex on a replica that is not the leader.
func (ri *readIndex) followerRound(ctx context.Context) (readPoint, *Error) {
	started := time.Now()
	r := ri.guard.Raft()
	if r == nil {
		return readPoint{}, newError(wire.CodeNotReady, ri.cfg.notStartedDetail())
	}
	leader := string(raftguard.Leader(r))
	if leader == "" {
		return readPoint{}, newError(wire.CodeNoLeader, "shard "+ri.shardText+" has no leader at the moment: try again")
	}
	ctx, cancel := context.WithTimeout(ctx, ri.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	if leader == ri.cfg.ID {
		return ri.leaderReads.wait(ctx)
	}
	reply := ri.askLeader(ctx, leader, r.CurrentTerm())
	if reply.answer == controlNoFollower {
		return readPoint{}, newError(wire.CodeNotReady,
			"node "+ri.cfg.Node+" gets no entries of shard "+ri.shardText+" from its last leader: ask another node")
	}
	if reply.answer != controlYes && reply.answer != controlWitness {
		return readPoint{}, newError(wire.CodeNoLeader,
			"the leader of shard "+ri.shardText+" ("+leader+") did not confirm the read: try again")
	}
	point := readPoint{term: reply.term, index: reply.index, started: started}
	if ri.fsm.view().Index() < point.index {
		ri.commits.learn(commitPoint{leader: leader, term: point.term, index: point.index})
	}
	return point, nil
}

// askLeader sends a ReadIndex request to the leader, and at the same time asks other voters to
// confirm the term. It returns the leader's reply, or the zero frame if none arrives. It returns a
// reply of controlWitness only after a majority has confirmed the term. term must be this replica's
// own term, read after the round began, so that this replica counts for the majority if it is a
// voter.
func (ri *readIndex) askLeader(ctx context.Context, leader string, term uint64) controlFrame {
	members, to, asked := ri.fsm.view().Configuration(), ri.peers.get(leader), time.Now()
	others, missing := ri.otherVoters(members.Voters, leader)
	var confirmed chan struct{}
	if missing > 0 {
		confirmed = make(chan struct{})
		go func() { // returns when ctx ends, at the latest
			if ri.askVoters(ctx, others, missing, term) == nil {
				close(confirmed)
			}
		}()
	}
	reply, _ := to.call(ctx, controlFrame{kind: controlReadIndex, term: term, index: members.Index})
	if reply.answer != controlWitness || missing <= 0 {
		return reply
	}
	// If the other voters take twice as long as the leader, only this replica may be cut off from
	// them. In that case, ask the leader to collect the majority instead (rule W6).
	late, ofLeader := time.After(time.Since(asked)+promptReply), make(chan controlFrame, 1)
	for {
		select {
		case <-confirmed:
			return reply
		case <-late:
			to.send(controlFrame{kind: controlReadIndex}, func(reply controlFrame, _ bool) { ofLeader <- reply })
		case second := <-ofLeader:
			return second
		case <-ctx.Done():
			return controlFrame{}
		}
	}
}
