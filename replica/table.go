package replica

import (
	"context"
	"encoding/hex"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Registration is the body of PathRegister: where the replicas of a shard are.
type Registration struct {
	Shard   uint32        `json:"shard"`
	Members []wire.Member `json:"members"`
}

var errNoTable = wire.Errorf(wire.CodeMisdirected, "only the replicas of shard 0 hold the table")

// maxTableWait bounds a long poll, so that a lost one does not stay unnoticed.
const maxTableWait = time.Minute

// Table waits until this replica of shard 0 has applied a table newer than version after, at most
// wait, and returns the table that it has. Others use it only to find a shard: what a shard owns,
// its own machine knows.
func (r *Replica) Table(ctx context.Context, after uint64, wait time.Duration) (wire.Table, error) {
	if r.shard != 0 {
		return wire.Table{}, errNoTable
	}
	waiting, cancel := context.WithTimeout(ctx, min(wait, maxTableWait))
	defer cancel()
	view, err := r.controller.WaitView(waiting, func(v *store.View) bool {
		table, known := v.Table()
		return known && table.Version > after
	})
	if err != nil && waiting.Err() == nil { // its view never changes any more: ask another one
		return wire.Table{}, wire.Errorf(wire.CodeNotReady, "this replica is closing")
	}
	if err != nil {
		view = r.controller.View()
	}
	return r.tableOf(view)
}

// ConfirmedTable returns the table as it is now, by a linearizable read.
func (r *Replica) ConfirmedTable(ctx context.Context) (wire.Table, error) {
	if r.shard != 0 {
		return wire.Table{}, errNoTable
	}
	view, _, err := r.controller.Read(ctx, controller.ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return wire.Table{}, err
	}
	return r.tableOf(view)
}

func (r *Replica) tableOf(view *store.View) (wire.Table, error) {
	body, known := TableOf(view)
	if !known {
		return wire.Table{}, wire.Errorf(wire.CodeNotReady, "shard 0 is being set up: try again")
	}
	if body.ID = r.opt.ClusterID; body.ID == "" {
		body.ID = r.controller.ShardID()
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
		Cluster: identity.Cluster, Epoch: uint64(table.Epoch), Version: table.Version,
		SlotFunction: identity.SlotFunction.String(), ShardCount: identity.ShardCount,
		Slots: make([]uint32, store.SlotCount), Shards: make(map[uint32][]wire.Member, len(table.Shards)),
	}
	for slot, shard := range table.Slots {
		body.Slots[slot] = uint32(shard)
	}
	for shard, members := range table.Shards {
		list := make([]wire.Member, len(members))
		for i, m := range members {
			list[i] = wire.Member(m)
		}
		body.Shards[uint32(shard)] = list
	}
	for _, n := range table.Nodes {
		body.Nodes = append(body.Nodes, wire.Node(n))
	}
	for _, t := range table.Tokens {
		body.Tokens = append(body.Tokens, wire.Token{
			Name: t.Name, ID: t.ID, Hash: hex.EncodeToString([]byte(t.Hash)), Created: t.Created,
			Rights: wire.Rights{Read: t.Read, Write: t.Write, Admin: t.Admin},
		})
	}
	for _, split := range table.Splits {
		state := "planned"
		if split.State == store.SplitHandedOver {
			state = "handed-over"
		}
		body.Splits = append(body.Splits, wire.Split{Shard: uint32(split.Parent), NewShard: uint32(split.NewShard), Slots: split.Slots.Len(), State: state})
	}
	return body
}

func (r *Replica) serveTable(w http.ResponseWriter, req *http.Request) error {
	after, wait, err := httpio.ParsePollQuery(req, "the table")
	if err != nil {
		return err
	}
	table, err := r.Table(req.Context(), after, wait)
	if err != nil {
		return err
	}
	return httpio.WriteJSON(w, table)
}

// Register replaces the member list of a shard in the table. This replica must lead shard 0.
func (r *Replica) Register(ctx context.Context, registration Registration) error {
	members := make([]store.Member, len(registration.Members))
	for i, m := range registration.Members {
		members[i] = store.Member(m)
	}
	applied, err := r.controller.Propose(ctx, store.Command{Kind: store.CommandRegisterShard, Shard: store.Shard(registration.Shard), Members: members})
	if err != nil {
		return err
	}
	return registered(applied, registration.Shard)
}

func registered(applied controller.Applied, shard uint32) error {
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

func (r *Replica) serveRegister(w http.ResponseWriter, req *http.Request) error {
	var registration Registration
	if err := httpio.ReadJSON(w, req, r.opt.Budget, &registration); err != nil {
		return err
	}
	if len(registration.Members) == 0 {
		return wire.Invalid("the member list of shard %d is empty", registration.Shard)
	}
	ctx, cancel := r.bounded(req)
	defer cancel()
	if err := r.Register(ctx, registration); err != nil {
		return err
	}
	return httpio.WriteJSON(w, registration)
}
