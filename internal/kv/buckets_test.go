package kv

import (
	"fmt"
	"maps"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Clients have their own function for the bucket of a key.
func TestTableNamesTheOwnerOfEachKey(t *testing.T) {
	part, _ := store.ParseBucketSet("48,51:100-255,54:7")
	divided := store.LastByte.FirstBuckets(3)
	divided[0] = divided[0].Without(part)
	for name, buckets := range map[string][]store.BucketSet{
		"divided": append(divided, part),
		"hash":    store.Hash.FirstBuckets(5),
	} {
		var table wire.Table
		SetBuckets(&table, buckets)
		routing, byShard := NewRouting(table), BucketsIn(&table)
		for n := range 5000 {
			key := fmt.Append(nil, "key:", n)
			shard, _ := routing.ShardOf(key)
			if !buckets[shard].Has(store.BucketOf(key)) || byShard[shard] != buckets[shard] {
				t.Fatalf("%s: %s goes to shard %d, which has %v and in the table %v",
					name, key, shard, buckets[shard], byShard[shard])
			}
		}
		if len(table.Divisions) > 2 {
			t.Errorf("%s: slots that are divided alike are listed apart: %v", name, table.Divisions)
		}
	}
}

func TestLaterMoveCounts(t *testing.T) {
	var table wire.Table
	SetBuckets(&table, store.LastByte.FirstBuckets(1))
	key := []byte("a")
	slot, bucket := store.WholeSlots('a'), store.BucketRange(store.BucketOf(key), store.BucketOf(key))
	routing := Routing{Table: table, Moved: []Move{{slot, 1}, {bucket, 2}}}
	shard, _ := routing.ShardOf(key)
	got := routing.BucketsByShard(slot)
	if shard != 2 || !maps.Equal(got, map[wire.Shard]store.BucketSet{1: slot.Without(bucket), 2: bucket}) {
		t.Errorf("the key is in shard %d, and its slot in %v", shard, got)
	}
}
