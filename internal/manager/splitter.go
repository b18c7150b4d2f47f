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

// splitter carries out the splits that are planned in the slot table. Each step can be repeated, so
// a new leader of shard 0 goes on where the old one stopped.
type splitter struct {
	dir     Directory
	shards  Shards
	timeout time.Duration // of one step
	log     *slog.Logger
}

// The time between two attempts at the next steps of splits. It doubles while none goes
// on: a split may wait for a node for minutes, and each attempt calls several nodes.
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

// awaitOtherSplits reports whether the splits in the slot table change within the time.
func awaitOtherSplits(ctx context.Context, shard0 kv.Target, known []store.Split, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	_, err := shard0.Local.WaitView(ctx, func(v *store.View) bool {
		table, _ := v.Table()
		return !slices.Equal(table.Splits, known)
	})
	if err != nil {
		<-ctx.Done() // a replica that closes fails at once, which would make a busy loop
	}
	return err == nil
}

// advanceSplits takes the next step of each split that can take one. At most one begins.
func (sp *splitter) advanceSplits(ctx context.Context, table store.Table) {
	mayBegin := sp.haveSettled(ctx, table)
	for _, split := range table.Splits {
		if split.State == store.SplitPlanned && (!mayBegin || waitsForShard0(split, table.Splits)) {
			continue
		}
		if err := sp.advanceSplit(ctx, table, split); err != nil {
			sp.log.Debug("the split does not go on yet", "shard", split.Parent, "new_shard", split.NewShard, "error", err)
		} else if split.State == store.SplitPlanned {
			mayBegin = false
		}
	}
}

// waitsForShard0 reports whether shard 0 has yet to execute a split that was planned earlier. Its
// epoch follows the slot table. If the later split came first, shard 0 would answer for keys with a
// higher epoch than the new shard that gets them afterwards.
func waitsForShard0(split store.Split, all []store.Split) bool {
	return slices.ContainsFunc(all, func(s store.Split) bool {
		return s.Parent == 0 && s.State == store.SplitPlanned && s.Epoch < split.Epoch
	})
}

// haveSettled reports whether each new shard has a leader, and its replicas that answer have a
// snapshot. The next split begins only then: keys take no writes until their new shard has a
// leader, and first snapshots and new shards that start at the same time would delay that.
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
// that its parent keeps: each voter of its committed configuration has a snapshot. One that does
// not answer may need the split snapshot. A learner gets its data from the leader, and may wait for
// the end of the split.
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
		return slices.ContainsFunc(replicas, func(s *wire.NodeStatus) bool { return s.ReplicaID == id && !s.NeedsSplitSnapshot })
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

// prepareSplit has the nodes of a shard prepare their replicas of the new one, so that its keys
// are without a leader for as short as possible. It fails if a majority could not.
func (sp *splitter) prepareSplit(ctx context.Context, members []store.Member, split store.Split) error {
	defer sp.prepareReadReplicas(ctx, split)()
	ready, err := sp.prepareReplicas(ctx, members, split)
	if err != nil {
		return err
	}
	// The second round catches up with the writes during the first, which may take long. A node
	// that has just answered is waited for: unprepared, it would stop applying entries for that
	// time.
	ctx, cancel := context.WithTimeout(ctx, sp.timeout/3)
	defer cancel()
	for range 2 {
		if err := await.All(ready, func(_ int, m store.Member) error {
			return sp.dir.TargetFor(split.Parent, wire.Member(m)).Admin.PrepareSplit(ctx, split.Places)
		}); err != nil {
			return err
		}
	}
	return nil
}

// prepareReadReplicas has them divide their slots while the voters do, or their reads would wait
// for that later. No split waits for a read replica: stop ends the calls, but not their work.
func (sp *splitter) prepareReadReplicas(ctx context.Context, split store.Split) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var calls sync.WaitGroup
	for _, m := range sp.dir.Routing().Table.ReadReplicas[split.Parent] {
		calls.Go(func() { _ = sp.dir.TargetFor(split.Parent, m).Admin.PrepareSplit(ctx, split.Places) })
	}
	return func() { cancel(); calls.Wait() }
}

// prepareReplicas returns the members whose nodes have made the files of the new replica.
func (sp *splitter) prepareReplicas(ctx context.Context, members []store.Member, split store.Split) (ready []store.Member, err error) {
	// An unreachable node must leave time for the split itself.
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

// hasSplit reports whether the old shard has executed a split whose reply was lost. Then there is
// no way back, and its nodes may have other replicas by now, which they cannot prepare.
func (sp *splitter) hasSplit(ctx context.Context, table store.Table, split store.Split) bool {
	ctx, cancel := context.WithTimeout(ctx, sp.timeout/3)
	defer cancel()
	return slices.ContainsFunc(sp.replicasOf(ctx, table, split.Parent), func(s *wire.NodeStatus) bool { return s.Epoch >= uint64(split.Epoch) })
}

// advanceSplit takes the next step of a split, if it can be taken already.
func (sp *splitter) advanceSplit(ctx context.Context, table store.Table, split store.Split) error {
	ctx, cancel := context.WithTimeout(ctx, sp.timeout)
	defer cancel()
	parent, next := split.Parent, split
	switch split.State {
	case store.SplitPlanned:
		if err := sp.prepareSplit(ctx, table.Shards[split.Parent], split); err != nil && !sp.hasSplit(ctx, table, split) {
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
	sp.log.Info("a split goes on", "shard", parent, "new_shard", split.NewShard, "slots", float64(kv.SlotsIn(split.Places)), "state", next.State)
	return nil
}

// changeSplit has a shard's leader carry out a command of a split.
func changeSplit(ctx context.Context, shards Shards, shard wire.Shard, kind store.CommandKind, split store.Split) (changed store.Split, err error) {
	err = shards.Write(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
		changed, err = to.Admin.ChangeSplit(ctx, kind, split)
		return err
	})
	return changed, kv.FinalError(err)
}
