package raftguard

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// refusePreVote refuses pre-votes while a vote could not be stored (guard G7, failed disk). A
// pre-vote says "you would get my vote". If the vote then fails, the candidate has used its own
// vote of that term for nothing, and another candidate must wait for the next term.
func (t *transport) refusePreVote(rpc raft.RPC) bool {
	if _, ok := rpc.Command.(*raft.RequestPreVoteRequest); !ok || t.cfg.Disk.StoresVotes() {
		return false
	}
	rpc.Respond(nil, errDiskNotOK)
	return true
}

// openVote changes a request for a vote so that raft does not refuse it for a reason that could
// leave the shard without a leader for good (guard G9, refused vote):
//
//   - The candidate is no voter in the configuration that this replica knows. It may be old. Raft
//     as it was published does not ask: the logs decide.
//   - This replica is a learner in its own log, and the log is longer than the candidate's. It can
//     neither stand itself nor let others win. No entry was ever acknowledged with its help in a
//     configuration in which it does not vote, so its log need not count.
//
// The model in sim/internal/protocol finds a sequence for each, with one lost disk.
func (t *transport) openVote(rpc raft.RPC) {
	switch rpc.Command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest:
	default:
		return
	}
	r := t.raft.Load()
	ignoreLostLeader(r, rpc.Command)
	learns := t.learns(r)
	if learns {
		t.awaitMainLoop() // it may be storing this replica's promotion, and entries that count
		learns = t.learns(r)
	}
	switch request := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		request.ID = nil // without one raft does not compare
		if learns {
			request.LastLogTerm, request.LastLogIndex = max(request.LastLogTerm, request.Term), math.MaxUint64
		}
	case *raft.RequestPreVoteRequest:
		if known := Voters(r.GetConfiguration().Configuration().Servers); len(known) > 0 {
			request.ID = []byte(known[0]) // raft compares always, and looks at nothing else of it
		}
		if learns {
			request.LastLogTerm, request.LastLogIndex = max(request.LastLogTerm, request.Term), math.MaxUint64
		}
	}
}

// learns reports whether this replica is a learner in its own log.
func (t *transport) learns(r *raft.Raft) bool {
	return slices.Contains(WithSuffrage(r.GetConfiguration().Configuration().Servers, raft.Nonvoter), string(t.cfg.Raft.LocalID))
}

// ignoreLostLeader changes a request for a vote so that a candidate does not refuse it because it
// "has a leader" (guard G16, lost leader). A snapshot of the same term names a leader to a
// candidate, and only a follower notices when that leader is gone.
func ignoreLostLeader(r *raft.Raft, command any) {
	leader, _ := r.LeaderWithID()
	if leader == "" || r.State() != raft.Candidate {
		return
	}
	switch request := command.(type) {
	case *raft.RequestVoteRequest:
		request.LeadershipTransfer = true
	case *raft.RequestPreVoteRequest:
		request.Addr = []byte(leader) // raft compares it with the leader, and stores nothing
	}
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	err := t.requestVoteWithRetry(func() error { return t.NetworkTransport.RequestVote(id, target, args, resp) })
	resp.Term = limitTerm(resp.Term, args.Term)
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	err := t.requestVoteWithRetry(func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
	resp.Term = limitTerm(resp.Term, args.Term)
	return err
}

// requestVoteWithRetry asks for a vote or a pre-vote, unless the disk is not ok (guard G7, failed
// disk).
func (t *transport) requestVoteWithRetry(call func() error) error {
	return retryQuickFailure(t.cfg.RetryWindow, func() error {
		if err := t.checkDisk(); err != nil {
			return err
		}
		return call()
	})
}

// retryQuickFailure repeats a request that failed at once. The connections that are kept for
// requests are rarely used for votes, and one that has died shows it only now. A lost vote costs
// one or two election timeouts. Asking twice is harmless: a voter gives the same candidate the same
// vote.
func retryQuickFailure(within time.Duration, call func() error) error {
	for began, tries := time.Now(), 1; ; tries++ {
		err := call()
		if err == nil || tries > keptConnections || time.Since(began) > within {
			return err
		}
	}
}

// errCandidate refuses what could change the members of a candidate (guard G22, stale quorum). Raft
// would count the votes of the new members against the majority of the old ones.
var errCandidate = errors.New("this replica is a candidate: it takes no entries or snapshots until it follows a leader")

// refuseEntriesAtCandidate lets entries reach a candidate only after it has become a follower
// (guard G22, stale quorum). Raft makes it one by itself, unless a leader has told it to start an
// election. That cannot be read from raft, so a heartbeat goes first.
func (t *transport) refuseEntriesAtCandidate(rpc raft.RPC) bool {
	request, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || len(request.Entries) == 0 || !t.isCandidateIn(request.Term) {
		return false
	}
	t.giveToMainLoop(&raft.AppendEntriesRequest{RPCHeader: request.RPCHeader, Term: request.Term})
	t.awaitMainLoop()
	if !t.isCandidateIn(request.Term) {
		return false
	}
	rpc.Respond(nil, errCandidate)
	return true
}

func (t *transport) isCandidateIn(term uint64) bool {
	r := t.raft.Load()
	return r.State() == raft.Candidate && r.CurrentTerm() == term
}

var errNotLeader = errors.New("only the leader may tell a follower to start an election")

// rejectTimeoutNow answers a TimeoutNow with an error if its sender is not the leader that this
// node follows, or if this node leads. Raft would obey anybody, and a late message would depose the
// new leader.
func (t *transport) rejectTimeoutNow(rpc raft.RPC) bool {
	request, ok := rpc.Command.(*raft.TimeoutNowRequest)
	if !ok {
		return false
	}
	leader := Leader(t.raft.Load())
	if leader == "" || leader == raft.ServerID(request.ID) {
		return false
	}
	t.cfg.Logger.Info("ignored a request to start an election: it is not from the leader", "by", string(request.ID), "leader", string(leader))
	rpc.Respond(nil, errNotLeader)
	return true
}
