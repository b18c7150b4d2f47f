package wire

import (
	"hash/crc32"
	"math"
	"slices"
	"strconv"
)

// Shard is the number of a shard. Shards are numbered from 0, and a split adds the next number.
type Shard uint32

// Division says which shards own the 256 buckets of some slots.
type Division struct {
	Slots []int  `json:"slots"` // ascending
	Parts []Part `json:"parts"` // ascending; the first one begins with bucket 0
}

// Part is the buckets from FirstBucket up to the next part, or to the end.
type Part struct {
	FirstBucket uint8 `json:"first_bucket"`
	Shard       Shard `json:"shard"`
}

// ShardOf returns the owner of a bucket.
func (d *Division) ShardOf(bucket uint8) (shard Shard) {
	for _, part := range d.Parts {
		if part.FirstBucket > bucket {
			break
		}
		shard = part.Shard
	}
	return shard
}

// DivisionOf returns nil if one shard owns the whole slot.
func (t *Table) DivisionOf(slot uint8) *Division {
	for i := range t.Divisions {
		if _, found := slices.BinarySearch(t.Divisions[i].Slots, int(slot)); found {
			return &t.Divisions[i]
		}
	}
	return nil
}

// HasKeys reports whether a shard owns a slot, or a part of one.
func (t *Table) HasKeys(shard Shard) bool {
	return slices.Contains(t.Slots, shard) || slices.ContainsFunc(t.Divisions, func(d Division) bool {
		return slices.ContainsFunc(d.Parts, func(p Part) bool { return p.Shard == shard })
	})
}

// ShardOf returns the shard of a key by a table. The slot of a key is its last byte, and its bucket
// the lowest byte of its CRC-32C. It reports false for the empty key, and if the table is nil or
// has no slots yet.
func ShardOf[Key string | []byte](t *Table, key Key) (shard Shard, known bool) {
	if t == nil || len(t.Slots) != 256 || len(key) == 0 {
		return 0, false
	}
	slot := key[len(key)-1]
	if d := t.DivisionOf(slot); d != nil {
		return d.ShardOf(uint8(crc32.Checksum([]byte(key), crc32.MakeTable(crc32.Castagnoli)))), true
	}
	return t.Slots[slot], true
}

// Slots is a number of slots. Each bucket counts as 1/256.
type Slots float64

// String returns a text such as "1 slot" or "42.5 slots".
func (n Slots) String() string {
	if n == 1 {
		return "1 slot"
	}
	return strconv.FormatFloat(math.Round(1000*float64(n))/1000, 'f', -1, 64) + " slots"
}

// SplitBy says what a split divides in half. The zero value looks at no data: it keeps the rule
// slot % number of shards as long as the cluster follows it, and otherwise hands over half of the
// shard's buckets of each slot.
type SplitBy string

const (
	BySize SplitBy = "size" // the bytes of the shard's data
	ByLoad SplitBy = "load" // its reads and writes, which are counted for about a second
)
