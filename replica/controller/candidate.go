package controller

import (
	"errors"

	"github.com/hashicorp/raft"
)

// errCandidate refuses what could change the members of a candidate (guard G22). Raft would count
// the votes of the new members against the majority of the old ones.
var errCandidate = errors.New("this replica is a candidate: it takes no entries or snapshots until it follows a leader")

// refuseEntriesAtCandidate lets entries reach a candidate only after it has become a follower
// (guard G22). Raft makes it one by itself, unless a leader has told it to start an election. That
// cannot be read from raft, so a heartbeat goes first.
func (t *raftTransport) refuseEntriesAtCandidate(rpc raft.RPC) bool {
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

func (t *raftTransport) isCandidateIn(term uint64) bool {
	r := t.g.raft()
	return r.State() == raft.Candidate && r.CurrentTerm() == term
}
