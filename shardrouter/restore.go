package shardrouter

import (
	"context"
	"net/http"
	"slices"

	"github.com/kvorum/kvorum/httpapi"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// servePrepareRestore makes all shards ready for the keys of a backup. It can be repeated.
func (r *Router) servePrepareRestore(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpapi.ParseQuery(req.URL.RawQuery, "a restore"); err != nil {
		return err
	}
	var request wire.RestoreRequest
	if err := r.readJSON(w, req, &request); err != nil {
		return err
	}
	if request.SlotRevision == 0 || request.SlotRevision > wire.MaxSlotRevision {
		return wire.Invalid("slot_revision is missing, or above %d: give one that is far above all revisions in the backup", uint64(wire.MaxSlotRevision))
	}
	h := r.routing()
	if len(h.table.Slots) == 0 {
		return errNoTable
	}
	ctx, cancel := context.WithTimeout(req.Context(), r.cfg.RequestTimeout)
	defer cancel()
	// A shard with keys either refuses, or was prepared before. So those come first: then a cluster
	// that is in use stays as it is.
	withKeys, empty, err := r.shardsByEmptiness(ctx, h.shards())
	if err != nil {
		return err
	}
	if _, err := r.prepareRestore(ctx, withKeys, request); err != nil {
		return err
	}
	some, err := r.prepareRestore(ctx, empty, request)
	if err != nil && some {
		return wire.Errorf(wire.CodeUnknownOutcome, "only some shards may be prepared, which raises their revisions: %s", wire.AsError(err).Detail)
	}
	if err != nil {
		return err
	}
	return httpapi.WriteJSON(w, request)
}

// shardsByEmptiness asks shards whether they have keys.
func (r *Router) shardsByEmptiness(ctx context.Context, shards []uint32) (withKeys, empty []uint32, err error) {
	keys := make([]uint64, len(shards))
	err = forAll(shards, func(i int, shard uint32) error {
		return r.read(ctx, shard, false, func(ctx context.Context, to target) error {
			ctx, cancel := context.WithTimeout(ctx, r.cfg.ReadAttempt)
			defer cancel()
			if _, err := r.indexAt(ctx, to); err != nil { // so that the status has all acknowledged writes
				return err
			}
			status, err := r.statusOf(ctx, to)
			if err == nil {
				keys[i] = status.Keys
			}
			return err
		})
	})
	for i, shard := range shards {
		if keys[i] > 0 {
			withKeys = append(withKeys, shard)
		} else {
			empty = append(empty, shard)
		}
	}
	return withKeys, empty, err
}

// prepareRestore prepares shards. some says that one of them was prepared, or may have been.
func (r *Router) prepareRestore(ctx context.Context, shards []uint32, request wire.RestoreRequest) (some bool, err error) {
	prepared := make([]bool, len(shards))
	err = forAll(shards, func(i int, shard uint32) error {
		err := finalError(r.write(ctx, shard, func(ctx context.Context, to target) error {
			if to.local != nil {
				return to.local.PrepareRestore(ctx, request)
			}
			return r.ask(ctx, to, http.MethodPost, replica.PathPrepareRestore, request, nil)
		}))
		prepared[i] = err == nil || wire.AsError(err).Outcome() != wire.NotApplied
		return err
	})
	return slices.Contains(prepared, true), err
}
