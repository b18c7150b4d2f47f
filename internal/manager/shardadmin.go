package manager

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// ShardAdmin carries out an administrator's commands for one shard.
type ShardAdmin struct {
	dir     Directory
	shards  Shards
	leaders Leaders
	timeout time.Duration
}

// Check fails with CodeNoSuchShard unless the shard exists. The other methods assume that it does.
func (a *ShardAdmin) Check(shard uint32) error {
	if routing := a.dir.Routing(); !routing.Has(shard) {
		return wire.Errorf(wire.CodeNoSuchShard, "there is no shard %d: the shards are %s", shard, joinNumbers(routing.Shards()))
	}
	return nil
}

// joinNumbers lists the shards' numbers, shortened if there are many.
func joinNumbers(shards []uint32) string {
	const most = 10
	text := strings.Trim(strings.ReplaceAll(fmt.Sprint(shards[:min(most, len(shards))]), " ", ", "), "[]")
	if n := len(shards); n > most {
		text += fmt.Sprintf(" and so on up to %d", shards[n-1])
	}
	return text
}

// TransferLeader hands a shard's leadership to a node; with "", the leader chooses one.
func (a *ShardAdmin) TransferLeader(ctx context.Context, shard uint32, node string) (reply wire.TransferReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	err = a.shards.Write(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
		reply, err = to.Admin.Transfer(ctx, node)
		return err
	})
	if err == nil {
		a.leaders.Learn(shard, reply.Leader)
	} else if failed := wire.AsError(err); failed.Code == wire.CodeUnknownOutcome {
		err = wire.Errorf(wire.CodeUnknownOutcome, "leadership of shard %d may or may not be handed over (%s): GET /v1/cluster shows who leads", shard, failed.Detail)
	}
	return reply, err
}

// Snapshot makes every replica of a shard take a snapshot. It succeeds if any did.
func (a *ShardAdmin) Snapshot(ctx context.Context, shard uint32) (wire.SnapshotReply, error) {
	targets := a.dir.Targets(shard)
	if len(targets) == 0 {
		return wire.SnapshotReply{}, wire.Errorf(wire.CodeNotReady, "the replicas of shard %d are not known yet: try again", shard)
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	indexes, errs := make([]uint64, len(targets)), make([]error, len(targets))
	var taking sync.WaitGroup
	for i, to := range targets {
		taking.Go(func() {
			errs[i] = a.shards.Attempt(ctx, to, func(ctx context.Context, to kv.Target) (err error) {
				indexes[i], err = to.Admin.Snapshot(ctx)
				return err
			})
		})
	}
	taking.Wait()
	reply := wire.SnapshotReply{Shard: shard, Replicas: map[string]uint64{}, Errors: map[string]string{}}
	for i, to := range targets {
		if errs[i] != nil {
			reply.Errors[to.Node] = errs[i].Error()
		} else {
			reply.Replicas[to.Node] = indexes[i]
		}
	}
	if len(reply.Replicas) == 0 {
		return reply, noSnapshot(shard, errs)
	}
	return reply, nil
}

// noSnapshot is the error when no replica reported a snapshot. It is not applied only if each of
// them refused or was not sent the request.
func noSnapshot(shard uint32, errs []error) error {
	for _, err := range errs {
		if wire.AsError(kv.FinalError(err)).Outcome() == wire.Unknown {
			return wire.Errorf(wire.CodeUnknownOutcome, "no replica of shard %d is known to have taken a snapshot, but some may yet (%v): GET /v1/cluster shows their snapshot_index", shard, err)
		}
	}
	return wire.Errorf(wire.CodeUnreachable, "no replica of shard %d took a snapshot: %v", shard, errs[0])
}

// StartSplit records a split in the slot table, with the slots from PlanSplit. It does not wait for
// the split to be carried out.
func (a *ShardAdmin) StartSplit(ctx context.Context, shard uint32, slots store.SlotSet) (wire.SplitReply, error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	split, err := changeSplit(ctx, a.shards, 0, store.CommandPlanSplit, store.Split{Parent: store.Shard(shard), Slots: slots})
	return wire.SplitReply{Shard: shard, NewShard: uint32(split.NewShard), Slots: slots.Len()}, err
}

// divideFor says what would leave a shard in an automatic split. It fails like PlanSplit.
func (a *ShardAdmin) divideFor(_ context.Context, wanted placement.Split) (store.Split, error) {
	slots, err := a.PlanSplit(uint32(wanted.Shard))
	return store.Split{Parent: store.Shard(wanted.Shard), Slots: slots}, err
}

// PlanSplit returns the slots that would leave a shard, or CodeConflict if it cannot split now.
func (a *ShardAdmin) PlanSplit(shard uint32) (store.SlotSet, error) {
	slots := slotsToHandOver(a.dir.Routing().Table, shard)
	if slots.Len() == 0 {
		return slots, wire.Errorf(wire.CodeConflict, "shard %d has one slot only, and a slot can't be split: create the cluster with --slot-function hash if keys end alike", shard)
	}
	if isSplitting(a.dir.Routing().Table, shard) {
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
