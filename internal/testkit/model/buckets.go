package model

import (
	"hash/crc32"

	"github.com/kvorum/kvorum/store"
)

const (
	slotCount      = 256
	bucketsPerSlot = 256
	bucketCount    = slotCount * bucketsPerSlot
	maxShards      = 256
)

// Buckets is a set of buckets, with one flag for each bucket of each slot.
type Buckets [bucketCount]bool

func slotOf(key string) store.Slot {
	if key == "" {
		return 0
	}
	return store.Slot(key[len(key)-1])
}

// BucketOf returns the bucket of a key.
func BucketOf(key string) int {
	return int(slotOf(key))*bucketsPerSlot +
		int(crc32.Checksum([]byte(key), crc32.MakeTable(crc32.Castagnoli))%bucketsPerSlot)
}

// BucketsIn decodes a set of buckets. The encoding lists the first and the last bucket of each
// range.
func BucketsIn(set store.BucketSet) *Buckets {
	buckets := new(Buckets)
	for ; set != ""; set = set[4:] {
		for bucket := int(set[0])<<8 + int(set[1]); bucket <= int(set[2])<<8+int(set[3]); bucket++ {
			buckets[bucket] = true
		}
	}
	return buckets
}

// Has reports whether the bucket of the key is in the set.
func (p *Buckets) Has(key string) bool { return p[BucketOf(key)] }

func (p *Buckets) hasPartOf(slot store.Slot) bool {
	return [bucketsPerSlot]bool(p[int(slot)*bucketsPerSlot:]) != [bucketsPerSlot]bool{}
}

// firstOutside returns the lowest bucket that is in p but not in other, or -1 if there is none.
func (p *Buckets) firstOutside(other *Buckets) int {
	for bucket := range p {
		if p[bucket] && !other[bucket] {
			return bucket
		}
	}
	return -1
}

// mayLeave reports whether p contains some, but not all, of the buckets that a shard owns, and no
// others.
func (p *Buckets) mayLeave(owned *Buckets) bool {
	return *p != Buckets{} && *p != *owned && p.firstOutside(owned) < 0
}

func bucketsWhere(matches func(bucket int) bool) *Buckets {
	buckets := new(Buckets)
	for bucket := range buckets {
		buckets[bucket] = matches(bucket)
	}
	return buckets
}

// firstOwner returns the shard that owns a bucket in a new cluster.
func firstOwner(id *store.Identity, bucket int) int {
	if id.SlotFunction == store.Hash {
		return bucket % bucketsPerSlot * int(id.ShardCount) / bucketsPerSlot
	}
	return bucket / bucketsPerSlot % int(id.ShardCount)
}
