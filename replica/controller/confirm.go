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

// confirmTerm returns nil if a majority of the leader's voters (with the leader, if it is one) was
// still in its term after the call. It takes at most ConfirmTimeout.
func (ri *readIndex) confirmTerm(ctx context.Context, r *raft.Raft, term uint64) *Error {
	others, missing := ri.otherVoters(raftguard.Voters(r.GetConfiguration().Configuration().Servers), ri.cfg.ID)
	if r.CurrentTerm() != term { // these may be the voters of a later leader
		return ri.role.misdirected()
	}
	if missing <= 0 {
		return nil
	}
	return ri.askVoters(ctx, others, missing, term)
}

// askVoters returns nil when the missing number of these voters have said that they are in term. It
// takes at most ConfirmTimeout.
//
// Any of them will do. So it first asks only as many as are missing, and prefers those that
// answered promptly the last time. As soon as one of them says "no", or promptReply is over, it
// asks all.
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
			if reply.term > term { // somebody may lead in that term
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
	return newError(wire.CodeNoLeader, "node "+ri.cfg.Node+" reaches no majority of its shard: ask another node, or try again")
}

// otherVoters returns the voters besides this replica and the leader, and how many of them a
// majority needs. These two are witnesses without a further question, but only if they vote (W3).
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

// movePromptFirst moves the voters that answered promptly the last time to the front. It returns
// how many voters to ask first: only as many as are needed if so many are prompt, otherwise all.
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

// requestTerm asks a voter whether it is in term, and remembers whether it answers promptly. If no
// reply comes, replies gets the zero frame, which counts as "no". The channel needs space for it,
// since askVoters may have returned.
func (p *controlPeer) requestTerm(term uint64, replies chan<- controlFrame) {
	asked := time.Now()
	p.send(controlFrame{kind: controlConfirm, term: term}, func(reply controlFrame, ok bool) {
		p.slow.Store(!ok || time.Since(asked) > promptReply)
		replies <- reply
	})
}
