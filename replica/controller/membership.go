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
	changing sync.Mutex // held while a member or a split is proposed
}

func (m *membership) change(ctx context.Context, change kv.MemberAction, id string, configuration uint64) error {
	r := m.guard.Raft()
	if r == nil || !m.role.leading() {
		return m.role.misdirected()
	}
	if configuration == 0 { // raft would not compare it
		return newError(wire.CodeConflict, "the change of a member must name the configuration that it was planned on")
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
	case strings.Contains(err.Error(), "configuration changed since"): // raft has no name for this error
		return newError(wire.CodeConflict, "the members of shard "+m.shardText+" have changed since this was planned")
	}
	return newError(wire.CodeUnknownOutcome, fmt.Sprintf("member %s of shard %s may or may not have changed: %v", id, m.shardText, err))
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

// checkChangeWithLog checks a removal again when the log is applied, as the log may have a split.
// That takes a log entry. So the first check comes before it: a removal that has to wait is asked
// for several times a second.
func (m *membership) checkChangeWithLog(ctx context.Context, change kv.MemberAction, id string) error {
	if err := m.checkChange(change, id); err != nil || change != kv.RemoveMember {
		return err
	}
	// Not raft's Barrier: the state machine never gets its entry, so reads would wait for it until
	// the next write.
	if err := m.proposer.writeTick(ctx); err != nil {
		return newError(wire.CodeConflict, fmt.Sprintf("shard %s has not applied its log yet: %v", m.shardText, err))
	}
	return m.checkChange(change, id)
}

// checkChange refuses changes that could cost data.
func (m *membership) checkChange(change kv.MemberAction, id string) error {
	switch {
	case change == kv.RemoveMember && id == m.cfg.ID:
		// Without a committed entry for it, only this replica would have the newest log, and it
		// could not be elected any more.
		return newError(wire.CodeConflict, "this replica leads shard "+m.shardText+": hand over the leadership first")
	case change == kv.RemoveMember && len(m.fsm.view().SplitSnapshots()) > 0:
		// A restarted replica of the new shard needs the split snapshot of its neighbour.
		return newError(wire.CodeConflict, "shard "+m.shardText+" has just split: its replicas stay until the new shard has snapshots")
	case change == kv.PromoteMember && !slices.Contains(m.fsm.view().Configuration().Learners, id) && !m.isDone(change, id):
		return newError(wire.CodeConflict, id+" is no learner of shard "+m.shardText)
	}
	return nil
}
