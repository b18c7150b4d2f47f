package kv

import (
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// OperationQuery asks what became of the first request under an idempotency key.
type OperationQuery struct {
	IdempotencyKey string
	Slot           *store.Slot // the slot to search, or nil for all; idempotency keys are scoped to a slot
}

// OperationRecord is what a shard remembers of a request under an idempotency key.
type OperationRecord struct {
	store.IdempotencyRow
	Receipt wire.Receipt // of the read that found it
}
