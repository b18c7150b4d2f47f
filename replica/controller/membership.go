package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// membership changes the members of the shard, one at a time.
type membership struct {
	*env
	role     *role
	fsm      *fsm
	proposer *proposer
	changing sync.Mutex // held while a membership change or a split is proposed
}

func (m *membership) change(ctx context.Context, change kv.MemberAction, id string, configuration uint64) error {
	r := m.guard.Raft()
	if r == nil || !m.role.leading() {
		return m.role.misdirected()
	}
	if configuration == 0 { // with index 0, raft would skip its check of the configuration
		return newError(wire.CodeConflict, "a membership change must name the configuration on which it is based")
	}
	timeout := m.cfg.Tuning.ProposalTimeout
	m.changing.Lock()
	defer m.changing.Unlock()
	if err := m.checkChangeWithLog(ctx, change, id); err != nil || m.isDone(change, id) {
		return err
	}
	var future raft.IndexFuture
	switch change {
	case kv.AddLearner:
		future = r.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), configuration, timeout)
	case kv.PromoteMember:
		future = r.AddVoter(raft.ServerID(id), raft.ServerAddress(id), configuration, timeout)
	default:
		future = r.RemoveServer(raft.ServerID(id), configuration, timeout)
	}
	err := m.guard.Await(future, timeout)
	switch {
	case err == nil:
		m.log.Info("the members of the shard changed", "change", int(change), "member", id)
		return nil
	case errors.Is(err, raft.ErrNotLeader):
		return m.role.misdirected()
	case strings.Contains(err.Error(), "configuration changed since"): // raft exports no variable for this error
		return newError(wire.CodeConflict,
			"the members of shard "+m.shardText+" have changed since this membership change was planned")
	}
	return newError(wire.CodeUnknownOutcome,
		fmt.Sprintf("member %s of shard %s may or may not have changed: %v", id, m.shardText, err))
}

// isDone reports whether a change was made and committed already.
func (m *membership) isDone(change kv.MemberAction, id string) bool {
	committed := m.fsm.view().Configuration()
	switch change {
	case kv.AddLearner:
		return slices.Contains(committed.Learners, id) || slices.Contains(committed.Voters, id)
	case kv.PromoteMember:
		return slices.Contains(committed.Voters, id)
	}
	return !slices.Contains(committed.Learners, id) && !slices.Contains(committed.Voters, id)
}

// checkChangeWithLog is like checkChange, but it checks a removal a second time after the whole log
// has been applied, because an unapplied entry may be a split. Waiting for the log costs a log
// entry. The first check avoids that cost for a removal that must be postponed anyway, which the
// caller retries several times a second.
func (m *membership) checkChangeWithLog(ctx context.Context, change kv.MemberAction, id string) error {
	if err := m.checkChange(change, id); err != nil || change != kv.RemoveMember {
		return err
	}
	// Write a tick instead of using raft's Barrier. The state machine never receives a barrier
	// entry, so reads would wait for its index until the next write.
	if err := m.proposer.writeTick(ctx); err != nil {
		return newError(wire.CodeConflict, fmt.Sprintf("shard %s has not applied its log yet: %v", m.shardText, err))
	}
	return m.checkChange(change, id)
}

// checkChange refuses membership changes that could lose data.
func (m *membership) checkChange(change kv.MemberAction, id string) error {
	switch {
	case change == kv.RemoveMember && id == m.cfg.ID:
		// A leader must not remove itself. If the removal were not committed, this replica might be
		// the only one with the newest log, and yet could no longer be elected.
		return newError(wire.CodeConflict, "this replica leads shard "+m.shardText+": hand over the leadership first")
	case change == kv.RemoveMember && len(m.fsm.view().SplitSnapshots()) > 0:
		// If a replica of the new shard restarts, it needs the split snapshot that the parent's
		// replica on the same node keeps.
		return newError(wire.CodeConflict,
			"shard "+m.shardText+" has just split: its replicas stay until the new shard has snapshots")
	case change == kv.PromoteMember && !slices.Contains(m.fsm.view().Configuration().Learners, id) &&
		!m.isDone(change, id):
		return newError(wire.CodeConflict, id+" is not a learner of shard "+m.shardText)
	}
	return nil
}
