package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// Admin implements kv.ReplicaAdmin for a replica in this process.
type Admin struct {
	controller  *controller.Controller
	shard       wire.Shard
	opt         Options
	traffic     *traffic
	isPreparing atomic.Bool // PrepareSplit is running
}

// Status describes this replica. It never fails.
func (a *Admin) Status(context.Context) (wire.NodeStatus, error) {
	status := a.controller.Status()
	status.Version, status.APIAddress = a.opt.Version, a.opt.APIAddress
	status.NeedsSplitSnapshot = a.controller.FromSplit() && !a.controller.HasSnapshot()
	status.OverWriterShare = a.refusedTokens(store.WritersFull)
	status.OverIdempotencyShare = a.refusedTokens(store.IdempotencyFull)
	return status, nil
}

// refusedTokens returns the names of the tokens whose writes were recently refused with code. An
// account that belongs to no stored token gets the name "".
func (a *Admin) refusedTokens(code store.Code) (names []string) {
	var tokens []wire.Token
	if a.opt.Tokens != nil {
		tokens = a.opt.Tokens()
	}
	for _, account := range a.controller.RefusedAccounts(code) {
		name := ""
		for _, token := range tokens {
			if store.AccountOf(token.Name) == account {
				name = token.Name
			}
		}
		names = append(names, name)
	}
	return names
}

// Transfer hands the shard's leadership to the node named to, or to the best voter if to is "", and
// returns the new leader. This replica must be the leader, unless the node named to is the leader
// already.
func (a *Admin) Transfer(ctx context.Context, to string) (wire.TransferReply, error) {
	from := a.controller.Leader()
	if err := a.controller.TransferLeadership(ctx, to); err != nil {
		return wire.TransferReply{}, err
	}
	if to == "" {
		to = a.controller.Leader() // TransferLeadership has waited until this replica knows the new leader
	}
	return wire.TransferReply{Shard: a.shard, From: from, Leader: to}, nil
}

// WaitLeader waits until this replica knows the leader and has applied an entry whose term is
// greater than after. From that moment on, the leader serves requests. If that takes longer than
// wait, WaitLeader returns an empty leader and no error.
func (a *Admin) WaitLeader(ctx context.Context, after uint64, wait time.Duration) (kv.Leadership, error) {
	waiting, cancel := context.WithTimeout(ctx, min(wait, maxTableWait))
	defer cancel()
	leader, term, err := a.controller.WaitLeader(waiting, after)
	if err != nil {
		leader, term = "", after
	}
	return kv.Leadership{Node: a.controller.Node(), Shard: a.shard, Leader: leader, Term: term}, ctx.Err()
}

// Sizes implements kv.ReplicaAdmin.
func (a *Admin) Sizes(ctx context.Context) (kv.Weights, error) {
	view, _, err := a.controller.Read(ctx, controller.ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return nil, err
	}
	sizes := kv.Weights{}
	for slot := range view.Buckets().Slots {
		if buckets := view.BucketSizes(slot); buckets != nil {
			sizes[slot] = buckets
		}
	}
	return sizes, nil
}

// Loads implements kv.ReplicaAdmin.
func (a *Admin) Loads(ctx context.Context, during time.Duration) (kv.Weights, error) {
	return a.traffic.measure(ctx, during)
}

// PrepareSplit implements kv.ReplicaAdmin. It ignores the context and finishes even if the caller
// gives up, so that the next call finds the work done.
func (a *Admin) PrepareSplit(_ context.Context, leaving store.BucketSet) error {
	if !a.isPreparing.CompareAndSwap(false, true) {
		return wire.Errorf(wire.CodeNotReady, "shard %d is still preparing a split: try again", a.shard)
	}
	defer a.isPreparing.Store(false)
	a.controller.PrepareSplit(leaving)
	return nil
}

// ChangeSplit executes one step of a split. Repeating a step is safe. For CommandPlanSplit, the
// returned split has the new shard's number and the epoch filled in. This replica must be the
// leader.
func (a *Admin) ChangeSplit(ctx context.Context, kind store.CommandKind, split store.Split) (store.Split, error) {
	applied, err := a.controller.Propose(ctx, store.Command{Kind: kind, Split: &split})
	if err != nil {
		return split, err
	}
	switch applied.Result.Code {
	case store.OK:
		if kind == store.CommandPlanSplit || kind == store.CommandPlanAutomaticSplit {
			split.NewShard, split.Epoch, split.State = applied.Result.Shard, applied.Result.Epoch, store.SplitPlanned
		}
		return split, nil
	case store.Uninitialised:
		return split, wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", a.shard)
	default:
		return split, wire.Errorf(wire.CodeConflict,
			"shard %d cannot perform this split now: it has just split, or another split of the shard is not finished",
			split.Parent)
	}
}

// Snapshot takes a snapshot of this replica and returns its log index.
func (a *Admin) Snapshot(ctx context.Context) (uint64, error) { return a.controller.Snapshot(ctx) }

// CommittedMembers reads the members of the shard linearizably.
func (a *Admin) CommittedMembers(ctx context.Context) (store.Configuration, error) {
	return a.controller.CommittedMembers(ctx)
}

// ChangeMember changes one member of the shard. This replica must lead.
func (a *Admin) ChangeMember(ctx context.Context, c kv.MemberChange) error {
	return a.controller.ChangeMember(ctx, c.Change, c.ID, c.Configuration)
}
