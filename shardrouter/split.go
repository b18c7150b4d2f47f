package shardrouter

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// A split is a job in the slot table. The leader of shard 0 carries it out, in steps that can be
// repeated: a new leader goes on where the old one stopped.

// serveSplit starts the split of a shard.
func (r *Router) serveSplit(w http.ResponseWriter, req *http.Request) error {
	query, err := httpio.ParseQuery(req.URL.RawQuery, "a split", "slots")
	if err != nil {
		return err
	}
	shard, err := r.shardOfPath(req)
	if err != nil {
		return err
	}
	slots, err := r.planSplit(shard)
	if err != nil {
		return err
	}
	if query.Has("slots") && query.Get("slots") != formatSlots(slots) {
		return wire.Errorf(wire.CodeConflict, "a split of shard %d would now hand over other slots than you named: it may have been split meanwhile", shard)
	}
	ctx, cancel := context.WithTimeout(req.Context(), r.cfg.RequestTimeout)
	defer cancel()
	split, err := r.changeSplit(ctx, 0, store.CommandPlanSplit, store.Split{Parent: store.Shard(shard), Slots: slots})
	if err != nil {
		return err
	}
	return httpio.WriteJSON(w, wire.SplitReply{Shard: shard, NewShard: uint32(split.NewShard), Slots: slots.Len()})
}

// formatSlots lists slots in ascending order, such as "3,9,15".
func formatSlots(slots store.SlotSet) string {
	var numbers []string
	for slot := range store.SlotCount {
		if slots.Has(store.Slot(slot)) {
			numbers = append(numbers, strconv.Itoa(slot))
		}
	}
	return strings.Join(numbers, ",")
}

// planSplit returns the slots that would leave a shard, or why it cannot split now.
func (r *Router) planSplit(shard uint32) (store.SlotSet, error) {
	slots := slotsToHandOver(r.routing().table, shard)
	if slots.Len() == 0 {
		return slots, wire.Errorf(wire.CodeConflict, "shard %d has one slot only, and a slot can't be split: create the cluster with --slot-function hash if keys end alike", shard)
	}
	if r.isSplitting(shard) {
		return slots, wire.Errorf(wire.CodeConflict, "another split of shard %d is not finished: 'kvorum cluster status' shows which nodes it waits for", shard)
	}
	return slots, nil
}

// slotsToHandOver are the slots that leave a shard when it splits. They follow linear hashing:
// after each of N shards has split once, in their order, the shard of a slot is slot % 2N.
func slotsToHandOver(table wire.Table, shard uint32) (leave store.SlotSet) {
	var owned []int
	for slot, owner := range table.Slots {
		if owner == shard {
			owned = append(owned, slot)
		}
	}
	if len(owned) < 2 {
		return leave
	}
	modulus := int(max(table.ShardCount, 1))
	for allAlike(owned, modulus) { // ends: at 256 at the latest no two slots are alike
		modulus *= 2
	}
	for _, slot := range owned {
		if slot%modulus != owned[0]%modulus {
			leave.Add(store.Slot(slot))
		}
	}
	return leave
}

// allAlike reports whether all slots have the same remainder.
func allAlike(slots []int, modulus int) bool {
	for _, slot := range slots {
		if slot%modulus != slots[0]%modulus {
			return false
		}
	}
	return true
}

// splitPath is the path of a command of a split.
func splitPath(kind store.CommandKind) string {
	switch kind {
	case store.CommandPlanSplit:
		return replica.PathPlanSplit
	case store.CommandAdvanceSplit:
		return replica.PathAdvanceSplit
	case store.CommandSplit:
		return replica.PathSplit
	}
	return replica.PathReleasePart
}

// changeSplit has a shard's leader carry out a command of a split.
func (r *Router) changeSplit(ctx context.Context, shard uint32, kind store.CommandKind, split store.Split) (changed store.Split, err error) {
	err = r.write(ctx, shard, func(ctx context.Context, to target) (err error) {
		if to.local != nil {
			changed, err = to.local.ChangeSplit(ctx, kind, split)
			return err
		}
		return r.ask(ctx, to, http.MethodPost, splitPath(kind), split, &changed)
	})
	return changed, finalError(err)
}

// The time between two attempts at the next steps of splits. It doubles while none goes
// on: a split may wait for a node for minutes, and each attempt asks several nodes.
const (
	firstSplitPause = 20 * time.Millisecond
	lastSplitPause  = 320 * time.Millisecond
)

// keepSplitting carries out the splits in the slot table while the local replica leads shard 0.
func (r *Router) keepSplitting(ctx context.Context) {
	for pause := firstSplitPause; ctx.Err() == nil; {
		local := r.local(0)
		if local == nil || !local.Controller().Leading() {
			sleep(ctx, registerInterval)
			continue
		}
		table, _ := local.Controller().View().Table()
		if len(table.Splits) == 0 {
			pause = firstSplitPause
			awaitOtherSplits(ctx, local, nil, registerInterval)
			continue
		}
		r.advanceSplits(ctx, table)
		if awaitOtherSplits(ctx, local, table.Splits, pause) {
			pause = firstSplitPause
		} else {
			pause = min(2*pause, lastSplitPause)
		}
	}
}

// awaitOtherSplits reports whether the splits in the slot table change within the time.
func awaitOtherSplits(ctx context.Context, shard0 *replica.Replica, known []store.Split, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	_, err := shard0.Controller().WaitView(ctx, func(v *store.View) bool {
		table, _ := v.Table()
		return !slices.Equal(table.Splits, known)
	})
	if err != nil {
		<-ctx.Done() // a replica that closes fails at once, which would make a busy loop
	}
	return err == nil
}

