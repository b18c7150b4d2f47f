package replica

import (
	"context"
	"math"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// Dump implements kv.Replica.
func (r *Replica) Dump(ctx context.Context, acceptLocks bool) (kv.Rows, kv.DumpHeader, error) {
	view, _, err := r.readUnlocked(ctx, controller.ReadOptions{Consistency: wire.Linearizable}, func([]byte) bool {
		return !acceptLocks
	})
	if err != nil {
		return nil, kv.DumpHeader{}, err
	}
	if view.HasLocks() && !acceptLocks { // another shard may already have executed its part of the transaction
		return nil, kv.DumpHeader{}, wire.Errorf(wire.CodeBackupDisturbed,
			"transactions were under way at each attempt to read all shards at one moment: try again")
	}
	if _, known := view.Identity(); !known {
		return nil, kv.DumpHeader{}, wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	table, _ := TableOf(view)
	header := kv.DumpHeader{
		Index:           view.Index(),
		Buckets:         view.Buckets(),
		Keys:            view.Count(store.KeyRange{}),
		HighestRevision: uint64(view.Revision()),
		Tokens:          table.Tokens,
		Locks:           view.Locks(),
	}
	return r.rowsOf(view, kv.ShardScan{Limit: math.MaxInt}), header, nil
}

// Summary implements kv.ReplicaAdmin.
func (a *Admin) Summary(ctx context.Context) (kv.ShardSummary, error) {
	view, _, err := a.controller.Read(ctx, controller.ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return kv.ShardSummary{}, err
	}
	return kv.ShardSummary{
		Index:           view.Index(),
		Buckets:         view.Buckets(),
		HighestRevision: view.Revision(),
		InUse:           view.Keys() > 0 || view.HasLocks(),
		Restoring:       view.RestoreRevision(),
	}, nil
}

// HoldWrites implements kv.ReplicaAdmin.
func (a *Admin) HoldWrites(ctx context.Context, hold kv.Hold) error {
	if hold.ID == "" {
		return wire.Invalid("id is missing")
	}
	return a.controller.HoldWrites(ctx, hold)
}

// TickAt implements kv.ReplicaAdmin.
func (a *Admin) TickAt(ctx context.Context, at uint64) (index uint64, err error) {
	if at == 0 {
		return 0, wire.Invalid("the time is missing")
	}
	return a.controller.TickAt(ctx, at)
}

// ReleaseWrites implements kv.ReplicaAdmin.
func (a *Admin) ReleaseWrites(_ context.Context, id string) error {
	a.controller.ReleaseWrites(id)
	return nil
}

// PrepareRestore implements kv.ReplicaAdmin.
func (a *Admin) PrepareRestore(ctx context.Context, baseRevision store.Revision) error {
	applied, err := a.controller.Propose(ctx, store.Command{
		Kind:         store.CommandPrepareRestore,
		BaseRevision: baseRevision,
	})
	if err != nil {
		return err
	}
	switch applied.Result.Code {
	case store.OK:
		return nil
	case store.Uninitialised:
		return wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", a.shard)
	default:
		return wire.Errorf(wire.CodeConflict, "shard %d is not empty: restore into a new cluster; a restore that was "+
			"interrupted can be resumed only with the same backup, and only if nobody else has written since", a.shard)
	}
}
