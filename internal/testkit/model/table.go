package model

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

const (
	maxTokens          = 1000
	maxPermissionBytes = 4096 // limit for one token: the length of its prefixes, plus 8 bytes for each
)

// Table is the slot table with the nodes and tokens.
type Table struct {
	Epoch   store.Epoch
	Version uint64  // counts the commands that changed the table
	Owners  []uint8 // the shard that owns each bucket; never modified, only replaced
	Members map[wire.Shard][]store.Member
	Splits  map[wire.Shard]store.Split // by new shard; includes finished splits
	Nodes   map[string]store.Node      // by name
	Removed []string                   // disks of removed nodes
	Tokens  map[string]store.Token     // by name

	Settings     store.Settings
	ReadReplicas map[wire.Shard][]store.Member // only shards that have read replicas are in the map

	shardCount wire.Shard // includes the shards of planned splits
}

func newTable(id *store.Identity) *Table {
	t := &Table{
		Epoch:        1,
		Version:      1,
		shardCount:   wire.Shard(id.ShardCount),
		Owners:       make([]uint8, bucketCount),
		Members:      map[wire.Shard][]store.Member{},
		Splits:       map[wire.Shard]store.Split{},
		Nodes:        map[string]store.Node{},
		Tokens:       map[string]store.Token{},
		Settings:     store.Settings{Replicas: 3, AutoSplit: true},
		ReadReplicas: map[wire.Shard][]store.Member{},
	}
	for bucket := range t.Owners {
		t.Owners[bucket] = uint8(firstOwner(id, bucket))
	}
	return t
}

func (t *Table) clone() *Table {
	c := *t
	c.Members, c.Splits, c.Nodes = maps.Clone(t.Members), maps.Clone(t.Splits), maps.Clone(t.Nodes)
	c.Removed, c.Tokens, c.ReadReplicas = slices.Clone(t.Removed), maps.Clone(t.Tokens), maps.Clone(t.ReadReplicas)
	return &c
}

// changeTable executes a command that changes the slot table. For a command that the model does not
// know, the result has no code.
func (s *Shard) changeTable(c *store.Command) (r store.Result) {
	t := s.Table
	if t == nil {
		return store.Result{Code: store.NotOwner}
	}
	before := t.clone()
	switch c.Kind {
	case store.CommandRegisterShard:
		r.Code = t.registerShard(c.Shard, c.Members)
	case store.CommandRegisterReadReplicas:
		r.Code = t.registerReadReplicas(c.Shard, c.Members)
	case store.CommandPlanSplit:
		r = t.planSplit(*c.Split)
	case store.CommandPlanAutomaticSplit:
		r = t.planAutomaticSplit(*c.Split)
	case store.CommandAdvanceSplit:
		r.Code = t.advanceSplit(c.Split.NewShard, c.Split.State)
	case store.CommandRegisterNode:
		r.Code = t.registerNode(*c.ClusterNode)
	case store.CommandDrainNode, store.CommandCancelDrain, store.CommandRemoveNode:
		r.Code = t.drainOrRemoveNode(c)
	case store.CommandCreateToken:
		r.Code = t.createToken(*c.Token)
	case store.CommandRevokeToken:
		delete(t.Tokens, c.Token.Name)
		r.Code = store.OK
	case store.CommandChangeSettings, store.CommandInitSettings:
		if r.Code = store.OK; c.Kind == store.CommandChangeSettings || t.Version == 1 {
			t.changeSettings(c.Settings)
		}
	}
	if !reflect.DeepEqual(t, before) {
		t.Version++
	}
	s.Epoch = max(s.Epoch, t.Epoch)
	return r
}

func (t *Table) changeSettings(change *store.SettingsChange) {
	if change.Replicas != nil {
		t.Settings.Replicas = *change.Replicas
	}
	if change.LeaderZone != nil {
		t.Settings.LeaderZone = *change.LeaderZone
	}
	if change.AutoSplit != nil {
		t.Settings.AutoSplit = *change.AutoSplit
	}
}

func (t *Table) registerShard(shard wire.Shard, members []store.Member) store.Code {
	if shard >= t.shardCount {
		return store.IdentityMismatch
	}
	t.Members[shard] = members
	return store.OK
}

