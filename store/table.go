package store

import (
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// Table is the slot table: the buckets of each shard, and the addresses of each shard's replicas.
// It also holds the cluster's nodes, tokens and settings. Only shard 0 stores it; everyone else
// uses copies that can be out of date. It is read only: each change makes a new table.
type Table struct {
	Epoch   Epoch  // starts at 1; the highest epoch of any split that was handed over in this table
	Version uint64 // starts at 1 and counts every change, including changes of members
	// Buckets holds the buckets of each shard, indexed by shard number. A shard whose split is only
	// planned has no buckets yet. Read only.
	Buckets []BucketSet
	Shards  map[wire.Shard][]Member // the members of each shard that has registered; read only
	// ReadReplicas lists, by shard, the read replicas that have caught up. Shards without any have
	// no entry. Read only.
	ReadReplicas map[wire.Shard][]Member
	Splits       []Split // unfinished ones, ascending by NewShard; read only
	Nodes        []Node  // ascending by name; read only
	// Removed lists the disk IDs of removed nodes, which may never register again. Read only.
	Removed  []string
	Tokens   []Token // ascending by name; read only
	Settings Settings
}

func initialTable(id *Identity) *Table {
	return &Table{
		Epoch:    1,
		Version:  1,
		Shards:   map[wire.Shard][]Member{},
		Settings: DefaultSettings(),
		Buckets:  id.SlotFunction.FirstBuckets(id.ShardCount),
	}
}

// next is the number of the next new shard.
func (t *Table) next() wire.Shard { return wire.Shard(len(t.Buckets)) }

// changesTable reports whether the command is for the table of shard 0.
func (k CommandKind) changesTable() bool {
	switch k {
	case CommandRegisterShard, CommandPlanSplit, CommandAdvanceSplit, CommandCreateToken, CommandRevokeToken,
		CommandChangeSettings, CommandInitSettings, CommandRegisterReadReplicas, CommandPlanAutomaticSplit:
		return true
	}
	return k.ChangesNode()
}

// apply returns the table that results from c, and fills in r. shardCount is the number of shards
// with which the cluster was created.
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

// addReadReplicas sets the read replicas of a shard. It modifies t, so it may be used only on a
// table that is still being built.
func (t *Table) addReadReplicas(shard wire.Shard, members []Member) {
	if len(members) == 0 {
		return
	}
	if t.ReadReplicas == nil {
		t.ReadReplicas = map[wire.Shard][]Member{}
	}
	t.ReadReplicas[shard] = members
}
