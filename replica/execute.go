package replica

import (
	"bytes"
	"context"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Execute carries out one request at this replica. An error is always a *wire.Error and means that
// the request was not carried out here; its outcome says whether it still may be. ctx bounds the
// time.
func (r *Replica) Execute(ctx context.Context, req *kv.Request) (kv.Reply, error) {
	if req.Operation.Reads() {
		return r.read(ctx, req)
	}
	return r.write(ctx, req)
}

func (r *Replica) read(ctx context.Context, req *kv.Request) (kv.Reply, error) {
	view, read, err := r.readUnexpired(ctx, controller.ReadOptions{
		Consistency: req.Consistency, MaxStale: req.MaxStale, MinIndex: req.Session.Index(r.shard), Timeout: req.AttemptTimeout,
	}, func(key []byte) bool { return bytes.Equal(key, req.Key) }, req.Key)
	if err != nil {
		return kv.Reply{}, err
	}
	if err := r.readable(view, req.Key); err != nil {
		return kv.Reply{}, err
	}
	row, found := view.Get(req.Key)
	reply := kv.ReadReply(req, row, found, r.readReceipt(view, read))
	r.setExpiry(&reply, row.Expires, row.Deadline)
	reply.TrackValue = r.trackValue
	return reply, nil
}

// setExpiry adds to a reply when its key expires. The arguments are those of store.Row.
func (r *Replica) setExpiry(reply *kv.Reply, expires, deadline uint64) {
	switch {
	case deadline > 0:
		reply.ExpiresAt = wire.DeadlineAt(deadline)
		reply.ExpiresIn = wire.TimeLeft(0, reply.ExpiresAt)
	case expires > 0:
		reply.ExpiresIn = r.controller.ExpiresIn(expires)
	}
}

// readable checks that the shard owns the key's slot in the view that is read. Otherwise the sender
// has an old slot table. It counts the read.
func (r *Replica) readable(view *store.View, key []byte) error {
	if _, known := view.Identity(); !known {
		return wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	slot := view.Slot(key)
	if owned := view.Ownership(slot); !owned.Owned {
		return r.notOwner(slot, view.Epoch(), owned.MovedTo)
	}
	r.slotReads[slot].Add(1)
	return nil
}

// notOwner refuses a key whose slot this shard does not own. movedTo is the shard that it handed
// the slot to; 0 if it never had the slot.
func (r *Replica) notOwner(slot store.Slot, epoch store.Epoch, movedTo store.Shard) *wire.Error {
	refusal := wire.Errorf(wire.CodeMisdirected, "slot %d is not shard %d's at epoch %d", slot, r.shard, epoch)
	if movedTo != 0 {
		refusal.Code, refusal.MovedTo = wire.CodeSlotMoved, uint32(movedTo)
	}
	return refusal
}

func (r *Replica) write(ctx context.Context, req *kv.Request) (kv.Reply, error) {
	if req.NeedsRead {
		return r.writeChecked(ctx, req)
	}
	applied, err := r.controller.Propose(ctx, req.Command())
	if err != nil {
		return kv.Reply{}, err
	}
	return r.answerWrite(req, applied)
}

// answerWrite turns the machine's result into a reply, or into an error if this shard may not write
// the key.
func (r *Replica) answerWrite(req *kv.Request, applied controller.Applied) (kv.Reply, error) {
	result := applied.Result
	if err := r.notForShard(result); err != nil {
		return kv.Reply{}, err
	}
	reply := kv.WriteReply(req, result)
	reply.Receipt = r.writeReceipt(applied)
	r.setExpiry(&reply, result.Expires, result.Deadline)
	return reply, nil
}

// notForShard is the error if this shard does not execute such commands: because another one has
// the slot, or because it is being set up.
func (r *Replica) notForShard(result store.Result) error {
	switch result.Code {
	case store.NotOwner:
		return r.notOwner(result.Slot, result.Epoch, result.Shard)
	case store.Uninitialised:
		return wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	return nil
}

const writeConsistency = "linearizable; leader"

func (r *Replica) readReceipt(view *store.View, read controller.ReadReceipt) kv.Receipt {
	return kv.Receipt{Node: read.Node, Shard: r.shard, Epoch: view.Epoch(), Term: read.Term, Index: read.Index, Consistency: read.Consistency}
}

// writeReceipt says where the write was applied. For a repeated write that is where the first one
// was; for a repeated increment it is not known, and a later entry is as good for a session.
func (r *Replica) writeReceipt(applied controller.Applied) kv.Receipt {
	receipt := kv.Receipt{Node: applied.Node, Shard: r.shard, Epoch: applied.Result.Epoch, Term: applied.Term, Index: applied.Index, Consistency: writeConsistency}
	if applied.Result.Replayed && applied.Result.ReplayIndex > 0 {
		receipt.Term, receipt.Index = applied.Result.ReplayTerm, applied.Result.ReplayIndex
	}
	return receipt
}
