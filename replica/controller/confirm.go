package controller

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// promptReply is how long askVoters waits for the voters that it asks first. If enough of them
// answer "yes" within this time, the others are not asked.
const promptReply = 5 * time.Millisecond

// confirmTerm returns nil if a majority of the voters was still in the leader's term at some time
// after the call began. The leader counts for that majority if it is a voter. The call takes at
// most ConfirmTimeout.
func (ri *readIndex) confirmTerm(ctx context.Context, r *raft.Raft, term uint64) *Error {
	others, missing := ri.otherVoters(raftguard.Voters(r.GetConfiguration().Configuration().Servers), ri.cfg.ID)
	if r.CurrentTerm() != term { // the term has changed, so the voters just read may be those of a later leader
		return ri.role.misdirected()
	}
	if missing <= 0 {
		return nil
	}
	return ri.askVoters(ctx, others, missing, term)
}

// askVoters asks the voters in ids whether they are in term, and returns nil as soon as the number
// of confirmations reaches missing. It takes at most ConfirmTimeout.
//
// To save messages, it first asks only as many voters as it needs, preferring those that answered
// promptly last time. It asks all the others as soon as a voter says "no" or promptReply has
// passed.
func (ri *readIndex) askVoters(ctx context.Context, ids []string, missing int, term uint64) *Error {
	voters := make([]*controlPeer, len(ids))
	for i, id := range ids {
		voters[i] = ri.peers.get(id)
	}
	replies := make(chan controlFrame, len(voters))
	asked := 0
	ask := func(upTo int) {
		for ; asked < upTo; asked++ {
			voters[asked].requestTerm(term, replies)
		}
	}
	first := movePromptFirst(voters, missing)
	ask(first)

	promptTimer := time.NewTimer(promptReply)
	defer promptTimer.Stop()
	timeout := time.NewTimer(ri.cfg.Tuning.ConfirmTimeout)
	defer timeout.Stop()
	for answers := 0; answers < len(voters); {
		select {
		case reply := <-replies:
			answers++
			if reply.term > term { // the later term may already have a new leader
				return ri.role.misdirected()
			}
			if reply.answer != controlYes { // "no", or the voter could not be reached
				ask(len(voters))
				continue
			}
			missing--
			if missing == 0 {
				return nil
			}
		case <-promptTimer.C:
			// Mark all voters that were asked as slow. A prompt answer clears the mark, see
			// requestTerm.
			for _, p := range voters[:asked] {
				p.slow.Store(true)
			}
			ask(len(voters))
		case <-timeout.C:
			return ri.noMajority()
		case <-ctx.Done():
			return newError(wire.CodeDraining, "node "+ri.cfg.Node+" is shutting down: ask another node")
		}
	}
	return ri.noMajority()
}

func (ri *readIndex) noMajority() *Error {
	return newError(wire.CodeNoLeader,
		"node "+ri.cfg.Node+" reaches no majority of its shard: ask another node, or try again")
}

// otherVoters returns the voters other than this replica and the leader, and how many of them must
// confirm the term to complete a majority. This replica and the leader count without being asked
// again, but only if they are voters (rule W3).
func (ri *readIndex) otherVoters(voters []string, leader string) (others []string, missing int) {
	missing = len(voters)/2 + 1
	for _, id := range voters {
		if id == ri.cfg.ID || id == leader {
			missing--
		} else {
			others = append(others, id)
		}
	}
	return others, missing
}

// movePromptFirst moves the voters that answered promptly last time to the front of the slice. It
// returns how many voters to ask first: needed, if at least that many were prompt, and otherwise
// all of them.
func movePromptFirst(voters []*controlPeer, needed int) int {
	prompt := 0
	for i, p := range voters {
		if !p.slow.Load() {
			voters[i], voters[prompt] = voters[prompt], voters[i]
			prompt++
		}
	}
	if prompt < needed {
		return len(voters)
	}
	return needed
}

// requestTerm asks a voter whether it is in term, and records whether it answers promptly. If no
// reply comes, the zero frame is sent on replies, which counts as "no". The channel must have
// buffer space for the reply, because askVoters may already have returned.
func (p *controlPeer) requestTerm(term uint64, replies chan<- controlFrame) {
	asked := time.Now()
	p.send(controlFrame{kind: controlConfirm, term: term}, func(reply controlFrame, ok bool) {
		p.slow.Store(!ok || time.Since(asked) > promptReply)
		replies <- reply
	})
}
