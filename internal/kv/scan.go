package kv

import (
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// ScanQuery selects the rows of a listing.
type ScanQuery struct {
	store.Selection // its After field is ignored; Cursor determines where to continue
	KeysOnly        bool
	CountOnly       bool   // no rows, only Listing.Count
	Snapshot        bool   // all shards at one moment; needs wire.Linearizable
	NoHold          bool   // the caller may not make writes wait for a snapshot
	Cursor          string // of the previous page; "": from the first key
	Limit           int    // rows at most; at least 1
	Consistency     wire.Consistency
	MaxStale        time.Duration
}

// Rows iterates over rows in order. The context of the call that returned it does not limit the
// iteration.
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
	// Count is the number of selected keys if the query has CountOnly.
	Count() uint64
}

// ShardScan selects rows of one shard.
type ShardScan struct {
	store.Selection
	KeysOnly    bool             `json:"keys_only,omitempty"`
	CountOnly   bool             `json:"count_only,omitempty"`
	Limit       int              `json:"limit"` // rows at most
	Consistency wire.Consistency `json:"consistency"`
	MaxStale    time.Duration    `json:"max_stale,omitempty"`
	// NoWait uses the view as it is, even if it has locked keys or rows that have just passed their
	// deadline. Waiting would be useless while writes are held, because only a write can remove
	// these. The caller must follow up with a Recheck.
	NoWait bool `json:"no_wait,omitempty"`
}

// ScanHeader describes the view from which the rows of a ShardScan come.
type ScanHeader struct {
	Index    uint64          `json:"index"`           // index of the last log entry in the view
	Buckets  store.BucketSet `json:"buckets"`         // the buckets that the shard owned in the view
	Revision store.Revision  `json:"revision"`        // revision of the last change in the view
	Count    uint64          `json:"count,omitempty"` // with CountOnly
}

// Recheck asks what has happened to some keys since a scan of them was opened.
type Recheck struct {
	Keys  store.Selection `json:"keys"`
	Since ScanHeader      `json:"since"`
	// NoWait is that of the ShardScan. Without it, the replica waits for the locks that it finds
	// and for the removal of rows that are due, and reports neither.
	NoWait bool `json:"no_wait,omitempty"`
	// DueAt is the time by which Rechecked.Due is judged, in ms since 1970. 0 means the current
	// time of the replica.
	DueAt uint64 `json:"due_at,omitempty"`
}

// Rechecked answers a Recheck from one linearizable view.
type Rechecked struct {
	Written bool `json:"written,omitempty"` // the shard has applied some entry since the scan, for any key
	// Changed is true if any of the keys may have changed or moved to another shard. The other
	// fields are then empty.
	Changed bool `json:"changed,omitempty"`
	// Due says that one of the keys is past its deadline, and that the view still shows the key.
	Due bool `json:"due,omitempty"`
	// Locking lists the transactions that have locked any of the keys in this shard.
	Locking []store.TransactionID `json:"locking,omitempty"`
	// Committed lists the transactions that this shard has decided to execute, and that may still
	// hold a lock on any of the keys, in any shard.
	Committed []store.TransactionID `json:"committed,omitempty"`
}
