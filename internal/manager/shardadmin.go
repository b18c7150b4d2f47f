package manager

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/store"
)

// ShardAdmin carries out an administrator's commands for one shard.
type ShardAdmin struct {
	dir     Directory
	shards  Shards
	leaders Leaders
	timeout time.Duration
}

// Check fails with CodeNoSuchShard unless the shard exists. The other methods assume that it does.
func (a *ShardAdmin) Check(shard wire.Shard) error {
	if routing := a.dir.Routing(); !routing.Has(shard) {
		return wire.Errorf(wire.CodeNoSuchShard, "there is no shard %d: the shards are %s",
			shard, joinNumbers(routing.Shards()))
	}
	return nil
}

// joinNumbers lists the shards' numbers, shortened if there are many.
func joinNumbers(shards []wire.Shard) string {
	const most = 10
	text := strings.Trim(strings.ReplaceAll(fmt.Sprint(shards[:min(most, len(shards))]), " ", ", "), "[]")
	if n := len(shards); n > most {
		text += fmt.Sprintf(" and so on up to %d", shards[n-1])
	}
	return text
}

// TransferLeader hands a shard's leadership to a node. If node is "", the current leader chooses
// its successor.
func (a *ShardAdmin) TransferLeader(
	ctx context.Context, shard wire.Shard, node string,
) (reply wire.TransferReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	err = a.shards.Write(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
		reply, err = to.Admin.Transfer(ctx, node)
		return err
	})
	if err == nil {
		a.leaders.Learn(shard, reply.Leader)
	} else if failed := wire.AsError(err); failed.Code == wire.CodeUnknownOutcome {
		err = wire.Errorf(wire.CodeUnknownOutcome,
			"leadership of shard %d may or may not be handed over (%s): GET /v1/cluster shows who leads",
			shard, failed.Detail)
	}
	return reply, err
}

// Snapshot makes every replica of a shard take a snapshot. It succeeds if any did.
func (a *ShardAdmin) Snapshot(ctx context.Context, shard wire.Shard) (wire.SnapshotReply, error) {
	targets := a.dir.Targets(shard)
	if len(targets) == 0 {
		return wire.SnapshotReply{}, wire.Errorf(wire.CodeNotReady,
			"the replicas of shard %d are not known yet: try again", shard)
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

// noSnapshot returns the error for the case that no replica confirmed a snapshot. Its outcome is
// "not applied" only if every replica refused the request or never received it. Otherwise the
// outcome is unknown.
func noSnapshot(shard wire.Shard, errs []error) error {
	for _, err := range errs {
		if wire.AsError(kv.FinalError(err)).Outcome() == wire.Unknown {
			return wire.Errorf(wire.CodeUnknownOutcome, "no replica of shard %d is known to have taken a snapshot, "+
				"but some may yet (%v): GET /v1/cluster shows their snapshot_index", shard, err)
		}
	}
	return wire.Errorf(wire.CodeUnreachable, "no replica of shard %d took a snapshot: %v", shard, errs[0])
}

// StartSplit records a split in the slot table. leaving holds the buckets for the new shard, as
// returned by PlanSplit. StartSplit does not wait for the split to be carried out.
func (a *ShardAdmin) StartSplit(
	ctx context.Context, shard wire.Shard, leaving store.BucketSet,
) (wire.SplitReply, error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	split, err := changeSplit(ctx, a.shards, 0, store.CommandPlanSplit, store.Split{Parent: shard, Buckets: leaving})
	return wire.SplitReply{Shard: shard, NewShard: split.NewShard, Slots: kv.SlotsIn(leaving)}, err
}

// divideFor chooses the buckets that move to the new shard in an automatic split. It returns the
// same errors as PlanSplit.
func (a *ShardAdmin) divideFor(ctx context.Context, wanted placement.Split) (store.Split, error) {
	by := wire.BySize
	if wanted.ByLoad {
		by = wire.ByLoad
	}
	leaving, err := a.PlanSplit(ctx, wanted.Shard, by)
	return store.Split{Parent: wanted.Shard, Buckets: leaving}, err
}

// PlanSplit returns the buckets that a split would move to the new shard, without changing
// anything. It fails with CodeConflict if the shard cannot be split now, or if a split by size or
// load would not help.
func (a *ShardAdmin) PlanSplit(ctx context.Context, shard wire.Shard, by wire.SplitBy) (store.BucketSet, error) {
	table := a.dir.Routing().Table
	all := kv.BucketsIn(&table)
	switch {
	case isSplitting(table, shard):
		return "", wire.Errorf(wire.CodeConflict,
			"another split of shard %d is not finished: 'kvorum cluster status' shows which nodes it waits for", shard)
	case all[shard].Len() < 2:
		return "", wire.Errorf(wire.CodeConflict, "shard %d has only one bucket of one slot, which cannot be split",
			shard)
	case len(all) >= store.MaxShards:
		return "", wire.Errorf(wire.CodeConflict, "the cluster has %d shards, which is the limit", len(all))
	case by == "":
		return halfOfBuckets(&table, shard), nil
	}
	weights, err := a.weigh(ctx, shard, by)
	if err != nil {
		return "", kv.ReadError(err)
	}
	leaving, problem := halfOfWeight(all[shard], weights)
	if problem != "" {
		return "", wire.Errorf(wire.CodeConflict, "a split of shard %d by %s would not help: %s", shard, by, problem)
	}
	return leaving, nil
}

// loadSampleTime is how long the requests to a shard are counted before a split by load.
const loadSampleTime = time.Second

// weigh measures how the data or the load of a shard is distributed over its buckets.
func (a *ShardAdmin) weigh(ctx context.Context, shard wire.Shard, by wire.SplitBy) (sizes kv.Weights, err error) {
	if by == wire.ByLoad {
		return a.loads(ctx, shard)
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	err = a.shards.Write(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
		sizes, err = to.Admin.Sizes(ctx)
		return err
	})
	return sizes, err
}

// loads adds up the counts of all replicas that answer, since each of them serves reads.
func (a *ShardAdmin) loads(ctx context.Context, shard wire.Shard) (kv.Weights, error) {
	during := min(loadSampleTime, a.timeout/4)
	ctx, cancel := context.WithTimeout(ctx, 2*during)
	defer cancel()
	targets := a.dir.Targets(shard)
	for _, reader := range a.dir.Routing().Table.ReadReplicas[shard] {
		if to := a.dir.TargetFor(shard, reader); !slices.Contains(targets, to) {
			targets = append(targets, to)
		}
	}
	counts := make([]kv.Weights, len(targets))
	err := await.All(targets, func(i int, to kv.Target) (err error) {
		counts[i], err = to.Admin.Loads(ctx, during)
		return err
	})
	sum := kv.Weights{}
	for _, of := range counts {
		sum.Add(of)
	}
	if len(sum) == 0 && err != nil {
		return nil, wire.Errorf(wire.CodeUnreachable, "the load of shard %d is not known (%v): try again", shard, err)
	}
	return sum, nil
}
