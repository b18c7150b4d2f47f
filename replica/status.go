package replica

import (
	"context"
	"net/http"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Status describes this replica.
func (r *Replica) Status() wire.NodeStatus {
	status := r.controller.Status()
	status.Version, status.APIAddress = r.opt.Version, r.opt.APIAddress
	status.NeedsPart = r.controller.FromPart() && !r.controller.HasSnapshot()
	return status
}

// SlotUsage says how large a slot is at one replica, and how much it was used.
type SlotUsage struct {
	Slot     store.Slot `json:"slot"`
	Keys     uint64     `json:"keys"`
	Bytes    uint64     `json:"bytes"`
	Revision uint64     `json:"revision"` // counts the writes
	Reads    uint64     `json:"reads"`    // of single keys, since the replica was opened
}

// SlotUsage describes the slots that the shard owns.
func (r *Replica) SlotUsage() (all []SlotUsage) {
	view := r.controller.View()
	for s := range store.SlotCount {
		if slot := store.Slot(s); view.Ownership(slot).Owned {
			keys, bytes := view.SlotSize(slot)
			all = append(all, SlotUsage{slot, keys, bytes, uint64(view.SlotRevision(slot)), r.slotReads[slot].Load()})
		}
	}
	return all
}

func (r *Replica) serveStatus(w http.ResponseWriter, _ *http.Request) error {
	return httpio.WriteJSON(w, r.Status())
}

// Transfer hands the shard's leadership to the member to, or to any member if to is "", and returns
// who leads then. Only the leader can do it, unless to leads already.
func (r *Replica) Transfer(ctx context.Context, to string) (wire.TransferReply, error) {
	from := r.controller.Leader()
	if err := r.controller.TransferLeadership(ctx, to); err != nil {
		return wire.TransferReply{}, err
	}
	if to == "" {
		to = r.controller.Leader() // it has waited until this replica knows
	}
	return wire.TransferReply{Shard: uint32(r.shard), From: from, Leader: to}, nil
}

func (r *Replica) serveTransfer(w http.ResponseWriter, req *http.Request) error {
	var body wire.TransferRequest
	if err := httpio.ReadJSON(w, req, r.opt.Budget, &body); err != nil {
		return err
	}
	ctx, cancel := r.bounded(req)
	defer cancel()
	reply, err := r.Transfer(ctx, body.To)
	if err != nil {
		return err
	}
	return httpio.WriteJSON(w, reply)
}

// SnapshotIndex is the reply of PathSnapshot: the log index of this replica's latest snapshot.
type SnapshotIndex struct {
	Index uint64 `json:"index"`
}

// Snapshot takes a snapshot of this replica.
func (r *Replica) Snapshot(ctx context.Context) (SnapshotIndex, error) {
	index, err := r.controller.Snapshot(ctx)
	return SnapshotIndex{index}, err
}

func (r *Replica) serveSnapshot(w http.ResponseWriter, req *http.Request) error {
	ctx, cancel := r.bounded(req)
	defer cancel()
	reply, err := r.Snapshot(ctx)
	if err != nil {
		return err
	}
	return httpio.WriteJSON(w, reply)
}
