package wire

import (
	"hash/crc32"
	"math"
	"slices"
	"strconv"
)

// Shard is the number of a shard. Shards are numbered from 0, and a split adds the next number.
type Shard uint32

// Division says which shard owns each of the 256 buckets of a divided slot. The same assignment
// applies to every slot in Slots.
type Division struct {
	Slots []int  `json:"slots"` // ascending
	Parts []Part `json:"parts"` // ascending; the first one begins with bucket 0
}

// Part is a range of buckets that one shard owns. It extends from FirstBucket to just before the
// FirstBucket of the next part, or to the last bucket.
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

// DivisionOf returns the division of a slot, or nil if one shard owns the whole slot.
func (t *Table) DivisionOf(slot uint8) *Division {
	for i := range t.Divisions {
		if _, found := slices.BinarySearch(t.Divisions[i].Slots, int(slot)); found {
			return &t.Divisions[i]
		}
	}
	return nil
}

// HasKeys reports whether a shard owns at least one bucket.
func (t *Table) HasKeys(shard Shard) bool {
	return slices.Contains(t.Slots, shard) || slices.ContainsFunc(t.Divisions, func(d Division) bool {
		return slices.ContainsFunc(d.Parts, func(p Part) bool { return p.Shard == shard })
	})
}

// ShardOf returns the shard that owns key according to t. The slot of a key is its last byte, and
// its bucket within the slot is the lowest byte of its CRC-32C. known is false if the key is empty,
// or if the table is nil or has no slots yet.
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

// SplitBy says which quantity a split divides in half. With the zero value, the split ignores the
// data. If the cluster still assigns slots by the rule "shard = slot % number of shards", the split
// preserves that rule. Otherwise the new shard gets half of the old shard's buckets in each slot.
type SplitBy string

const (
	BySize SplitBy = "size" // the bytes of the shard's data
	ByLoad SplitBy = "load" // its reads and writes, which are counted for about a second
)
