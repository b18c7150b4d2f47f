package store

import "fmt"

// The key space is divided into slots, and each slot into buckets. Every key is in one bucket, and
// every bucket belongs to one shard. These numbers never change.
const (
	SlotCount      = 256
	BucketsPerSlot = 256
	BucketCount    = SlotCount * BucketsPerSlot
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

// Bucket identifies a bucket, the unit of key ownership. Its value is slot*256 plus the number of
// the bucket within its slot.
type Bucket uint16

// BucketOf returns the bucket of a key. The slot is the key's last byte, and the number within the
// slot is the lowest byte of the key's CRC-32C, which HAProxy can compute, too.
func BucketOf(key []byte) Bucket { return SlotOf(key).Bucket(uint8(checksum(key))) }

// Bucket returns the bucket with the given number within the slot.
func (s Slot) Bucket(number uint8) Bucket { return Bucket(s)*BucketsPerSlot + Bucket(number) }

// Slot returns the slot that contains the bucket.
func (p Bucket) Slot() Slot { return Slot(p / BucketsPerSlot) }

// NumberInSlot returns the number of the bucket within its slot.
func (p Bucket) NumberInSlot() uint8 { return uint8(p % BucketsPerSlot) }

// Epoch is the version of the assignment of buckets to shards. It starts at 1, and is 0 before a
// shard is initialised. Each split gets a new epoch.
type Epoch uint64

// Revision counts the changes of a shard. A key has the revision of its last write; 0 means that
// the key is absent. A shard created by a split continues from its parent's count, so the revision
// of a key only grows.
type Revision uint64

// SlotFunction says how the buckets of a new cluster are assigned to its shards. The numbers are
// part of the format.
type SlotFunction uint8

const (
	// LastByte gives whole slots: the shard is slot % shard count.
	LastByte SlotFunction = 1
	// Hash divides every slot among all shards: bucket number n of each slot goes to shard n *
	// shard count / 256.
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

// FirstBuckets returns the initial buckets of each shard of a new cluster with 1 to MaxShards
// shards.
func (f SlotFunction) FirstBuckets(shardCount uint32) []BucketSet {
	all := make([]BucketSet, shardCount)
	for shard := range all {
		all[shard] = f.firstBucketsOf(shard, len(all))
	}
	return all
}

func (f SlotFunction) firstBucketsOf(shard, count int) BucketSet {
	firstBucket := func(shard int) int { return (shard*BucketsPerSlot + count - 1) / count }
	var set BucketSetBuilder
	for s := range SlotCount {
		switch slot := Slot(s); {
		case f == Hash:
			set.Add(slot.Bucket(uint8(firstBucket(shard))), slot.Bucket(uint8(firstBucket(shard+1)-1)))
		case s%count == shard:
			set.Add(slot.Bucket(0), slot.Bucket(BucketsPerSlot-1))
		}
	}
	return set.Set()
}
