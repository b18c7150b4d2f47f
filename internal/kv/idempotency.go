package kv

import (
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Retry has the fields with which a shard recognizes the repetition of a write or a transaction. At
// most one of WriteID and IdempotencyKey is set.
type Retry struct {
	WriteID        wire.WriteID
	IdempotencyKey string
	Account        store.Account // identifies the caller's token; package auth sets it
}

// IsRepeatable reports whether the request has a write id or an idempotency key. An earlier attempt
// of such a request may have been applied.
func (r *Retry) IsRepeatable() bool { return !r.WriteID.IsZero() || r.IdempotencyKey != "" }

func (r *Retry) isValid() bool {
	if !r.WriteID.IsZero() {
		return r.WriteID.IsValid() && r.IdempotencyKey == ""
	}
	return r.IdempotencyKey == "" || wire.CheckIdempotencyKey(r.IdempotencyKey) == nil
}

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
