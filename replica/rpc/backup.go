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
	pathReleaseWrites  = "/v1/shard/release-writes"
	pathPrepareRestore = "/v1/shard/prepare-restore"
)

func (s *replicaServer) backupRoutes() {
	handleGet(s, pathSummary, "index", s.admin.Summary)
	handleChange(s, pathHoldWrites, "hold", s.admin.HoldWrites)
	handleChange(s, pathReleaseWrites, "release", s.admin.ReleaseWrites)
	handleChange(s, pathPrepareRestore, "prepare-restore", s.admin.PrepareRestore)
}

func (c adminClient) Summary(ctx context.Context) (kv.ShardSummary, error) {
	return callJSON[kv.ShardSummary](ctx, c.endpoint, http.MethodGet, pathSummary, nil)
}

func (c adminClient) HoldWrites(ctx context.Context, id string) error {
	return c.post(ctx, pathHoldWrites, id)
}

func (c adminClient) ReleaseWrites(ctx context.Context, id string) error {
	return c.post(ctx, pathReleaseWrites, id)
}

func (c adminClient) PrepareRestore(ctx context.Context, slotRevision store.Revision) error {
	return c.post(ctx, pathPrepareRestore, slotRevision)
}
