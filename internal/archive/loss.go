package archive

import "slices"

// Loss says what a backup lacks or may lack. It is zero for a backup of a whole, running cluster.
type Loss struct {
	// The backup has no keys of MissingSlots, whose last known owners are MissingShards. Both are
	// ascending.
	MissingShards []uint32 `json:"missing_shards,omitempty"`
	MissingSlots  []int    `json:"missing_slots,omitempty"`
	// StaleShards were recovered from a minority of their replicas. They may lack their latest
	// acknowledged writes, and so their parts of transactions.
	StaleShards []uint32 `json:"stale_shards,omitempty"`
	// UncertainKeys were last written or deleted by a log entry that may not have been committed.
	UncertainKeys [][]byte `json:"uncertain_keys_base64,omitempty"`
	// UncertainTransactions were open, and may be applied in part. Each lists its known keys.
	UncertainTransactions [][][]byte `json:"uncertain_transactions_base64,omitempty"`
}

// IsPartial reports whether a part of the key space is missing.
func (l *Loss) IsPartial() bool { return len(l.MissingSlots) > 0 }

// AddMissing adds a missing slot, which must be higher than all that were added before.
func (l *Loss) AddMissing(slot int, owner uint32) {
	l.MissingSlots = append(l.MissingSlots, slot)
	if at, known := slices.BinarySearch(l.MissingShards, owner); !known {
		l.MissingShards = slices.Insert(l.MissingShards, at, owner)
	}
}
