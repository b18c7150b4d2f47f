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
	part, _ := store.ParsePlaceSet("48,51:100-255,54:7")
	divided := store.LastByte.FirstPlaces(3)
	divided[0] = divided[0].Without(part)
	for name, places := range map[string][]store.PlaceSet{"divided": append(divided, part), "hash": store.Hash.FirstPlaces(5)} {
		var table wire.Table
		SetPlaces(&table, places)
		routing, byShard := NewRouting(table), PlacesIn(&table)
		for n := range 5000 {
			key := fmt.Append(nil, "key:", n)
			if shard, _ := routing.ShardOf(key); !places[shard].Has(store.PlaceOf(key)) || byShard[shard] != places[shard] {
				t.Fatalf("%s: %s goes to shard %d, which has %v and in the table %v", name, key, shard, places[shard], byShard[shard])
			}
		}
		if len(table.Divisions) > 2 {
			t.Errorf("%s: slots that are divided alike are listed apart: %v", name, table.Divisions)
		}
	}
}

func TestLaterMoveCounts(t *testing.T) {
	var table wire.Table
	SetPlaces(&table, store.LastByte.FirstPlaces(1))
	key := []byte("a")
	slot, bucket := store.WholeSlots('a'), store.PlaceRange(store.PlaceOf(key), store.PlaceOf(key))
	routing := Routing{Table: table, Moved: []Move{{slot, 1}, {bucket, 2}}}
	shard, _ := routing.ShardOf(key)
	if got := routing.PlacesByShard(slot); shard != 2 || !maps.Equal(got, map[wire.Shard]store.PlaceSet{1: slot.Without(bucket), 2: bucket}) {
		t.Errorf("the key is in shard %d, and its slot in %v", shard, got)
	}
}
