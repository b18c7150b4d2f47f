package replica

import (
	"bytes"
	"context"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// Execute implements kv.Replica.
func (r *Replica) Execute(ctx context.Context, req *kv.Request) (kv.Reply, error) {
	if req.Operation.Reads() {
		return r.read(ctx, req)
	}
	return r.write(ctx, req, req.Command())
}

func (r *Replica) read(ctx context.Context, req *kv.Request) (kv.Reply, error) {
	view, read, err := r.readUnexpired(ctx, controller.ReadOptions{
		Consistency: req.Consistency, MaxStale: req.MaxStale, Timeout: req.AttemptTimeout,
	}, func(key []byte) bool { return bytes.Equal(key, req.Key) }, req.Key)
	if err != nil {
		return kv.Reply{}, err
	}
	return r.answerRead(req, view, read)
}

// readUnexpired is readUnlocked for rows that a client gets: keys, or without them all of interest.
// If a linearizable read finds one past its deadline, it reads again after the leader has written
// its time to the log. This replica must not leave out the row by itself: another one, with a
// slower clock, could show it again.
func (r *Replica) readUnexpired(ctx context.Context, o controller.ReadOptions, isOfInterest func(key []byte) bool, keys ...[]byte) (*store.View, wire.Receipt, error) {
	view, read, err := r.readUnlocked(ctx, o, isOfInterest)
	if err != nil || o.Consistency == wire.Stale || o.Consistency == wire.Bounded {
		return view, read, err
	}
	now := controller.WallClock()
	isDue := view.ShowsDueRow(now, keys...) || len(keys) == 0 && view.ShowsDueRowWhere(now, isOfInterest)
	if !isDue {
		return view, read, nil
	}
	o.AfterTick = true
	return r.readUnlocked(ctx, o, isOfInterest)
}

func (r *Replica) answerRead(req *kv.Request, view *store.View, read wire.Receipt) (kv.Reply, error) {
	if err := r.readable(view, req.Key); err != nil {
		return kv.Reply{}, err
	}
	row, found := view.Get(req.Key)
	reply := kv.ReadReply(req, row, found, read)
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

// readable checks that the shard owns the key in the view that is read. Otherwise the sender
// has an old slot table. It counts the read.
func (r *Replica) readable(view *store.View, key []byte) error {
	if _, known := view.Identity(); !known {
		return wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	if !view.Owns(key) {
		return notOwner(r.shard, view, store.SlotOf(key), view.Ownership().MovedTo(store.PlaceOf(key)))
	}
	r.traffic.count(key)
	return nil
}

// notOwner refuses a key in a slot that a shard does not own. movedTo is the shard that it handed
// the key to; 0 if it never had it. The refusal names all that went there of the slot: the router
// must keep the writes of one slot to one shard together, or their sequence numbers would overtake
// each other.
func notOwner(shard wire.Shard, view *store.View, slot store.Slot, movedTo wire.Shard) *wire.Error {
	refusal := wire.Errorf(wire.CodeMisdirected, "a key in slot %d is not shard %d's at epoch %d", slot, shard, view.Epoch())
	if movedTo != 0 {
		refusal.Code, refusal.MovedTo, refusal.Moved = wire.CodeSlotMoved, movedTo, view.Ownership().HandedTo(movedTo).InSlot(slot).String()
	}
	return refusal
}

// write waits for all that a write may need: a read if it is a no-op, the log, and the end of a
// transaction that holds its key.
func (r *Replica) write(ctx context.Context, req *kv.Request, command store.Command) (kv.Reply, error) {
	applied, err := r.proposeUntilUnlocked(ctx, command, kv.WaitForLocks)
	if err != nil {
		return kv.Reply{}, err
	}
	return r.answerWrite(req, applied)
}

var _ kv.WriteStarter = (*Replica)(nil)

// StartWrite implements kv.WriteStarter.
func (r *Replica) StartWrite(req *kv.Request) kv.PendingWrite {
	command := req.Command()
	if r.controller.IsNoOp(&command) {
		return nil
	}
	return pendingWrite{r, req, r.controller.Start(command)}
}

type pendingWrite struct {
	replica  *Replica
	request  *kv.Request
	proposal *controller.Proposal
}

func (w pendingWrite) HasEnded() bool { return w.proposal.HasEnded() }

func (w pendingWrite) Wait(ctx context.Context) (kv.Reply, error) {
	applied, err := w.proposal.Wait(ctx)
	if err != nil {
		return kv.Reply{}, err
	}
	return w.replica.answerWrite(w.request, applied)
}

// answerWrite turns the state machine's result into a reply, or into an error if this shard may not
// write the key.
func (r *Replica) answerWrite(req *kv.Request, applied kv.Applied) (kv.Reply, error) {
	result := applied.Result
	if err := r.notForShard(result); err != nil {
		return kv.Reply{}, err
	}
	r.traffic.count(req.Key)
	reply := kv.WriteReply(req, result)
	reply.Receipt = applied.Receipt
	r.setExpiry(&reply, result.Expires, result.Deadline)
	return reply, nil
}

// notForShard is the error if this shard does not execute such commands: because another one has
// the key, or because it is being set up.
func (r *Replica) notForShard(result store.Result) error {
	switch result.Code {
	case store.NotOwner:
		return notOwner(r.shard, r.controller.View(), result.Slot, result.Shard)
	case store.Uninitialised:
		return wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	return nil
}

// Leads reports whether this replica takes itself for the leader. It may be wrong for a moment:
// then proposals fail.
func (r *Replica) Leads() bool { return r.controller.Leader() == r.controller.Node() }

// notLeading is the error for what only the leader can do. It names the leader, if this replica
// knows another one.
func (r *Replica) notLeading() error {
	refusal := &wire.Error{Code: wire.CodeMisdirected, Detail: "node " + r.controller.Node() + " does not lead"}
	if leader := r.controller.Leader(); leader != r.controller.Node() {
		refusal.Leader = leader
	}
	return refusal
}
