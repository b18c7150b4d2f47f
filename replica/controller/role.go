package controller

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// role says who leads the shard and who belongs to it, as far as this replica knows.
type role struct {
	*env
	readyTerm atomic.Uint64 // the last term in which this replica, as the leader, applied its TermStart command
	readyAt   atomic.Int64  // when readyTerm was set, in nanoseconds since env.started
}

func (ro *role) leader() string {
	if r := ro.guard.Raft(); r != nil {
		id := raftguard.Leader(r)
		return kv.NodeOf(string(id))
	}
	return ""
}

func (ro *role) leading() bool {
	r := ro.guard.Raft()
	return r != nil && r.State() == raft.Leader && ro.readyTerm.Load() == r.CurrentTerm()
}

// ledFor returns how long this replica has been the leader, counted from when it applied the first
// entry of its term. It returns 0 if this replica is not the leader.
func (ro *role) ledFor() time.Duration {
	if !ro.leading() {
		return 0
	}
	return time.Since(ro.started) - time.Duration(ro.readyAt.Load())
}

func (ro *role) isFitToLead(r *raft.Raft) bool {
	return ro.disk.State() == raftstore.DiskOK && !ro.disk.Slow() && !ro.life.draining.Load() &&
		r.State() != raft.Shutdown
}

// awaitLeader polls until the given node is the leader, or, if node is "", until there is any
// leader. It returns false if ctx ends or the replica closes first.
func (ro *role) awaitLeader(ctx context.Context, node string) bool {
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for {
		if leader := ro.leader(); leader != "" && (node == "" || leader == node) {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-ro.ctx.Done():
			return false
		case <-ticker.C:
		}
	}
}

// servers returns the members of the shard in the newest configuration that this replica knows,
// whether or not it is committed. If raft is not running or has no configuration yet, it returns
// Config.Members.
func (ro *role) servers() []raft.Server {
	if r := ro.guard.Raft(); r != nil {
		if servers := r.GetConfiguration().Configuration().Servers; len(servers) > 0 {
			return servers
		}
	}
	return initialServers(ro.cfg.Members)
}

func initialServers(members []wire.Member) []raft.Server {
	servers := make([]raft.Server, len(members))
	for i, m := range members {
		servers[i] = raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.ID)}
	}
	return servers
}

// proposalError maps an error from raft to the outcome of a write. An error means "not applied"
// only if raft returns it before it queues the entry, or documents it as definite. All other errors
// mean "unknown" (see hashicorp/raft#561).
func (ro *role) proposalError(err error) *Error {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return ro.misdirected()
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return &Error{Code: wire.CodeMisdirected, Detail: "leadership is being handed over"}
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return newError(wire.CodeOverloaded,
			"writes arrive faster than the log can store them: slow down and try again")
	default:
		return newError(wire.CodeUnknownOutcome, "the write may or may not take effect ("+err.Error()+
			"): read the key, or repeat the write under its Idempotency-Key")
	}
}

func (ro *role) misdirected() *Error {
	leader := ro.leader()
	if leader == ro.cfg.Node {
		leader = ""
	}
	return &Error{
		Code:   wire.CodeMisdirected,
		Detail: "node " + ro.cfg.Node + " does not lead shard " + ro.shardText,
		Leader: leader,
	}
}
