package kv

import (
	"context"
)

// Service is the key-value store as a front end sees it. Errors are *wire.Error, whose outcome says
// whether the operation was not applied or may have been.
type Service interface {
	// Do executes a valid request for one key. An absent key or an unmet condition is a reply with
	// a Code, and no error.
	Do(ctx context.Context, req *Request) (Reply, error)
	// Batch executes at most wire.MaxBatchOperations requests, each with an outcome of its own.
	// None of them has ReadConditions or is a Head. An error means that nothing was started.
	Batch(ctx context.Context, items []BatchItem, o BatchOptions) (Results, error)

	// Transact executes a transaction over any keys, as a whole or not at all. It goes on if ctx is
	// canceled, since others wait for its keys.
	Transact(ctx context.Context, t *Transaction) (TransactionReply, error)
	// DeletePrefix removes the keys with a prefix. It is not atomic: with an error, deleted counts
	// the keys that are known to be removed, and the outcome is that of the last piece.
	DeletePrefix(ctx context.Context, prefix []byte) (deleted uint64, err error)
	// FindOperation returns nil if no shard knows the idempotency key. That proves nothing: the
	// request may be on its way, or forgotten. If several slots know it, the error is a conflict.
	FindOperation(ctx context.Context, q OperationQuery) (*OperationRecord, error)
	// Scan opens a page of a listing, which must be closed. The rows of one shard are from one
	// moment; those of different shards are not.
	Scan(context.Context, ScanQuery) (Listing, error)
	// Watch opens a watch, which must be closed. It ends with the context.
	Watch(context.Context, WatchQuery) (Watch, error)
}
