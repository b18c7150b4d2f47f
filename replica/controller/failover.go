package controller

import (
	"cmp"
	"context"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// These are the values of controlFrame.answer for controlSuspicion. They say what a replica thinks
// of the leader of the frame's term.
const (
	doesNotSuspect   uint64 = iota
	isThatLeader            // the replica leads in the term, or has led in it since its process started
	hasLeftTerm             // the replica is in a later term, or has begun the election for the next term
	suspectsAndUnfit        // the replica would vote, but is not fit to lead
	suspectsAndFit
)

// These are the reasons for a suspicion, as they appear in the log.
const (
	leaderIsDead   = "its connections have closed, and it accepts no new ones"
	leaderIsSilent = "it has sent nothing for --heartbeat-timeout"
	leaderIsSlow   = "its link is very slow"
)

// failover replaces a leader that is dead, silent or slow. FAILOVER.md has the rules F1 to F6.
type failover struct {
	*env
	role      *role
	peers     *controlPeers
	dialer    *dialer
	elections *elections
	timeout   time.Duration // the heartbeat timeout
	refused   timedTerm     // the term of a slow leader, whose messages are refused
	due       await.Signal  // wakes run

	// These fields are used only by run. They describe the last known leader, because raft forgets
	// a silent leader at a random time.
	leader  string
	term    uint64
	seenAt  time.Time // when the leader was first seen
	awokeAt time.Time // when this process last ran again after a pause

	mu struct {
		sync.Mutex
		suspicion    suspicion
		yieldUntil   time.Time // rule F5
		campaignTerm uint64    // the last term that this replica has ended with an election
	}
}

// suspicion is a voter's opinion that its leader must be replaced. The zero value is no suspicion.
type suspicion struct {
	reason      string
	term        uint64
	lastContact time.Time // raft's last contact with a leader when the suspicion arose
}

// stands reports whether the replica is still in the same term, and has not heard from the leader
// since (rule F2).
func (s suspicion) stands(r *raft.Raft) bool {
	return s.reason != "" && r.CurrentTerm() == s.term && r.LastContact().Equal(s.lastContact)
}

// run watches each leader that this replica follows, until the controller closes.
func (f *failover) run() {
	timer := time.NewTimer(f.timeout)
	defer timer.Stop()
	for {
		disconnected, leaderChanged := f.guard.Disconnected(), f.guard.LeaderChanged()
		again := f.check()
		planned := time.Now().Add(again)
		timer.Reset(again)
		select {
		case <-timer.C:
		case <-disconnected:
		case <-leaderChanged:
		case <-f.due:
		case <-f.ctx.Done():
			return
		}
		if time.Since(planned) > f.timeout/10 {
			f.awokeAt = time.Now()
		}
	}
}

// check judges the leader, and tries to replace a suspected leader. It returns the time after which
// it must be called again.
func (f *failover) check() (again time.Duration) {
	instance := f.guard.Instance()
	if instance == nil || !f.noteLeader(instance.Raft()) {
		return f.timeout
	}
	r, voters := instance.Raft(), raftguard.Voters(f.role.servers())
	if slices.Contains(voters, f.cfg.ID) && f.judge(instance) {
		f.campaign(instance, len(voters))
	}
	silence, fallback := f.silence(r), f.elections.leaderTimeout()
	if silence > fallback && hasLeader(r) { // rule F6
		f.elections.checkLeaderTimeout(r)
	}
	switch {
	case silence > fallback:
		return min(silence/10, f.timeout)
	case silence >= f.timeout, !instance.HasConnectionFrom(f.leader, f.timeout), f.refused.is(f.term):
		return f.timeout / 20
	}
	return f.timeout - silence
}

// noteLeader updates the last known leader, and reports whether that is another replica.
func (f *failover) noteLeader(r *raft.Raft) bool {
	term, named := r.CurrentTerm(), string(raftguard.Leader(r))
	if r.CurrentTerm() != term {
		named = "" // the name may belong to either term
	}
	if term != f.term || (named != "" && named != f.leader) {
		f.term, f.leader, f.seenAt = term, named, time.Now()
	}
	return f.leader != "" && f.leader != f.cfg.ID
}

// silence returns for how long the leader has sent nothing. After a pause of this process, messages
// may be waiting in the kernel, so the silence then stays below the timeout for a while.
func (f *failover) silence(r *raft.Raft) time.Duration {
	return min(time.Since(r.LastContact()), time.Since(f.seenAt), time.Since(f.awokeAt.Add(-f.timeout*3/4)))
}

// judge reports whether this voter suspects the leader (rule F1).
func (f *failover) judge(instance *raftguard.Instance) bool {
	r := instance.Raft()
	if f.suspicion().stands(r) {
		return true
	}
	s := suspicion{term: f.term, lastContact: r.LastContact()}
	switch {
	case f.refused.is(f.term):
		s.reason = leaderIsSlow
	case f.silence(r) >= f.timeout:
		s.reason = leaderIsSilent
	case !instance.HasConnectionFrom(f.leader, f.timeout) && f.isLeaderGone():
		s.reason = leaderIsDead
	default:
		return false
	}
	// The leader's messages may only be waiting for raft, which may be waiting for the disk.
	if !instance.AwaitMainLoop(f.ctx) || !s.stands(r) {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.suspicion = s
	return true
}

func (f *failover) suspicion() suspicion {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.suspicion
}

func (f *failover) campaignTerm() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.campaignTerm
}

// isLeaderGone reports whether the leader's process has ended. A leader that answers late is not
// gone, because its machine may only be busy.
func (f *failover) isLeaderGone() bool {
	ctx, cancel := context.WithTimeout(f.ctx, f.timeout/2)
	defer cancel()
	reply, err := f.dialer.callOnNewConnection(ctx, f.leader, controlFrame{kind: controlSuspicion, term: f.term})
	if err != nil {
		return isGone(err)
	}
	return reply.answer != isThatLeader && reply.answer != hasLeftTerm // the process has been restarted
}

// standing is what decides which of the suspicious voters starts the election (rule F4).
type standing struct {
	id             string
	logTerm, index uint64 // of the last entry
	answer         uint64 // suspectsAndUnfit or suspectsAndFit
}

func standingIn(frame controlFrame, sender string) standing {
	return standing{sender, frame.logTerm, frame.index, frame.answer}
}

// ownStanding returns this replica's standing. Its answer is doesNotSuspect if the replica cannot
// vote.
func (f *failover) ownStanding(instance *raftguard.Instance) standing {
	own := standing{id: f.cfg.ID}
	own.logTerm, own.index = instance.LastEntry()
	if f.role.isFitToLead(instance.Raft()) {
		own.answer = suspectsAndFit
	} else if f.disk.StoresVotes() {
		own.answer = suspectsAndUnfit
	}
	return own
}

// outranks reports whether a is a suspicious voter that should be elected rather than b. A hash
// decides between equals, so that the shards of a dead node get leaders on different nodes.
func (f *failover) outranks(a, b standing) bool {
	hash := func(s standing) uint32 {
		h := fnv.New32a()
		h.Write([]byte(f.shardText + s.id))
		return h.Sum32()
	}
	return a.answer >= suspectsAndUnfit && cmp.Or(cmp.Compare(a.logTerm, b.logTerm), cmp.Compare(a.index, b.index),
		cmp.Compare(a.answer, b.answer), cmp.Compare(hash(a), hash(b)), cmp.Compare(a.id, b.id)) > 0
}

// campaign starts an election if a majority suspects the leader, and this replica is the best of
// that majority.
func (f *failover) campaign(instance *raftguard.Instance, voters int) {
	own, s := f.ownStanding(instance), f.suspicion()
	if own.answer == doesNotSuspect || !f.leadsMajority(own, voters) || !f.canStoreEntries() {
		return
	}
	before := f.campaignTerm()
	isWanted := func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		if !s.stands(instance.Raft()) || time.Now().Before(f.mu.yieldUntil) {
			return false
		}
		f.mu.campaignTerm = s.term
		return true
	}
	ctx, cancel := context.WithTimeout(f.ctx, f.timeout/4)
	defer cancel()
	if instance.StartElection(ctx, s.term, f.leader, isWanted) {
		f.log.Info("started an election, because a majority suspects the leader",
			"leader", kv.NodeOf(f.leader), "term", s.term, "reason", s.reason)
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.campaignTerm = before // or this voter would keep all others from starting the election
}

// leadsMajority asks the other voters. It reports whether those that suspect the leader are a
// majority together with this replica (rule F3), and none of them outranks own (rule F4).
func (f *failover) leadsMajority(own standing, voters int) bool {
	others := slices.DeleteFunc(f.peers.others(), func(p *controlPeer) bool { return p.id == f.leader })
	question := controlFrame{
		kind: controlSuspicion, term: f.term, answer: own.answer, logTerm: own.logTerm, index: own.index,
	}
	answers := make(chan *standing, len(others)) // nil: no reply
	for _, p := range others {
		p.send(question, func(reply controlFrame, ok bool) {
			if theirs := standingIn(reply, p.id); ok {
				answers <- &theirs
			} else {
				answers <- nil
			}
		})
	}
	asked, deadline := time.Now(), time.NewTimer(f.timeout/2)
	defer deadline.Stop()
	majority, answered, suspicious := voters/2+1, 1, 1
	for range others {
		var theirs *standing
		select {
		case theirs = <-answers:
		case <-deadline.C:
			return suspicious >= majority
		case <-f.ctx.Done():
			return false
		}
		switch {
		case theirs == nil:
			continue
		case theirs.answer == hasLeftTerm, f.outranks(*theirs, own):
			return false
		case theirs.answer >= suspectsAndUnfit:
			suspicious++
		}
		if answered++; answered == majority { // the remaining voters may be down, so they get little time
			deadline.Reset(max(time.Since(asked), f.timeout/100))
		}
	}
	return suspicious >= majority
}

// answer replies to controlSuspicion.
func (f *failover) answer(question controlFrame, sender string) controlFrame {
	reply, instance := controlFrame{kind: controlSuspicion | controlReply, id: question.id}, f.guard.Instance()
	if instance == nil {
		return reply
	}
	r, theirs, own := instance.Raft(), standingIn(question, sender), f.ownStanding(instance)
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case r.CurrentTerm() > question.term, f.mu.campaignTerm == question.term:
		reply.answer = hasLeftTerm
	case ledTerm(r) == question.term, f.role.readyTerm.Load() == question.term:
		reply.answer = isThatLeader
	case f.mu.suspicion.term == question.term && f.mu.suspicion.stands(r):
		reply.answer, reply.logTerm, reply.index = own.answer, own.logTerm, own.index
		if f.outranks(theirs, own) {
			f.mu.yieldUntil = time.Now().Add(f.timeout / 10) // rule F5
		} else {
			f.due.Send() // the sender may complete this replica's majority
		}
	}
	return reply
}
