package store

import (
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// Table is the slot table: the places of each shard, and the addresses of the shards' replicas.
// Only shard 0 has it; other shards use copies that can be out of date. It is read only: each
// change makes a new table.
type Table struct {
	Epoch   Epoch  // the newest of a split that the table shows, from 1
	Version uint64 // counts all changes, also of members, from 1
	// Places are by shard, for each number that was given out; a planned shard has none. Read only.
	Places []PlaceSet
	Shards map[wire.Shard][]Member // shards that have registered; read only
	// ReadReplicas are those that have caught up, of shards that have any. Read only.
	ReadReplicas map[wire.Shard][]Member
	Splits       []Split // unfinished ones, ascending by NewShard; read only
	Nodes        []Node  // ascending by name; read only
	// Removed are the disks of nodes that were removed: they never come back. Read only.
	Removed  []string
	Tokens   []Token // ascending by name; read only
	Settings Settings
}

func initialTable(id *Identity) *Table {
	return &Table{Epoch: 1, Version: 1, Shards: map[wire.Shard][]Member{}, Settings: DefaultSettings(), Places: id.SlotFunction.FirstPlaces(id.ShardCount)}
}

// next is the number of the next new shard.
func (t *Table) next() wire.Shard { return wire.Shard(len(t.Places)) }

// changesTable reports whether the command is for the table of shard 0.
func (k CommandKind) changesTable() bool {
	switch k {
	case CommandRegisterShard, CommandPlanSplit, CommandAdvanceSplit, CommandCreateToken, CommandRevokeToken,
		CommandChangeSettings, CommandInitSettings, CommandRegisterReadReplicas, CommandPlanAutomaticSplit:
		return true
	}
	return k.ChangesNode()
}

// apply returns the table after a command, and completes r. The cluster began with shardCount
// shards.
func (t *Table) apply(c *Command, shardCount uint32, r *Result) *Table {
	switch c.Kind {
	case CommandRegisterShard:
		t, r.Code = t.register(c.Shard, c.Members)
	case CommandRegisterReadReplicas:
		t, r.Code = t.registerReadReplicas(c.Shard, c.Members)
	case CommandPlanSplit:
		t, *r = t.planSplit(c.Split)
	case CommandPlanAutomaticSplit:
		t, *r = t.planAutomaticSplit(c.Split)
	case CommandAdvanceSplit:
		t, r.Code = t.advanceSplit(c.Split, shardCount)
	case CommandCreateToken, CommandRevokeToken:
		t, r.Code = t.changeToken(c)
	case CommandChangeSettings, CommandInitSettings:
		t, r.Code = t.changeSettings(c), OK
	default:
		t, r.Code = t.changeNode(c)
	}
	return t
}

// with returns a copy of the table with another member list for one shard.
func (t *Table) with(shard wire.Shard, members []Member) *Table {
	changed := *t
	changed.Version++
	changed.Shards = make(map[wire.Shard][]Member, len(t.Shards)+1)
	for s := range t.next() { // in order, not by ranging over the map
		if present, ok := t.Shards[s]; ok {
			changed.Shards[s] = present
		}
	}
	changed.Shards[shard] = slices.Clone(members)
	return &changed
}

// register replaces the member list of a shard. If the list is the same, nothing changes, not even
// the version.
func (t *Table) register(shard wire.Shard, members []Member) (*Table, Code) {
	if shard >= t.next() {
		return t, IdentityMismatch
	}
	if present, ok := t.Shards[shard]; ok && slices.Equal(present, members) {
		return t, OK
	}
	return t.with(shard, members), OK
}

// registerReadReplicas is register for the read replicas of a shard.
func (t *Table) registerReadReplicas(shard wire.Shard, members []Member) (*Table, Code) {
	if shard >= t.next() {
		return t, IdentityMismatch
	}
	if slices.Equal(t.ReadReplicas[shard], members) {
		return t, OK
	}
	changed := *t
	changed.Version++
	changed.ReadReplicas = nil
	for s := range t.next() { // in order, not by ranging over the map
		if s != shard {
			changed.addReadReplicas(s, t.ReadReplicas[s])
		}
	}
	changed.addReadReplicas(shard, slices.Clone(members))
	return &changed, OK
}

// addReadReplicas is for a table that is being made.
func (t *Table) addReadReplicas(shard wire.Shard, members []Member) {
	if len(members) == 0 {
		return
	}
	if t.ReadReplicas == nil {
		t.ReadReplicas = map[wire.Shard][]Member{}
	}
	t.ReadReplicas[shard] = members
}
