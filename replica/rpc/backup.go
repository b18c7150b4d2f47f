package rpc

import (
	"context"
	"net/http"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

const (
	pathSummary        = "/v1/shard/summary"
	pathHoldWrites     = "/v1/shard/hold-writes"
	pathHoldForListing = "/v1/shard/hold-for-listing"
	pathTickAt         = "/v1/shard/tick-at"
	pathReleaseWrites  = "/v1/shard/release-writes"
	pathPrepareRestore = "/v1/shard/prepare-restore"
)

func (s *replicaServer) backupRoutes() {
	handleGet(s, pathSummary, "index", s.admin.Summary)
	handleChange(s, pathHoldWrites, "hold", func(ctx context.Context, id string) error {
		return s.admin.HoldWrites(ctx, kv.Hold{ID: id})
	})
	handleChange(s, pathHoldForListing, "hold", func(ctx context.Context, id string) error {
		return s.admin.HoldWrites(ctx, kv.Hold{ID: id, ForListing: true})
	})
	handlePost(s, pathTickAt, "hold", s.admin.TickAt)
	handleChange(s, pathReleaseWrites, "release", s.admin.ReleaseWrites)
	handleChange(s, pathPrepareRestore, "prepare-restore", s.admin.PrepareRestore)
}

func (c adminClient) Summary(ctx context.Context) (kv.ShardSummary, error) {
	return callJSON[kv.ShardSummary](ctx, c.endpoint, http.MethodGet, pathSummary, nil)
}

func (c adminClient) HoldWrites(ctx context.Context, hold kv.Hold) error {
	if hold.ForListing {
		return c.post(ctx, pathHoldForListing, hold.ID)
	}
	return c.post(ctx, pathHoldWrites, hold.ID)
}

func (c adminClient) TickAt(ctx context.Context, at uint64) (index uint64, err error) {
	return callJSON[uint64](ctx, c.endpoint, http.MethodPost, pathTickAt, at)
}

func (c adminClient) ReleaseWrites(ctx context.Context, id string) error {
	return c.post(ctx, pathReleaseWrites, id)
}

func (c adminClient) PrepareRestore(ctx context.Context, baseRevision store.Revision) error {
	return c.post(ctx, pathPrepareRestore, baseRevision)
}
