package controller

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/wire"
)

// promptReply is how long confirmTerm waits for the voters that it asks first. If enough of them
// answer "yes" within this time, the others are not asked.
const promptReply = 5 * time.Millisecond

// confirmTerm asks the other voters whether their term is still term. The caller must read the
// commit index first. If confirmTerm then returns nil, a majority (with this node, if it is a
// voter) was still in that term. So no leader of a later term had been elected when the commit
// index was read. It takes at most ConfirmTimeout.
//
// Any majority is enough. So it first asks only as many voters as a majority needs, and prefers
// those that answered promptly the last time. As soon as one of them says "no", or promptReply is
// over, it asks all.
func (ri *readIndex) confirmTerm(ctx context.Context, r *raft.Raft, term uint64) *Error {
	voters, missing := ri.otherVoters(r)
	if r.CurrentTerm() != term { // these may be the voters of a later leader
		return ri.role.misdirected()
	}
	if missing <= 0 {
		return nil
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

// otherVoters returns the voters besides this node, and how many of them a majority needs: one less
// if this node is a voter itself.
func (ri *readIndex) otherVoters(r *raft.Raft) (others []*controlPeer, missing int) {
	total, own := 0, 0
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		total++
		if string(s.ID) == ri.cfg.ID {
			own = 1
		} else {
			others = append(others, ri.peers.get(string(s.ID)))
		}
	}
	return others, total/2 + 1 - own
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
// since confirmTerm may have returned.
func (p *controlPeer) requestTerm(term uint64, replies chan<- controlFrame) {
	asked := time.Now()
	p.send(controlFrame{kind: controlConfirm, term: term}, func(reply controlFrame, ok bool) {
		p.slow.Store(!ok || time.Since(asked) > promptReply)
		replies <- reply
	})
}
