package manager

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// splitter carries out the splits that are planned in the slot table. Every step is idempotent, so
// a new leader of shard 0 continues where the old leader stopped.
type splitter struct {
	dir     Directory
	shards  Shards
	timeout time.Duration // for one step
	log     *slog.Logger
}

// Bounds of the pause between two attempts to advance the splits. The pause doubles as long as no
// split makes progress, because a split may wait minutes for a node, and every attempt calls
// several nodes.
const (
	firstSplitPause = 20 * time.Millisecond
	lastSplitPause  = 320 * time.Millisecond
)

// run carries out the splits in the slot table while the local replica leads shard 0.
func (sp *splitter) run(ctx context.Context) {
	for pause := firstSplitPause; ctx.Err() == nil; {
		local, exists := sp.dir.Local(0)
		if !exists || !local.Local.Leading() {
			await.Sleep(ctx, registerInterval)
			continue
		}
		table, _ := local.Local.View().Table()
		if len(table.Splits) == 0 {
			pause = firstSplitPause
			awaitOtherSplits(ctx, local, nil, registerInterval)
			continue
		}
		sp.advanceSplits(ctx, table)
		if awaitOtherSplits(ctx, local, table.Splits, pause) {
			pause = firstSplitPause
		} else {
			pause = min(2*pause, lastSplitPause)
		}
	}
}

// awaitOtherSplits waits until the list of splits in the slot table differs from known, or until
// the duration within has passed. It reports whether the list changed.
func awaitOtherSplits(ctx context.Context, shard0 kv.Target, known []store.Split, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	_, err := shard0.Local.WaitView(ctx, func(v *store.View) bool {
		table, _ := v.Table()
		return !slices.Equal(table.Splits, known)
	})
	if err != nil {
		<-ctx.Done() // WaitView fails immediately on a closing replica, so wait here to avoid a busy loop
	}
	return err == nil
}

// advanceSplits takes the next step of every split that is able to proceed. At most one planned
// split is started per call.
func (sp *splitter) advanceSplits(ctx context.Context, table store.Table) {
	mayBegin := sp.haveSettled(ctx, table)
	for _, split := range table.Splits {
		if split.State == store.SplitPlanned && (!mayBegin || waitsForShard0(split, table.Splits)) {
			continue
		}
		if err := sp.advanceSplit(ctx, table, split); err != nil {
			sp.log.Debug("the split cannot continue yet",
				"shard", split.Parent, "new_shard", split.NewShard, "error", err)
		} else if split.State == store.SplitPlanned {
			mayBegin = false
		}
	}
}

// waitsForShard0 reports whether split has to wait for an earlier split of shard 0 that is not
// executed yet. The epoch of shard 0 follows the slot table. If the later split ran first, shard 0
// would answer for its keys with a higher epoch than the new shard that receives them afterwards,
// so the epoch for those keys would go backwards.
func waitsForShard0(split store.Split, all []store.Split) bool {
	return slices.ContainsFunc(all, func(s store.Split) bool {
		return s.Parent == 0 && s.State == store.SplitPlanned && s.Epoch < split.Epoch
	})
}

// haveSettled reports whether the new shard of every split in progress has a leader, and all its
// reachable replicas have a snapshot of their own. The next split starts only then. Keys cannot be
// written until their new shard has a leader, and that election would be delayed if other new
// shards were starting or writing their first snapshots at the same time.
func (sp *splitter) haveSettled(ctx context.Context, table store.Table) bool {
	ctx, cancel := context.WithTimeout(ctx, sp.timeout)
	defer cancel()
	for _, split := range table.Splits {
		if split.State != store.SplitHandedOver {
			continue
		}
		replicas := sp.replicasOf(ctx, table, split.NewShard)
		lacksSnapshot := func(s *wire.NodeStatus) bool { return s.NeedsSplitSnapshot }
		leads := func(s *wire.NodeStatus) bool { return s.Role == "leader" }
		if slices.ContainsFunc(replicas, lacksSnapshot) || !slices.ContainsFunc(replicas, leads) {
			return false
		}
	}
	return true
}

// replicasOf fetches the status of each replica of a shard. Those that do not answer are left out.
func (sp *splitter) replicasOf(ctx context.Context, table store.Table, shard wire.Shard) []*wire.NodeStatus {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	replicas := make([]*wire.NodeStatus, len(table.Shards[shard]))
	var calls sync.WaitGroup
	for i, member := range table.Shards[shard] {
		calls.Go(func() {
			if status, err := sp.dir.TargetFor(shard, wire.Member(member)).Admin.Status(ctx); err == nil {
				replicas[i] = &status
			}
		})
	}
	calls.Wait()
	return slices.DeleteFunc(replicas, func(s *wire.NodeStatus) bool { return s == nil })
}

// mayReleaseSnapshot reports whether the replicas of a new shard no longer need the split snapshot
// that the old shard keeps. That is the case when every voter in the new shard's committed
// configuration has a snapshot of its own. A voter that does not answer is assumed to still need
// the split snapshot. Learners are ignored, because a learner gets its data from the leader and may
// itself be waiting for the split to finish.
func mayReleaseSnapshot(replicas []*wire.NodeStatus) bool {
	var leader *wire.NodeStatus
	for _, s := range replicas {
		if s.Role == "leader" && s.Configuration.Index > 0 && (leader == nil || s.Term > leader.Term) {
			leader = s
		}
	}
	if leader == nil {
		return false
	}
	hasOwnSnapshot := func(id string) bool {
		return slices.ContainsFunc(replicas, func(s *wire.NodeStatus) bool {
			return s.ReplicaID == id && !s.NeedsSplitSnapshot
		})
	}
	for _, id := range leader.Configuration.Voters {
		if !hasOwnSnapshot(id) {
			return false
		}
	}
	return true
}

