package kv

import "context"

// Service is the key-value store as a front end sees it. Errors are *wire.Error, whose outcome says
// whether the operation was not applied or may have been.
type Service interface {
	// Scan opens a page of a listing, which must be closed. The rows of one shard are from one
	// moment; those of different shards are not.
	Scan(context.Context, ScanQuery) (Listing, error)
	// Watch opens a watch, which must be closed. It ends with the context.
	Watch(context.Context, WatchQuery) (Watch, error)
}
