package replica

import (
	"context"
	"math"
	"net/http"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Paths of backup and restore between nodes.
const (
	PathBackup         = "/v1/shard/backup"
	PathIndex          = "/v1/shard/index"
	PathHoldWrites     = "/v1/shard/hold-writes"
	PathReleaseWrites  = "/v1/shard/release-writes"
	PathPrepareRestore = "/v1/shard/prepare-restore"
)

// QueryAcceptLocks is the query of PathBackup for a partial backup.
const QueryAcceptLocks = "locks=true"

func (r *Replica) backupRoutes(m *mux.Router) {
	m.Path(PathBackup).Handler(r.serve("backup", http.MethodGet, r.serveBackup))
	m.Path(PathIndex).Handler(r.serve("index", http.MethodGet, r.serveIndex))
	m.Path(PathHoldWrites).Handler(r.serve("hold", http.MethodPost, r.serveHold))
	m.Path(PathReleaseWrites).Handler(r.serve("release", http.MethodPost, r.serveRelease))
	m.Path(PathPrepareRestore).Handler(r.serve("prepare-restore", http.MethodPost, r.servePrepareRestore))
}

// ShardState says which state of a shard its part of a backup is. Between nodes it is the first
// line of that part.
type ShardState struct {
	Index           uint64       `json:"index"` // of the last log entry in it
	Keys            uint64       `json:"keys"`
	HighestRevision uint64       `json:"highest_revision"`
	Tokens          []wire.Token `json:"tokens,omitempty"` // shard 0 only
	Locks           []store.Lock `json:"locks,omitempty"`
}

// Backup opens all rows of this shard, from one linearizable view. They must be closed. Only with
// acceptLocks may transactions hold keys in that view.
func (r *Replica) Backup(ctx context.Context, acceptLocks bool) (*Rows, ShardState, error) {
	view, _, err := r.readUnlocked(ctx, controller.ReadOptions{Consistency: wire.Linearizable}, func([]byte) bool { return !acceptLocks })
	if err != nil {
		return nil, ShardState{}, err
	}
	if view.HasLocks() && !acceptLocks { // another shard may have executed its part already
		return nil, ShardState{}, wire.Errorf(wire.CodeBackupDisturbed, "transactions were under way at each attempt to read all shards at one moment: try again")
	}
	if _, known := view.Identity(); !known {
		return nil, ShardState{}, wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	table, _ := TableOf(view)
	state := ShardState{Index: view.Index(), Keys: view.VisibleKeys(), HighestRevision: uint64(view.HighestRevision()), Tokens: table.Tokens, Locks: view.Locks()}
	return r.rowsOf(view, RowsQuery{Limit: math.MaxInt}), state, nil
}

func (r *Replica) serveBackup(w http.ResponseWriter, req *http.Request) error {
	held := r.opt.Budget.Holder()
	defer held.Close()
	if err := httpio.TakeMemory(held, httpio.StreamBytes); err != nil {
		return err
	}
	ctx, cancel := r.bounded(req)
	defer cancel()
	rows, state, err := r.Backup(ctx, req.URL.RawQuery == QueryAcceptLocks)
	if err != nil {
		return err
	}
	defer rows.Close()
	w.Header()[wire.HeaderSlots] = []string{rows.slots.String()}
	stream := httpio.NewStream(w)
	if stream.Line(state) == nil {
		sendRows(stream, rows)
	}
	return nil
}

// IndexReply is the reply of PathIndex.
type IndexReply struct {
	Index uint64 `json:"index"`
	// What the shard is at this index. Older nodes leave these out.
	Slots           *store.SlotSet `json:"slots,omitempty"`
	HighestRevision uint64         `json:"highest_revision,omitempty"`
	HasLocks        bool           `json:"has_locks,omitempty"`
	Restoring       store.Revision `json:"restoring,omitempty"` // see store.View.RestoreRevision
}

// Index is the index of the last log entry that this replica has applied, no earlier than any write
// that was acknowledged before the call.
func (r *Replica) Index(ctx context.Context) (IndexReply, error) {
	view, _, err := r.controller.Read(ctx, controller.ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return IndexReply{}, err
	}
	return IndexReply{Index: view.Index(), Slots: new(view.Slots()), HighestRevision: uint64(view.HighestRevision()), HasLocks: view.HasLocks(), Restoring: view.RestoreRevision()}, nil
}

func (r *Replica) serveIndex(w http.ResponseWriter, req *http.Request) error {
	ctx, cancel := r.bounded(req)
	defer cancel()
	reply, err := r.Index(ctx)
	if err != nil {
		return err
	}
	return httpio.WriteJSON(w, reply)
}

// HoldRequest is the body of PathHoldWrites and PathReleaseWrites.
type HoldRequest struct {
	ID string `json:"id"`
}

func (r *Replica) serveHold(w http.ResponseWriter, req *http.Request) error {
	var hold HoldRequest
	if err := httpio.ReadJSON(w, req, r.opt.Budget, &hold); err != nil {
		return err
	}
	if hold.ID == "" {
		return wire.Invalid("id is missing")
	}
	ctx, cancel := r.bounded(req)
	defer cancel()
	if err := r.controller.HoldWrites(ctx, hold.ID); err != nil {
		return err
	}
	return httpio.WriteJSON(w, hold)
}

func (r *Replica) serveRelease(w http.ResponseWriter, req *http.Request) error {
	var hold HoldRequest
	if err := httpio.ReadJSON(w, req, r.opt.Budget, &hold); err != nil {
		return err
	}
	r.controller.ReleaseWrites(hold.ID)
	return httpio.WriteJSON(w, hold)
}

// PrepareRestore makes this shard ready for the rows of a backup: see store.CommandPrepareRestore.
// This replica must lead.
func (r *Replica) PrepareRestore(ctx context.Context, request wire.RestoreRequest) error {
	applied, err := r.controller.Propose(ctx, store.Command{Kind: store.CommandPrepareRestore, SlotRevision: store.Revision(request.SlotRevision)})
	if err != nil {
		return err
	}
	switch applied.Result.Code {
	case store.OK:
		return nil
	case store.Uninitialised:
		return wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	default:
		return wire.Errorf(wire.CodeConflict, "shard %d is not empty (slot %d): restore into a new cluster; a restore that was interrupted can go on only with the same backup, and only if nobody else has written since", r.shard, applied.Result.Slot)
	}
}

func (r *Replica) servePrepareRestore(w http.ResponseWriter, req *http.Request) error {
	var request wire.RestoreRequest
	if err := httpio.ReadJSON(w, req, r.opt.Budget, &request); err != nil {
		return err
	}
	ctx, cancel := r.bounded(req)
	defer cancel()
	if err := r.PrepareRestore(ctx, request); err != nil {
		return err
	}
	return httpio.WriteJSON(w, request)
}
