package kv

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Routing says which shard owns a key and where its replicas are, as far as this router knows. It
// is immutable, and is replaced as a whole. It may be out of date: only a shard's own state machine
// knows for certain what the shard owns.
type Routing struct {
	Table       wire.Table                   // as shard 0 published it; Version 0: derived from the flags
	Members     map[wire.Shard][]wire.Member // where to reach each shard
	Moved       []Move                       // splits learned from refusals that Table does not show yet, oldest first
	Fingerprint wire.ClusterFingerprint      // in the cursors and event ids that clients get
}

// NewRouting returns a Routing without members.
func NewRouting(table wire.Table) *Routing {
	return &Routing{Table: table, Fingerprint: wire.FingerprintOf(table.ID)}
}

// Move says that a split has handed buckets over to the shard To.
type Move struct {
	Buckets store.BucketSet
	To      wire.Shard
}

// ShardOf is the shard that owns the key according to this table.
func (t *Routing) ShardOf(key []byte) (wire.Shard, error) {
	if len(t.Table.Slots) != store.SlotCount {
		return 0, ErrNoTable
	}
	for _, move := range slices.Backward(t.Moved) {
		if move.Buckets.Has(store.BucketOf(key)) {
			return move.To, nil
		}
	}
	shard, _ := wire.ShardOf(&t.Table, key)
	return shard, nil
}

// BucketsByShard groups the given buckets by the shards that own them according to this Routing.
func (t *Routing) BucketsByShard(buckets store.BucketSet) map[wire.Shard]store.BucketSet {
	groups := BucketsIn(&t.Table)
	for _, move := range t.Moved {
		for shard, owned := range groups {
			groups[shard] = owned.Without(move.Buckets)
		}
		groups[move.To] = groups[move.To].Union(move.Buckets)
	}
	for shard, owned := range groups {
		if groups[shard] = owned.Intersection(buckets); groups[shard] == "" {
			delete(groups, shard)
		}
	}
	return groups
}

// Shards returns the shards that own keys or have registered, in ascending order.
func (t *Routing) Shards() []wire.Shard {
	seen := map[wire.Shard]struct{}{}
	for _, shard := range t.Table.Slots {
		seen[shard] = struct{}{}
	}
	for _, division := range t.Table.Divisions {
		for _, part := range division.Parts {
			seen[part.Shard] = struct{}{}
		}
	}
	for shard := range t.Table.Shards {
		seen[shard] = struct{}{}
	}
	return slices.Sorted(maps.Keys(seen))
}

// Has reports whether a shard owns keys or has registered.
func (t *Routing) Has(shard wire.Shard) bool {
	_, registered := t.Table.Shards[shard]
	return registered || t.Table.HasKeys(shard)
}

// Node finds a node of the cluster by its name.
func (t *Routing) Node(name string) (wire.Node, bool) {
	for _, n := range t.Table.Nodes {
		if n.Name == name {
			return n, true
		}
	}
	return wire.Node{}, false
}

// ErrNoTable refuses a request that needs the slot table before it is known.
var ErrNoTable = wire.Errorf(wire.CodeNotReady,
	"the slot table is not known yet: GET /v1/health/ready says what this node waits for")

// MemberOf returns the name and the addresses of a node.
func MemberOf(n wire.Node) wire.Member {
	return wire.Member{ID: n.Name, PeerAddress: n.PeerAddress, APIAddress: n.APIAddress}
}
