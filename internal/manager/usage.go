package manager

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

const (
	maxUsageGroups = 10
	keySeparators  = ":/.-_"
)

// Usage says how much memory the keys with a prefix take.
type Usage struct {
	keyGroup
	Complete bool       `json:"complete"` // false if time ran out before all keys were counted
	Largest  []keyGroup `json:"largest"`  // at most maxUsageGroups, the largest first
	open     keyGroup   // the group being counted; keys arrive sorted, so the keys of a group are adjacent
}

// keyGroup counts the keys that share a prefix up to and including the next separator, such as
// "user:".
type keyGroup struct {
	Prefix []byte `json:"prefix_base64"`
	Keys   int64  `json:"keys"`
	Bytes  int64  `json:"bytes"` // as the memory quota counts them
}

// CountUsage counts the keys with a prefix, and stops after half of timeout. It costs as much as
// listing those keys, and returns the same errors as a listing.
func CountUsage(ctx context.Context, service kv.Service, prefix []byte, timeout time.Duration) (Usage, error) {
	u := Usage{keyGroup: keyGroup{Prefix: prefix}, Largest: []keyGroup{}}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	rows, err := service.Scan(ctx, kv.ScanQuery{
		Selection:   store.Selection{Prefix: u.Prefix},
		Limit:       math.MaxInt,
		Consistency: wire.Linearizable,
	})
	if err != nil {
		return u, err
	}
	defer rows.Close()
	for end := time.Now().Add(timeout / 2); !u.Complete && ctx.Err() == nil && time.Now().Before(end); {
		entry, more, err := rows.Next()
		if err != nil {
			return u, err
		}
		if u.Complete = !more; more {
			u.add(entry)
		}
	}
	u.closeGroup()
	return u, nil
}

func (u *Usage) add(entry wire.Entry) {
	group := entry.Key
	if at := bytes.IndexAny(group[len(u.Prefix):], keySeparators); at >= 0 {
		group = group[:len(u.Prefix)+at+1]
	}
	if !bytes.Equal(group, u.open.Prefix) {
		u.closeGroup()
		u.open.Prefix = bytes.Clone(group)
	}
	size := int64(len(entry.Key) + len(entry.Value) + store.RowOverhead)
	u.Keys, u.Bytes = u.Keys+1, u.Bytes+size
	u.open.Keys, u.open.Bytes = u.open.Keys+1, u.open.Bytes+size
}

func (u *Usage) closeGroup() {
	if u.open.Keys > 0 {
		u.Largest = append(u.Largest, u.open)
		slices.SortStableFunc(u.Largest, func(a, b keyGroup) int { return cmp.Compare(b.Bytes, a.Bytes) })
		u.Largest = u.Largest[:min(len(u.Largest), maxUsageGroups)]
	}
	u.open = keyGroup{}
}
