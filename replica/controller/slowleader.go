package controller

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// These are the answers to controlLeaderLink. They say how a replica rates the network link of a
// term's leader, from best to worst.
const (
	linkGood uint64 = iota
	linkSuspected
	linkSlow
)

// These are the durations that slowLeaderCheck uses, as multiples of the heartbeat timeout.
const (
	findingTimeouts  = 3   // how long a replica reports a suspected or slow link to the others
	refusalTimeouts  = 4   // how long the messages of a slow leader are refused
	recoveryTimeouts = 5   // a change of leader has helped if the new leader answers promptly for this long
	allSlowTimeouts  = 30  // the longest pause after finding that the other links are slow, too
	uselessTimeouts  = 600 // the pause after a change of leader that has not helped
)

// busyLinkRate is a rate in bytes per second. If a leader sends more than this to a follower, its
// link counts as busy rather than slow, and the leader is not replaced.
const busyLinkRate = 128 << 10

var errSlowLink = errors.New("message refused because the sender's link is very slow: another member will be elected")

// slowLeaderCheck makes the followers elect another leader if theirs is behind a very slow link.
// SLOWLINKS.md has the rules.
type slowLeaderCheck struct {
	*env
	role     *role
	peers    *controlPeers
	failover *failover
	timeout  time.Duration // the heartbeat timeout
	avoided  slowMembers
	commits  commitDelay

	suspected, slow timedTerm
	replaced        atomic.Value // id of the last leader that was refused

	// The fields below are used only by run.

	// noReplacementUntil is the time before which no new leader is replaced. It is zero once the
	// last change of leader has helped.
	noReplacementUntil time.Time
	lastLate           time.Time     // when a leader was last suspected
	pause              time.Duration // the length of the last pause after the other links were slow, too
}

// timedTerm remembers a term for a limited time. The zero value holds no term.
type timedTerm struct{ value atomic.Pointer[termUntil] }

type termUntil struct {
	term  uint64
	until time.Time
}

func (t *timedTerm) set(term uint64, length time.Duration) {
	t.value.Store(&termUntil{term, time.Now().Add(length)})
}

func (t *timedTerm) is(term uint64) bool {
	v := t.value.Load()
	return v != nil && v.term == term && time.Now().Before(v.until)
}

func (t *timedTerm) isSet() bool {
	v := t.value.Load()
	return v != nil && time.Now().Before(v.until)
}

// commitDelay estimates how long entries wait to be committed. It tracks one log entry at a time
// when it is sampled, so the write path needs no measurements.
type commitDelay struct {
	mu          sync.Mutex
	term, index uint64
	since       time.Time
}

// sample returns a lower bound on how long the oldest uncommitted entry has waited for a majority.
func (d *commitDelay) sample(r *raft.Raft) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if term := r.CurrentTerm(); term != d.term || r.CommitIndex() >= d.index {
		d.term, d.index, d.since = term, r.LastIndex(), time.Now()
	}
	return time.Since(d.since)
}

// answer replies to controlLeaderLink. A leader suspects its own link if its entries wait too long
// for a majority. The followers cannot always tell, because some slow links still deliver small
// messages promptly.
func (s *slowLeaderCheck) answer(f controlFrame) controlFrame {
	out, r := controlFrame{kind: controlLeaderLink | controlReply, id: f.id}, s.guard.Raft()
	if r == nil {
		return out
	}
	if r.State() == raft.Leader && s.commits.sample(r) > promptTime(s.timeout) {
		s.suspected.set(r.CurrentTerm(), s.timeout)
	}
	switch {
	case s.slow.is(f.term), s.failover.refused.is(f.term):
		out.answer = linkSlow
	case s.suspected.is(f.term):
		out.answer = linkSuspected
	}
	return out
}

