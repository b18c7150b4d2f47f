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
	readyTerm atomic.Uint64 // the term in which this node, as its leader, has applied a TermStart
	readyAt   atomic.Int64  // nanoseconds since the start: when readyTerm was set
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

// ledFor is how long this node has led, from the first applied entry of its term on; 0 if it does
// not lead.
func (ro *role) ledFor() time.Duration {
	if !ro.leading() {
		return 0
	}
	return time.Since(ro.started) - time.Duration(ro.readyAt.Load())
}

func (ro *role) isFitToLead(r *raft.Raft) bool {
	return ro.disk.State() == raftstore.DiskOK && !ro.disk.Slow() && !ro.life.draining.Load() && r.State() != raft.Shutdown
}

// awaitLeader polls until a node leads; "": any node. It reports false if ctx or the replica ends.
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

// servers are the members of the shard in the newest configuration that this replica knows,
// committed or not; before Raft runs, those that it was made with.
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

// proposalError maps an error of raft to an outcome. Not applied are only the errors that raft
// returns before it queues an entry, or documents as definite. All others are unknown (see
// hashicorp/raft#561).
func (ro *role) proposalError(err error) *Error {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return ro.misdirected()
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return &Error{Code: wire.CodeMisdirected, Detail: "leadership is being handed over"}
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return newError(wire.CodeOverloaded, "the log does not keep up: slow down and try again")
	default:
		return newError(wire.CodeUnknownOutcome, "the write may or may not take effect ("+err.Error()+"): read the key, or repeat the write under its Idempotency-Key")
	}
}

func (ro *role) misdirected() *Error {
	leader := ro.leader()
	if leader == ro.cfg.Node {
		leader = ""
	}
	return &Error{Code: wire.CodeMisdirected, Detail: "node " + ro.cfg.Node + " does not lead shard " + ro.shardText, Leader: leader}
}