// prepareTimeout is how long one node may take to prepare its replica.
const prepareTimeout = 3 * time.Second

// prepareSplit asks the nodes of the old shard to prepare their replicas of the new shard, so that
// the moved keys are without a leader as briefly as possible. It fails unless a majority of the
// nodes is prepared.
func (sp *splitter) prepareSplit(ctx context.Context, members []store.Member, split store.Split) error {
	defer sp.prepareReadReplicas(ctx, split)()
	ready, err := sp.prepareReplicas(ctx, members, split)
	if err != nil {
		return err
	}
	// Prepare twice: the first round can take long, and the second catches up with the writes made
	// in the meantime. Wait for every node that has just answered, because an unprepared replica
	// would have to do this work when it applies the split entry, and could apply no other entries
	// during that time.
	ctx, cancel := context.WithTimeout(ctx, sp.timeout/3)
	defer cancel()
	for range 2 {
		if err := await.All(ready, func(_ int, m store.Member) error {
			return sp.dir.TargetFor(split.Parent, wire.Member(m)).Admin.PrepareSplit(ctx, split.Buckets)
		}); err != nil {
			return err
		}
	}
	return nil
}

// prepareReadReplicas asks the read replicas to divide their slots while the voters do the same.
// Otherwise their reads would have to wait for that work later. A split never waits for a read
// replica: stop cancels the calls, but the read replicas continue their work.
func (sp *splitter) prepareReadReplicas(ctx context.Context, split store.Split) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var calls sync.WaitGroup
	for _, m := range sp.dir.Routing().Table.ReadReplicas[split.Parent] {
		calls.Go(func() { _ = sp.dir.TargetFor(split.Parent, m).Admin.PrepareSplit(ctx, split.Buckets) })
	}
	return func() {
		cancel()
		calls.Wait()
	}
}

// prepareReplicas asks each member's node to create the files of its replica of the new shard, and
// returns the members that did. It fails unless they are a majority.
func (sp *splitter) prepareReplicas(
	ctx context.Context, members []store.Member, split store.Split,
) (ready []store.Member, err error) {
	// Use only a part of the timeout, so that an unreachable node leaves time for the split itself.
	ctx, cancel := context.WithTimeout(ctx, min(prepareTimeout, sp.timeout/3))
	defer cancel()
	parent := split.Parent
	request := wire.NewReplica{Shard: split.NewShard, Parent: &parent}
	errs := await.Each(members, func(_ int, m store.Member) error {
		_, err := sp.dir.Node(wire.Node{Name: m.ID, PeerAddress: m.PeerAddress}).AddReplica(ctx, request)
		return err
	})
	for i, m := range members {
		if errs[i] == nil {
			ready = append(ready, m)
		}
	}
	if 2*len(ready) <= len(members) && len(members) > 0 {
		return nil, errors.Join(errs...)
	}
	return ready, nil
}

// hasSplit reports whether the old shard has already executed the split, which happens if the reply
// to an earlier attempt was lost. The split must then be completed even if preparing it fails.
// Preparing can fail at that point because the nodes may have different replicas by now.
func (sp *splitter) hasSplit(ctx context.Context, table store.Table, split store.Split) bool {
	ctx, cancel := context.WithTimeout(ctx, sp.timeout/3)
	defer cancel()
	return slices.ContainsFunc(sp.replicasOf(ctx, table, split.Parent), func(s *wire.NodeStatus) bool {
		return s.Epoch >= uint64(split.Epoch)
	})
}

// advanceSplit takes the next step of a split, if it can be taken already.
func (sp *splitter) advanceSplit(ctx context.Context, table store.Table, split store.Split) error {
	ctx, cancel := context.WithTimeout(ctx, sp.timeout)
	defer cancel()
	parent, next := split.Parent, split
	switch split.State {
	case store.SplitPlanned:
		err := sp.prepareSplit(ctx, table.Shards[split.Parent], split)
		if err != nil && !sp.hasSplit(ctx, table, split) {
			return err
		}
		if _, err := changeSplit(ctx, sp.shards, parent, store.CommandSplit, split); err != nil {
			return err
		}
		next.State = store.SplitHandedOver
	case store.SplitHandedOver:
		if !mayReleaseSnapshot(sp.replicasOf(ctx, table, split.NewShard)) {
			return nil
		}
		if _, err := changeSplit(ctx, sp.shards, parent, store.CommandReleaseSplit, split); err != nil {
			return err
		}
		next.State = store.SplitDone
	}
	if _, err := changeSplit(ctx, sp.shards, 0, store.CommandAdvanceSplit, next); err != nil {
		return err
	}
	sp.log.Info("a split has reached its next state",
		"shard", parent, "new_shard", split.NewShard, "slots", float64(kv.SlotsIn(split.Buckets)), "state", next.State)
	return nil
}

// changeSplit sends one of the commands that make up a split to the leader of a shard.
func changeSplit(
	ctx context.Context, shards Shards, shard wire.Shard, kind store.CommandKind, split store.Split,
) (changed store.Split, err error) {
	err = shards.Write(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
		changed, err = to.Admin.ChangeSplit(ctx, kind, split)
		return err
	})
	return changed, kv.FinalError(err)
}