// run checks each leader that this replica follows, until the controller closes.
func (s *slowLeaderCheck) run() {
	var leader string
	var term uint64
	for await.Sleep(s.ctx, await.UntilBeat(s.timeout*2/5)) {
		r, all := s.guard.Raft(), raftguard.Voters(s.role.servers())
		if r == nil || len(all) < 3 || !slices.Contains(all, s.cfg.ID) {
			continue
		}
		// A follower forgets its leader after missing some heartbeats. Keep examining the last
		// known leader of the term, because the other followers may need this replica's finding for
		// a majority.
		if now, named := r.CurrentTerm(), string(raftguard.Leader(r)); named != "" || now != term {
			term, leader = now, named
		}
		if leader == s.cfg.ID {
			// this replica is the new leader, and only its followers can judge whether the change
			// has helped
			s.noReplacementUntil = time.Time{}
		}
		if leader == "" || leader == s.cfg.ID || s.failover.refused.is(term) {
			continue
		}
		if s.isPrompt(leader, term) {
			if time.Since(s.lastLate) > recoveryTimeouts*s.timeout {
				s.noReplacementUntil, s.pause = time.Time{}, 0
			}
			continue
		}
		isBack := s.replaced.Load() == leader && s.avoided.has(leader)
		if isBack || time.Now().After(s.noReplacementUntil) {
			s.examine(r, leader, term)
		}
		s.lastLate = time.Now()
	}
}

func (s *slowLeaderCheck) isPrompt(leader string, term uint64) bool {
	ctx, cancel := context.WithTimeout(s.ctx, promptTime(s.timeout))
	defer cancel()
	reply, ok := s.peers.get(leader).call(ctx, controlFrame{kind: controlLeaderLink, term: term})
	return ok && reply.answer == linkGood
}

// examine measures the link of a suspected leader, and replaces the leader if a majority finds the
// link slow.
func (s *slowLeaderCheck) examine(r *raft.Raft, leader string, term uint64) {
	probe := s.peers.newLinkProbe(leader)
	s.suspected.set(term, findingTimeouts*s.timeout)
	if !s.awaitMajority(probe, term, answersAtLeast(linkSuspected), s.timeout/2) {
		return
	}
	limit, ok := probe.limit(s.ctx)
	if !ok {
		s.pause = min(2*s.pause+promptTime(s.timeout), allSlowTimeouts*s.timeout)
		await.Sleep(s.ctx, s.pause)
		return
	}
	start, before := time.Now(), s.guard.Traffic.ReceivedBytes.Load()
	if !probe.staysSlow(s.ctx, limit, s.timeout*3/2) {
		return
	}
	isBusy := float64(s.guard.Traffic.ReceivedBytes.Load()-before) > busyLinkRate*time.Since(start).Seconds()
	isAlive := r.LastContact().After(start)
	if isBusy || r.CurrentTerm() != term || !s.role.isFitToLead(r) {
		return
	}
	s.slow.set(term, findingTimeouts*s.timeout)
	if !s.awaitMajority(probe, term, answersAtLeast(linkSlow), 2*s.timeout) {
		return
	}
	if isAlive { // a completely silent leader may just have restarted, so do not avoid it in future
		s.log.Warn("the link of the leader is very slow: the other replicas elect a new one",
			"leader", kv.NodeOf(leader), "term", term)
		s.avoided.add(leader)
		s.noReplacementUntil = time.Now().Add(uselessTimeouts * s.timeout)
	}
	s.replaced.Store(leader)
	s.failover.refused.set(term, refusalTimeouts*s.timeout)
	s.failover.due.Send()
}

// awaitMajority asks the others for their findings until a majority agrees, or the time is over.
func (s *slowLeaderCheck) awaitMajority(probe linkProbe, term uint64, agrees agreement, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(s.ctx, within)
	defer cancel()
	for !probe.pollMajority(ctx, controlFrame{kind: controlLeaderLink, term: term}, agrees) {
		if !await.Sleep(ctx, s.timeout/10) {
			return false
		}
	}
	return true
}

// refuse answers a message from a slow member with an error if the message could keep that member
// the leader or get it elected again. Raft treats the error like a lost message.
func (s *slowLeaderCheck) refuse(rpc raft.RPC) (isRefused bool) {
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		isRefused = s.failover.refused.is(request.Term)
	case *raft.RequestPreVoteRequest:
		isRefused = s.failover.refused.isSet() && s.replaced.Load() == string(request.ID)
	}
	if isRefused {
		rpc.Respond(nil, errSlowLink)
	}
	return isRefused
}
