package kv

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Routing says which shard owns a key and where its replicas are, as far as this router knows.
// It is immutable, and replaced as a whole. It may be out of date: what a shard owns, its own
// state machine knows.
type Routing struct {
	Table       wire.Table // as shard 0 published it; Version 0: derived from the flags
	Function    store.SlotFunction
	Members     map[uint32][]wire.Member // where to reach each shard
	Moved       map[store.Slot]uint32    // slots that went to another shard since the table was made
	Fingerprint wire.ClusterFingerprint  // of the sessions that are handed out
}

// NewRouting returns a Routing without members.
func NewRouting(table wire.Table, function store.SlotFunction) *Routing {
	return &Routing{Table: table, Function: function, Fingerprint: wire.FingerprintOf(table.ID)}
}

// ShardOf is the shard that owns the key according to this table.
func (t *Routing) ShardOf(key []byte) (uint32, error) {
	if len(t.Table.Slots) != store.SlotCount {
		return 0, ErrNoTable
	}
	slot := t.Function.Slot(key)
	if to, moved := t.Moved[slot]; moved {
		return to, nil
	}
	return t.Table.Slots[slot], nil
}

// SlotsByShard groups slots by the shards that own them according to this table.
func (t *Routing) SlotsByShard(slots store.SlotSet) map[uint32]store.SlotSet {
	groups := map[uint32]store.SlotSet{}
	for slot := range slots.All() {
		shard, moved := t.Moved[slot]
		if !moved {
			shard = t.Table.Slots[slot]
		}
		group := groups[shard]
		group.Add(slot)
		groups[shard] = group
	}
	return groups
}

// Shards lists those that own a slot or have registered, ascending.
func (t *Routing) Shards() []uint32 {
	seen := map[uint32]struct{}{}
	for _, shard := range t.Table.Slots {
		seen[shard] = struct{}{}
	}
	for shard := range t.Table.Shards {
		seen[shard] = struct{}{}
	}
	return slices.Sorted(maps.Keys(seen))
}

// Has reports whether a shard owns a slot or has registered.
func (t *Routing) Has(shard uint32) bool {
	_, registered := t.Table.Shards[shard]
	return registered || slices.Contains(t.Table.Slots, shard)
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
var ErrNoTable = wire.Errorf(wire.CodeNotReady, "the slot table is not known yet: GET /v1/health/ready says what this node waits for")

// MemberOf returns the name and the addresses of a node.
func MemberOf(n wire.Node) wire.Member {
	return wire.Member{ID: n.Name, PeerAddress: n.PeerAddress, APIAddress: n.APIAddress}
}
