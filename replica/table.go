package replica

import (
	"context"
	"encoding/hex"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

var errNoTable = wire.Errorf(wire.CodeMisdirected, "only the replicas of shard 0 hold the table")

// maxTableWait limits the duration of a long poll, so that a lost connection does not go unnoticed.
const maxTableWait = time.Minute

// Table waits until this replica of shard 0 has applied a slot table whose version is greater than
// after, but no longer than wait. It then returns the table that the replica has. The table may be
// out of date. That is safe because callers use it only to find a shard, and each shard's own state
// machine decides which keys the shard owns.
func (a *Admin) Table(ctx context.Context, after uint64, wait time.Duration) (wire.Table, error) {
	if a.shard != 0 {
		return wire.Table{}, errNoTable
	}
	waiting, cancel := context.WithTimeout(ctx, min(wait, maxTableWait))
	defer cancel()
	view, err := a.controller.WaitView(waiting, func(v *store.View) bool {
		table, known := v.Table()
		return known && table.Version > after
	})
	// If the wait has failed before its timeout, the replica is closing. Its view will never change
	// again, so the caller must ask another replica.
	if err != nil && waiting.Err() == nil {
		return wire.Table{}, wire.Errorf(wire.CodeNotReady, "this replica is closing")
	}
	if err != nil {
		view = a.controller.View()
	}
	return a.tableOf(view)
}

// ConfirmedTable returns the table as it is now, by a linearizable read.
func (a *Admin) ConfirmedTable(ctx context.Context) (wire.Table, error) {
	if a.shard != 0 {
		return wire.Table{}, errNoTable
	}
	view, _, err := a.controller.Read(ctx, controller.ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return wire.Table{}, err
	}
	return a.tableOf(view)
}

func (a *Admin) tableOf(view *store.View) (wire.Table, error) {
	body, known := TableOf(view)
	if !known {
		return wire.Table{}, wire.Errorf(wire.CodeNotReady, "shard 0 is being set up: try again")
	}
	if body.ID = a.opt.ClusterID; body.ID == "" {
		body.ID = a.controller.ShardID()
	}
	return body, nil
}

// TableOf returns the slot table in a view of shard 0, without the id of the cluster. It reports
// false if the view has none.
func TableOf(view *store.View) (wire.Table, bool) {
	table, known := view.Table()
	if !known {
		return wire.Table{}, false
	}
	identity, _ := view.Identity()
	return tableBody(identity, table), true
}

func tableBody(identity store.Identity, table store.Table) wire.Table {
	body := wire.Table{
		Cluster:      identity.Cluster,
		Epoch:        uint64(table.Epoch),
		Version:      table.Version,
		SlotFunction: identity.SlotFunction.String(),
		ShardCount:   identity.ShardCount,
		Settings:     wire.Settings(table.Settings),
		Shards:       membersBody(table.Shards),
		ReadReplicas: membersBody(table.ReadReplicas),
	}
	kv.SetBuckets(&body, table.Buckets)
	for _, n := range table.Nodes {
		body.Nodes = append(body.Nodes, wire.Node(n))
	}
	for _, t := range table.Tokens {
		body.Tokens = append(body.Tokens, wire.Token{
			Name: t.Name, ID: t.ID, Hash: hex.EncodeToString([]byte(t.Hash)), Created: t.Created,
			Permissions: wire.Permissions{Read: t.Read, Write: t.Write, Admin: t.Admin},
		})
	}
	for _, split := range table.Splits {
		state := "planned"
		if split.State == store.SplitHandedOver {
			state = "handed-over"
		}
		body.Splits = append(body.Splits, wire.Split{
			Shard:    split.Parent,
			NewShard: split.NewShard,
			Slots:    kv.SlotsIn(split.Buckets),
			State:    state,
		})
	}
	return body
}

func membersBody(byShard map[wire.Shard][]store.Member) map[wire.Shard][]wire.Member {
	body := make(map[wire.Shard][]wire.Member, len(byShard))
	for shard, members := range byShard {
		list := make([]wire.Member, len(members))
		for i, m := range members {
			list[i] = wire.Member(m)
		}
		body[shard] = list
	}
	return body
}

// Register replaces a member list of a shard in the table. This replica must lead shard 0.
func (a *Admin) Register(ctx context.Context, registration kv.Registration) error {
	kind := store.CommandRegisterShard
	if registration.ReadReplicas {
		kind = store.CommandRegisterReadReplicas
	} else if len(registration.Members) == 0 {
		return wire.Invalid("the member list of shard %d is empty", registration.Shard)
	}
	members := make([]store.Member, len(registration.Members))
	for i, m := range registration.Members {
		members[i] = store.Member(m)
	}
	applied, err := a.controller.Propose(ctx, store.Command{Kind: kind, Shard: registration.Shard, Members: members})
	if err != nil {
		return err
	}
	return registered(applied, registration.Shard)
}

func registered(applied kv.Applied, shard wire.Shard) error {
	switch applied.Result.Code {
	case store.OK:
		return nil
	case store.NotOwner:
		return wire.Errorf(wire.CodeMisdirected, "only shard 0 holds the table")
	case store.Uninitialised:
		return wire.Errorf(wire.CodeNotReady, "shard 0 is being set up: try again")
	default:
		return wire.Errorf(wire.CodeConflict, "shard %d can't register: %s", shard, applied.Result.Code)
	}
}

// ChangeNode registers, drains or removes a node of the cluster. This replica must lead shard 0.
func (a *Admin) ChangeNode(ctx context.Context, change kv.NodeChange) error {
	if k := change.Kind; !k.ChangesNode() {
		return wire.Invalid("command %d changes no node", k)
	}
	if change.Kind == store.CommandRemoveNode {
		if err := a.checkDraining(ctx, change.Node.Name); err != nil {
			return err
		}
	}
	applied, err := a.controller.Propose(ctx, store.Command{
		Kind:        change.Kind,
		ClusterNode: &change.Node,
		Staying:     change.Staying,
	})
	if err != nil {
		return err
	}
	switch applied.Result.Code {
	case store.OK:
		return nil
	case store.PreconditionFailed:
		return wire.Errorf(wire.CodeConflict,
			"another node was drained or removed at the same time, so node %s may be needed: try again",
			change.Node.Name)
	case store.NodeRemoved:
		return wire.Errorf(wire.CodeConflict,
			"node %s was removed from the cluster: give it an empty data directory to join again", change.Node.Name)
	default:
		return wire.Errorf(wire.CodeNotReady, "shard 0 is being set up: try again")
	}
}

// checkDraining refuses to remove a node that is not draining. Such a request was delayed, or was
// planned with an outdated table. The check is not part of the state machine, because that would
// change the effect of entries in existing logs.
func (a *Admin) checkDraining(ctx context.Context, name string) error {
	table, err := a.ConfirmedTable(ctx)
	if slices.ContainsFunc(table.Nodes, func(n wire.Node) bool { return n.Name == name && !n.Draining }) {
		return wire.Errorf(wire.CodeConflict, "node %s is no longer drained: drain the node first", name)
	}
	return err
}

// ChangeToken creates or revokes a token. This replica must lead shard 0.
func (a *Admin) ChangeToken(ctx context.Context, change kv.TokenChange) error {
	t := change.Token
	hash, err := hex.DecodeString(t.Hash)
	if err != nil {
		return wire.Invalid("the hash of the token is malformed")
	}
	kind := store.CommandCreateToken
	if change.Revoke {
		kind = store.CommandRevokeToken
	}
	applied, err := a.controller.Propose(ctx, store.Command{Kind: kind, Token: &store.Token{
		ID: t.ID, Name: t.Name, Hash: string(hash), Read: t.Read, Write: t.Write, Admin: t.Admin, Created: t.Created,
	}})
	if err != nil {
		return err
	}
	switch applied.Result.Code {
	case store.OK:
		return nil
	case store.TokenExists:
		return wire.Errorf(wire.CodeConflict,
			"a token named %s already exists: choose another name, or revoke that token first", kv.Quote(t.Name))
	case store.TooManyTokens:
		return wire.Errorf(wire.CodeConflict, "a limit is exceeded: a cluster can have at most %d tokens, "+
			"and the prefixes of one token can have at most %d bytes", store.MaxTokens, store.MaxTokenPermissions)
	default:
		return wire.Errorf(wire.CodeNotReady, "shard 0 is being set up: try again")
	}
}

// ChangeSettings changes settings of the cluster. This replica must lead shard 0.
func (a *Admin) ChangeSettings(ctx context.Context, change wire.SettingsChange) (wire.Settings, error) {
	if a.shard != 0 {
		return wire.Settings{}, errNoTable
	}
	if change.Replicas != nil {
		if err := wire.CheckReplicas(*change.Replicas); err != nil {
			return wire.Settings{}, wire.Invalid("%v", err)
		}
	}
	applied, err := a.controller.Propose(ctx, store.Command{
		Kind:     store.CommandChangeSettings,
		Settings: new(store.SettingsChange(change)),
	})
	if err != nil {
		return wire.Settings{}, err
	}
	if applied.Result.Code != store.OK {
		return wire.Settings{}, wire.Errorf(wire.CodeNotReady, "shard 0 is being set up: try again")
	}
	table, _ := a.controller.View().Table()
	return wire.Settings(table.Settings), nil
}
