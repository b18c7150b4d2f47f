package store

import "fmt"

// A key has a place: its slot, and its bucket in that slot. Each place belongs to one shard. These
// numbers never change.
const (
	SlotCount   = 256
	BucketCount = 256 // in each slot
	PlaceCount  = SlotCount * BucketCount
)

// MaxShards is how many shards a cluster can have.
const MaxShards = 256

// Slot is the last byte of a key. A slot is divided if several shards own buckets of it.
type Slot uint8

// SlotOf returns the slot of a key; 0 for the empty key, which the API refuses.
func SlotOf(key []byte) Slot {
	if len(key) == 0 {
		return 0
	}
	return Slot(key[len(key)-1])
}

// Place is slot * BucketCount + bucket.
type Place uint16

// PlaceOf returns the place of a key. Its bucket is the lowest byte of its CRC-32C, which HAProxy
// can compute, too.
func PlaceOf(key []byte) Place { return SlotOf(key).Place(uint8(checksum(key))) }

// Place returns the place of one of the slot's buckets.
func (s Slot) Place(bucket uint8) Place { return Place(s)*BucketCount + Place(bucket) }

// Slot returns the slot that the place is in.
func (p Place) Slot() Slot { return Slot(p / BucketCount) }

// Bucket returns the number of the place within its slot.
func (p Place) Bucket() uint8 { return uint8(p % BucketCount) }

// Epoch is the version of the assignment of places to shards, from 1; 0 before the first. Each
// split has its own.
type Epoch uint64

// Revision counts the changes of a shard. A key has the revision of its last write; 0 means that it
// is absent. A new shard goes on from the count of its parent, so the revision of a key only grows.
type Revision uint64

// SlotFunction says which places the shards of a new cluster get. The numbers are part of the
// format.
type SlotFunction uint8

const (
	// LastByte gives whole slots: the shard is slot % shard count.
	LastByte SlotFunction = 1
	// Hash divides all slots in the same way: the shard is bucket * shard count / BucketCount.
	Hash SlotFunction = 2
)

// ParseSlotFunction returns the slot function with the name "last-byte" or "hash".
func ParseSlotFunction(s string) (SlotFunction, error) {
	switch s {
	case "last-byte":
		return LastByte, nil
	case "hash":
		return Hash, nil
	}
	return 0, fmt.Errorf("unknown slot function %q: use last-byte or hash", s)
}

// String returns the name for ParseSlotFunction.
func (f SlotFunction) String() string {
	switch f {
	case LastByte:
		return "last-byte"
	case Hash:
		return "hash"
	}
	return fmt.Sprintf("slot-function-%d", uint8(f))
}

// FirstPlaces returns the places of each shard of a new cluster with 1 to MaxShards shards.
func (f SlotFunction) FirstPlaces(shardCount uint32) []PlaceSet {
	all := make([]PlaceSet, shardCount)
	for shard := range all {
		all[shard] = f.firstPlacesOf(shard, len(all))
	}
	return all
}

func (f SlotFunction) firstPlacesOf(shard, count int) PlaceSet {
	firstBucket := func(shard int) int { return (shard*BucketCount + count - 1) / count }
	var set PlaceSetBuilder
	for s := range SlotCount {
		switch slot := Slot(s); {
		case f == Hash:
			set.Add(slot.Place(uint8(firstBucket(shard))), slot.Place(uint8(firstBucket(shard+1)-1)))
		case s%count == shard:
			set.Add(slot.Place(0), slot.Place(BucketCount-1))
		}
	}
	return set.Set()
}
