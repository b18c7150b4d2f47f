package kv

import (
	"context"
)

// Service is the key-value store as a front end sees it. Errors are *wire.Error, whose outcome says
// whether the operation was not applied or may have been.
type Service interface {
	// Do executes a valid request for one key. An absent key or a false condition is not an error:
	// it is reported in Reply.Code.
	Do(ctx context.Context, req *Request) (Reply, error)
	// Batch executes at most wire.MaxBatchOperations requests, each with an outcome of its own.
	// None of them has ReadConditions or is a Head. An error means that nothing was started.
	Batch(ctx context.Context, items []BatchItem, o BatchOptions) (Results, error)

	// Transact atomically executes a transaction over keys in any shards. It continues even if ctx
	// is canceled, because other requests may be waiting for its locks.
	Transact(ctx context.Context, t *Transaction) (TransactionReply, error)
	// DeletePrefix removes the keys with a prefix. It is not atomic: it works in pieces of one log
	// entry each. After an error, deleted counts the keys that are known to be removed, and the
	// error's outcome refers to the last piece.
	DeletePrefix(ctx context.Context, prefix []byte) (deleted uint64, err error)
	// FindOperation looks up the result of a request by its idempotency key. It returns nil if no
	// shard knows the idempotency key. That proves nothing, because the request may still be in
	// flight, or its record may have been removed. If several slots know the idempotency key, the
	// error has wire.CodeConflict.
	FindOperation(ctx context.Context, q OperationQuery) (*OperationRecord, error)
	// Scan opens a page of a listing, which the caller must close. The rows of each shard show one
	// moment. Different shards may show different moments, unless ScanQuery.Snapshot is set.
	Scan(context.Context, ScanQuery) (Listing, error)
	// Watch opens a watch, which must be closed. It ends with the context.
	Watch(context.Context, WatchQuery) (Watch, error)
}
