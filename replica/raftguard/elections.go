package raftguard

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// refusePreVote refuses pre-votes while this replica is unable to store a vote (guard G7, failed
// disk). A pre-vote promises "you would get my vote". If the real vote then failed, the candidate
// would have wasted its own vote in that term, and other candidates would have to wait for the next
// term.
func (t *transport) refusePreVote(rpc raft.RPC) bool {
	if _, ok := rpc.Command.(*raft.RequestPreVoteRequest); !ok || t.cfg.Disk.StoresVotes() {
		return false
	}
	rpc.Respond(nil, errDiskNotOK)
	return true
}

// openVote modifies a vote or pre-vote request so that raft does not refuse it for either of two
// reasons, each of which could leave the shard without a leader forever (guard G9, refused vote):
//
//   - The candidate is not a voter in the configuration that this replica knows. That configuration
//     may be out of date. The Raft paper has no such check, and only compares the logs.
//   - This replica is a learner according to its own log, and its log is longer than the
//     candidate's. It could then neither be elected itself nor let another replica win. Its log can
//     safely be ignored, because a learner does not count for the majority that commits an entry.
//
// For each case, the model in sim/internal/protocol finds a sequence of events that leads to it
// with only one lost disk.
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
		// raft may just be storing this replica's promotion, followed by entries that it
		// acknowledges as a voter
		t.awaitMainLoop()
		learns = t.learns(r)
	}
	switch request := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		request.ID = nil // without an ID, raft does not check whether the candidate is a known voter
		if learns {
			request.LastLogTerm, request.LastLogIndex = max(request.LastLogTerm, request.Term), math.MaxUint64
		}
	case *raft.RequestPreVoteRequest:
		if known := Voters(r.GetConfiguration().Configuration().Servers); len(known) > 0 {
			// raft always checks the ID of a pre-vote, but uses it for nothing else, so name any
			// known voter
			request.ID = []byte(known[0])
		}
		if learns {
			request.LastLogTerm, request.LastLogIndex = max(request.LastLogTerm, request.Term), math.MaxUint64
		}
	}
}

// learns reports whether this replica is a learner in its own log.
func (t *transport) learns(r *raft.Raft) bool {
	return slices.Contains(WithSuffrage(r.GetConfiguration().Configuration().Servers, raft.Nonvoter),
		string(t.cfg.Raft.LocalID))
}

// ignoreLostLeader modifies a vote or pre-vote request so that this replica, while it is a
// candidate, does not refuse the request on the grounds that it "has a leader" (guard G16, lost
// leader). When a candidate receives a snapshot in its own term, raft records the sender as the
// leader. But only followers notice when a leader is gone, so the candidate would never forget it.
func ignoreLostLeader(r *raft.Raft, command any) {
	leader, _ := r.LeaderWithID()
	if leader == "" || r.State() != raft.Candidate {
		return
	}
	switch request := command.(type) {
	case *raft.RequestVoteRequest:
		request.LeadershipTransfer = true
	case *raft.RequestPreVoteRequest:
		request.Addr = []byte(leader) // raft only compares this address with the leader's, and does not store it
	}
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	err := t.requestVoteWithRetry(func() error { return t.NetworkTransport.RequestVote(id, target, args, resp) })
	resp.Term = limitTerm(resp.Term, args.Term)
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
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

// retryQuickFailure repeats a request that failed within the given time. Elections are rare, so a
// pooled connection may have died long ago without anybody noticing, and a lost vote costs one or
// two election timeouts. Asking twice is harmless, because a voter gives the same candidate the
// same answer.
func retryQuickFailure(within time.Duration, call func() error) error {
	for began, tries := time.Now(), 1; ; tries++ {
		err := call()
		if err == nil || tries > keptConnections || time.Since(began) > within {
			return err
		}
	}
}

// errCandidate refuses entries and snapshots while this replica is a candidate, because they could
// change the members (guard G22, stale quorum). Raft would count the votes of the new members, but
// compare them with the majority size of the old members.
var errCandidate = errors.New("this replica is a candidate: it takes no entries or snapshots until it follows a leader")

// refuseEntriesAtCandidate lets entries reach a candidate only after it has become a follower
// (guard G22, stale quorum). Raft normally turns a candidate into a follower when entries arrive,
// but not if a leadership transfer started the election. Raft does not expose which case applies.
// So this function first gives raft a heartbeat, and refuses the entries if the replica is still a
// candidate afterwards.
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

// rejectTimeoutNow answers a TimeoutNow with an error if this replica knows a leader, possibly
// itself, and the sender is not that leader. Raft would obey any sender, so a delayed message from
// a former leader would depose the new leader.
func (t *transport) rejectTimeoutNow(rpc raft.RPC) bool {
	request, ok := rpc.Command.(*raft.TimeoutNowRequest)
	if !ok {
		return false
	}
	leader := Leader(t.raft.Load())
	if leader == "" || leader == raft.ServerID(request.ID) {
		return false
	}
	t.cfg.Logger.Info("ignored a request to start an election: it is not from the leader",
		"by", string(request.ID), "leader", string(leader))
	rpc.Respond(nil, errNotLeader)
	return true
}
