package kv

import (
	"time"

	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// ScanQuery selects the rows of a listing.
type ScanQuery struct {
	Prefix      []byte
	Cursor      string // of the previous page; "": from the first key
	Limit       int    // rows at most; at least 1
	Consistency wire.Consistency
	MaxStale    time.Duration
	Session     Session
}

// Rows iterates over rows in key order. The context of the call that returned it does not limit
// the iteration.
type Rows interface {
	// Next returns the next row, or false after the last one. The row's slices are read only. Do
	// not call it again after an error.
	Next() (row wire.Entry, more bool, err error)
	// Close releases the rows. It may be called at any time, also twice.
	Close()
}

// Listing is one page of the rows of all shards.
type Listing interface {
	Rows
	// Cursor continues after the last row that Next has returned, also after an error. It is "" if
	// no rows are left.
	Cursor() string
	// Session is that of the query, with the views of this page added.
	Session() Session
}

// ShardScan selects rows of one shard.
type ShardScan struct {
	Prefix      []byte           `json:"prefix,omitempty"`
	After       []byte           `json:"after,omitempty"` // only keys above it; nil: from the first
	Limit       int              `json:"limit"`           // rows at most
	Consistency wire.Consistency `json:"consistency"`
	MaxStale    time.Duration    `json:"max_stale,omitempty"`
	MinIndex    uint64           `json:"min_index,omitempty"` // the view must contain this log entry
}

// ScanHeader describes the view from which the rows of a ShardScan come.
type ScanHeader struct {
	Index    uint64         `json:"index"`    // of the last log entry in it
	Places   store.PlaceSet `json:"places"`   // that the shard owned
	Revision store.Revision `json:"revision"` // of the last change in it
}
