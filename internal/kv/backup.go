package kv

import (
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// DumpHeader describes the view from which the rows of a shard dump come.
type DumpHeader struct {
	Index           uint64          `json:"index"`   // index of the last log entry in the view
	Buckets         store.BucketSet `json:"buckets"` // the buckets that the shard owned in the view
	Keys            uint64          `json:"keys"`
	HighestRevision uint64          `json:"highest_revision"`
	Tokens          []wire.Token    `json:"tokens,omitempty"` // shard 0 only
	Locks           []store.Lock    `json:"locks,omitempty"`
}

// ShardSummary is what backup and restore need to know about a shard without reading its rows.
type ShardSummary struct {
	Index           uint64          `json:"index"` // of the last log entry that was applied
	Buckets         store.BucketSet `json:"buckets"`
	HighestRevision store.Revision  `json:"highest_revision,omitempty"`
	InUse           bool            `json:"in_use,omitempty"`    // it has keys or locks
	Restoring       store.Revision  `json:"restoring,omitempty"` // see store.View.RestoreRevision
}

// Hold asks a leader to keep new writes waiting.
type Hold struct {
	ID string
	// ForListing says that the hold is for a listing, which must leave time for backups.
	ForListing bool
}
