package controller

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// readPoint is the result of a ReadIndex round: everything that was committed at started is at or
// below index. The leader of term has committed the entry at index, which is of that term.
type readPoint struct {
	term, index uint64
	started     time.Time // monotonic, taken before the round began
}

// readIndex finds out which index a linearizable read must wait for. ../README.md has the rules W1
// to W6, and the argument.
type readIndex struct {
	*env
	role                       *role
	fsm                        *fsm
	peers                      *controlPeers
	commits                    *commitPoints
	leaderReads, followerReads *readRounds
}

// await joins a ReadIndex round, on the leader its own, on a follower one that asks the leader.
// It waits until end at most; the zero time: until ctx ends.
func (ri *readIndex) await(ctx context.Context, end time.Time) (readPoint, *Error) {
	rounds := ri.followerReads
	if r := ri.guard.Raft(); r != nil && r.State() == raft.Leader {
		rounds = ri.leaderReads
	}
	// The usual read needs no timer: the present round and the next take at most two confirm
	// timeouts. A read whose client is gone stays that long.
	if _, limited := ctx.Deadline(); !limited && !end.IsZero() && time.Until(end) >= 2*ri.cfg.Tuning.ConfirmTimeout {
		return rounds.waitUntimed()
	}
	ctx, cancel := until(ctx, end)
	defer cancel()
	return rounds.wait(ctx)
}

// leaderRound is ReadIndex on the leader (Ongaro's dissertation 6.4). It replaces raft's
// VerifyLeader (guard G2, stale leader check), which takes acknowledgements that were sent before
// the read, and counts non-voters.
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

// unconfirmedPoint returns the term and the commit index of r, which may be nil, if it leads and
// has applied an entry of its term (W2). A later leader may have been elected.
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
		return readPoint{}, newError(wire.CodeNoLeader, "node "+ri.cfg.Node+" has just been elected and has not applied an entry of its term yet: try again")
	}
	index := r.CommitIndex()
	if r.State() != raft.Leader || r.CurrentTerm() != term {
		// the index may be of the next leader, and its entry of another term
		return readPoint{}, ri.role.misdirected()
	}
	return readPoint{term: term, index: index, started: started}, nil
}

// pointForAsker returns the leader's unconfirmed point, if the replica that has sent the request
// may count the witnesses itself.
func (ri *readIndex) pointForAsker(request controlFrame, asker raft.ServerID) (point readPoint, mayCount bool) {
	r := ri.guard.Raft()
	point, err := ri.unconfirmedPoint(r)
	if err != nil || point.term != request.term { // W4
		return readPoint{}, false
	}
	applied, newest := ri.fsm.view().Configuration(), r.GetConfiguration().Configuration().Servers
	if applied.Index != request.index || !slices.Equal(applied.Voters, raftguard.Voters(newest)) { // W5
		return readPoint{}, false
	}
	// This reads the term again: so those were not the voters of a later leader.
	return point, raftguard.Replicates(r, point.term, asker)
}

// followerRound is ReadIndex on any other replica than the leader.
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
		return readPoint{}, newError(wire.CodeNotReady, "node "+ri.cfg.Node+" gets no entries of shard "+ri.shardText+" from its last leader: ask another node")
	}
	if reply.answer != controlYes && reply.answer != controlWitness {
		return readPoint{}, newError(wire.CodeNoLeader, "the leader of shard "+ri.shardText+" ("+leader+") did not confirm the read: try again")
	}
	point := readPoint{term: reply.term, index: reply.index, started: started}
	if ri.fsm.view().Index() < point.index {
		ri.commits.learn(commitPoint{leader: leader, term: point.term, index: point.index})
	}
	return point, nil
}

// askLeader returns the leader's reply; the zero frame if none comes. It returns the answer
// controlWitness only when a majority is complete. term is this replica's own, read within the
// round: that makes it a witness, if it votes.
func (ri *readIndex) askLeader(ctx context.Context, leader string, term uint64) controlFrame {
	members, to, asked := ri.fsm.view().Configuration(), ri.peers.get(leader), time.Now()
	others, missing := ri.otherVoters(members.Voters, leader)
	var confirmed chan struct{}
	if missing > 0 {
		confirmed = make(chan struct{})
		go func() { // ends with ctx
			if ri.askVoters(ctx, others, missing, term) == nil {
				close(confirmed)
			}
		}()
	}
	reply, _ := to.call(ctx, controlFrame{kind: controlReadIndex, term: term, index: members.Index})
	if reply.answer != controlWitness || missing <= 0 {
		return reply
	}
	// Voters that take twice as long as the leader may be cut off from this replica only (W6).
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