func (t *Table) registerReadReplicas(shard wire.Shard, members []store.Member) store.Code {
	if shard >= t.shardCount {
		return store.IdentityMismatch
	}
	if delete(t.ReadReplicas, shard); len(members) > 0 {
		t.ReadReplicas[shard] = members
	}
	return store.OK
}

// planSplit assigns the next shard number and epoch to a split. The parent must own the buckets,
// must keep at least one bucket, and must not take part in an unfinished split.
func (t *Table) planSplit(split store.Split) store.Result {
	owned := bucketsWhere(func(bucket int) bool { return wire.Shard(t.Owners[bucket]) == split.Parent })
	isRefused := t.shardCount == maxShards || !BucketsIn(split.Buckets).mayLeave(owned)
	for _, other := range t.Splits {
		isRefused = isRefused ||
			(other.State != store.SplitDone && (other.Parent == split.Parent || other.NewShard == split.Parent))
	}
	if isRefused {
		return store.Result{Code: store.SplitRefused}
	}
	split.NewShard, split.Epoch, split.State = t.shardCount, store.Epoch(2+len(t.Splits)), store.SplitPlanned
	t.Splits[split.NewShard] = split
	t.shardCount++
	return store.Result{Code: store.OK, Shard: split.NewShard, Epoch: split.Epoch}
}

func (t *Table) planAutomaticSplit(split store.Split) store.Result {
	isAllowed := t.Settings.AutoSplit && split.Epoch == t.Epoch
	for _, other := range t.Splits {
		isAllowed = isAllowed && other.State == store.SplitDone
	}
	if !isAllowed {
		return store.Result{Code: store.SplitRefused}
	}
	return t.planSplit(split)
}

// advanceSplit moves a split to the given state. A split advances by at most one state at a time,
// and never goes back.
func (t *Table) advanceSplit(shard wire.Shard, state store.SplitState) store.Code {
	split, isPlanned := t.Splits[shard]
	if !isPlanned || state > split.State+1 {
		return store.SplitRefused
	}
	if split.State == store.SplitPlanned && state == store.SplitHandedOver {
		t.Epoch = max(t.Epoch, split.Epoch)
		t.Owners = slices.Clone(t.Owners)
		for bucket, leaves := range BucketsIn(split.Buckets) {
			if leaves {
				t.Owners[bucket] = uint8(shard)
			}
		}
		_, isRegistered := t.Members[shard]
		if members, isKnown := t.Members[split.Parent]; isKnown && !isRegistered {
			t.Members[shard] = members
		}
	}
	split.State = max(split.State, state)
	t.Splits[shard] = split
	return store.OK
}

// registerNode adds or updates a node. It refuses the disk of a removed node. A draining node
// remains draining unless it has a new disk.
func (t *Table) registerNode(node store.Node) store.Code {
	if slices.Contains(t.Removed, node.Disk) {
		return store.NodeRemoved
	}
	old := t.Nodes[node.Name]
	node.Draining = old.Draining && old.Disk == node.Disk
	t.Nodes[node.Name] = node
	return store.OK
}

func (t *Table) drainOrRemoveNode(c *store.Command) store.Code {
	for _, name := range c.Staying {
		if node, isKnown := t.Nodes[name]; !isKnown || node.Draining {
			return store.PreconditionFailed
		}
	}
	switch node, isKnown := t.Nodes[c.ClusterNode.Name]; {
	case !isKnown || node.Disk != c.ClusterNode.Disk: // the command refers to a former node with this name
	case c.Kind == store.CommandDrainNode, c.Kind == store.CommandCancelDrain:
		node.Draining = c.ClusterNode.Draining
		t.Nodes[node.Name] = node
	default:
		delete(t.Nodes, node.Name)
		t.Removed = append(t.Removed, node.Disk)
	}
	return store.OK
}

func (t *Table) createToken(token store.Token) store.Code {
	prefixes := slices.Concat(token.Read, token.Write)
	switch old, exists := t.Tokens[token.Name]; {
	case exists && old.ID != token.ID:
		return store.TokenExists
	case exists: // the same command was repeated
	case len(t.Tokens) == maxTokens || len(strings.Join(prefixes, ""))+8*len(prefixes) > maxPermissionBytes:
		return store.TooManyTokens
	default:
		t.Tokens[token.Name] = token
	}
	return store.OK
}
