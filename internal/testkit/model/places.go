package model

import (
	"hash/crc32"

	"github.com/kvorum/kvorum/store"
)

const (
	slotCount   = 256
	bucketCount = 256
	placeCount  = slotCount * bucketCount
	maxShards   = 256
)

// Places is a set of buckets, with one flag for each bucket of each slot.
type Places [placeCount]bool

func slotOf(key string) store.Slot {
	if key == "" {
		return 0
	}
	return store.Slot(key[len(key)-1])
}

// PlaceOf returns the bucket of a key.
func PlaceOf(key string) int {
	return int(slotOf(key))*bucketCount + int(crc32.Checksum([]byte(key), crc32.MakeTable(crc32.Castagnoli))%bucketCount)
}

// PlacesIn decodes a set of buckets. The encoding lists the first and the last bucket of each
// range.
func PlacesIn(set store.PlaceSet) *Places {
	places := new(Places)
	for ; set != ""; set = set[4:] {
		for place := int(set[0])<<8 + int(set[1]); place <= int(set[2])<<8+int(set[3]); place++ {
			places[place] = true
		}
	}
	return places
}

// Has reports whether the bucket of the key is in the set.
func (p *Places) Has(key string) bool { return p[PlaceOf(key)] }

func (p *Places) hasPartOf(slot store.Slot) bool {
	return [bucketCount]bool(p[int(slot)*bucketCount:]) != [bucketCount]bool{}
}

// firstOutside returns the lowest bucket that is in p but not in other, or -1 if there is none.
func (p *Places) firstOutside(other *Places) int {
	for place := range p {
		if p[place] && !other[place] {
			return place
		}
	}
	return -1
}

// mayLeave reports whether p contains some, but not all, of the buckets that a shard owns, and no
// others.
func (p *Places) mayLeave(owned *Places) bool {
	return *p != Places{} && *p != *owned && p.firstOutside(owned) < 0
}

func placesWhere(matches func(place int) bool) *Places {
	places := new(Places)
	for place := range places {
		places[place] = matches(place)
	}
	return places
}

// firstOwner returns the shard that owns a bucket in a new cluster.
func firstOwner(id *store.Identity, place int) int {
	if id.SlotFunction == store.Hash {
		return place % bucketCount * int(id.ShardCount) / bucketCount
	}
	return place / bucketCount % int(id.ShardCount)
}
