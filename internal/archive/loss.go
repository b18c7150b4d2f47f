package archive

import (
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// Loss says what a backup lacks or may lack. It is zero for a backup of a whole, running cluster.
type Loss struct {
	// The backup lacks the keys of MissingShards, their last known owners. These keys are in
	// MissingSlots. Both are ascending. A recovery may still have found some of these keys, as they
	// were before their shard was split off.
	MissingShards []wire.Shard `json:"missing_shards,omitempty"`
	MissingSlots  []int        `json:"missing_slots,omitempty"`
	// StaleShards were recovered from a minority of their replicas. They may lack their latest
	// acknowledged writes, including their parts of transactions.
	StaleShards []wire.Shard `json:"stale_shards,omitempty"`
	// UncertainKeys were last written or deleted by a log entry that may not have been committed.
	// The backup has new revisions for them.
	UncertainKeys [][]byte `json:"uncertain_keys_base64,omitempty"`
	// UncertainTransactions were in progress, and may be only partly applied in the backup. Each is
	// given as the list of its known keys.
	UncertainTransactions [][][]byte `json:"uncertain_transactions_base64,omitempty"`
}

// IsPartial reports whether a part of the key space is missing.
func (l *Loss) IsPartial() bool { return len(l.MissingSlots) > 0 }

// AddMissing notes that the keys of a shard in a slot are missing.
func (l *Loss) AddMissing(slot int, owner wire.Shard) {
	l.MissingSlots, l.MissingShards = with(l.MissingSlots, slot), with(l.MissingShards, owner)
}

func with[N int | wire.Shard](ascending []N, n N) []N {
	if at, known := slices.BinarySearch(ascending, n); !known {
		return slices.Insert(ascending, at, n)
	}
	return ascending
}