// advanceSplits takes the next step of each split that can take one. At most one begins.
func (r *Router) advanceSplits(ctx context.Context, table store.Table) {
	mayBegin := r.haveSettled(ctx, table)
	for _, split := range table.Splits {
		if split.State == store.SplitPlanned && (!mayBegin || waitsForShard0(split, table.Splits)) {
			continue
		}
		if err := r.advanceSplit(ctx, table, split); err != nil {
			r.log.Debug("the split does not go on yet", "shard", split.Parent, "new_shard", split.NewShard, "error", err)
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
// snapshot. The next split begins only then: slots take no writes until their new shard has a
// leader, and first snapshots and new shards that start at the same time would delay that.
func (r *Router) haveSettled(ctx context.Context, table store.Table) bool {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	for _, split := range table.Splits {
		if split.State != store.SplitHandedOver {
			continue
		}
		replicas := r.replicasOf(ctx, table, split.NewShard)
		needsPart := func(s *wire.NodeStatus) bool { return s.NeedsPart }
		leads := func(s *wire.NodeStatus) bool { return s.Role == "leader" }
		if slices.ContainsFunc(replicas, needsPart) || !slices.ContainsFunc(replicas, leads) {
			return false
		}
	}
	return true
}

// replicasOf asks the replicas of a shard how they are. Those that do not answer are left out.
func (r *Router) replicasOf(ctx context.Context, table store.Table, shard store.Shard) []*wire.NodeStatus {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	replicas := make([]*wire.NodeStatus, len(table.Shards[shard]))
	var asking sync.WaitGroup
	for i, member := range table.Shards[shard] {
		asking.Go(func() {
			if status, err := r.statusOf(ctx, r.targetFor(uint32(shard), wire.Member(member))); err == nil {
				replicas[i] = status
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(replicas, func(s *wire.NodeStatus) bool { return s == nil })
}

// mayReleasePart reports whether the replicas of a new shard no longer need the part that its
// parent keeps: each voter of its committed configuration has a snapshot. One that does not answer
// may need the part. A learner gets its data from the leader, and may wait for the end of the
// split.
func mayReleasePart(replicas []*wire.NodeStatus) bool {
	var leader *wire.NodeStatus
	for _, s := range replicas {
		if s.Role == "leader" && s.Configuration.Index > 0 && (leader == nil || s.Term > leader.Term) {
			leader = s
		}
	}
	if leader == nil {
		return false
	}
	needsNoPart := func(id string) bool {
		return slices.ContainsFunc(replicas, func(s *wire.NodeStatus) bool { return s.ReplicaID == id && !s.NeedsPart })
	}
	for _, id := range leader.Configuration.Voters {
		if !needsNoPart(id) {
			return false
		}
	}
	return true
}

// prepareTimeout is how long one node may take to prepare its replica.
const prepareTimeout = 3 * time.Second

// prepareSplit has the nodes of a shard prepare their replicas of the new one, so that its slots
// are without a leader for as short as possible. It fails if a majority could not.
func (r *Router) prepareSplit(ctx context.Context, members []store.Member, split store.Split) error {
	// A silent node must leave time for the split itself.
	ctx, cancel := context.WithTimeout(ctx, min(prepareTimeout, r.cfg.RequestTimeout/3))
	defer cancel()
	parent := uint32(split.Parent)
	request := wire.NewReplica{Shard: uint32(split.NewShard), Parent: &parent}
	errs := make([]error, len(members))
	var preparing sync.WaitGroup
	for i, m := range members {
		preparing.Go(func() {
			errs[i] = r.ask(ctx, r.nodeTarget(wire.Node{Name: m.ID, PeerAddress: m.PeerAddress}), http.MethodPost, wire.PathNewReplica, request, nil)
		})
	}
	preparing.Wait()
	failed := slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if 2*len(failed) >= len(members) && len(members) > 0 {
		return errors.Join(failed...)
	}
	return nil
}

// hasSplit reports whether the old shard has executed a split whose reply was lost. Then there is
// no way back, and its nodes may have other replicas by now, which they cannot prepare.
func (r *Router) hasSplit(ctx context.Context, table store.Table, split store.Split) bool {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout/3)
	defer cancel()
	return slices.ContainsFunc(r.replicasOf(ctx, table, split.Parent), func(s *wire.NodeStatus) bool { return s.Epoch >= uint64(split.Epoch) })
}

// advanceSplit takes the next step of a split, if it can be taken already.
func (r *Router) advanceSplit(ctx context.Context, table store.Table, split store.Split) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	parent, next := uint32(split.Parent), split
	switch split.State {
	case store.SplitPlanned:
		if err := r.prepareSplit(ctx, table.Shards[split.Parent], split); err != nil && !r.hasSplit(ctx, table, split) {
			return err
		}
		if _, err := r.changeSplit(ctx, parent, store.CommandSplit, split); err != nil {
			return err
		}
		next.State = store.SplitHandedOver
	case store.SplitHandedOver:
		if !mayReleasePart(r.replicasOf(ctx, table, split.NewShard)) {
			return nil
		}
		if _, err := r.changeSplit(ctx, parent, store.CommandReleaseSplit, split); err != nil {
			return err
		}
		next.State = store.SplitDone
	}
	if _, err := r.changeSplit(ctx, 0, store.CommandAdvanceSplit, next); err != nil {
		return err
	}
	r.log.Info("a split goes on", "shard", parent, "new_shard", split.NewShard, "slots", split.Slots.Len(), "state", next.State)
	return nil
}
