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

// readUnexpired is like readUnlocked, but also handles rows that are past their deadline. It checks
// the given keys, or, if there are none, all keys for which isOfInterest returns true. If a
// linearizable read finds such a row, it has the leader write its time to the log, and then reads
// again. The replica must not simply hide the row, because a later read at a replica with a slower
// clock could show the row again.
func (r *Replica) readUnexpired(
	ctx context.Context, o controller.ReadOptions, isOfInterest func(key []byte) bool, keys ...[]byte,
) (*store.View, wire.Receipt, error) {
	view, read, err := r.readUnlocked(ctx, o, isOfInterest)
	if err != nil || o.Consistency == wire.Stale || o.Consistency == wire.Bounded {
		return view, read, err
	}
	now := controller.WallClock()
	isDue := view.ShowsDueRow(now, keys...) || (len(keys) == 0 && view.ShowsDueRowWhere(now, isOfInterest))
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

// setExpiry sets the fields of a reply that say when the key expires. expires and deadline are the
// fields of store.Row.
func (r *Replica) setExpiry(reply *kv.Reply, expires, deadline uint64) {
	switch {
	case deadline > 0:
		reply.ExpiresAt = wire.DeadlineAt(deadline)
		reply.ExpiresIn = wire.TimeLeft(0, reply.ExpiresAt)
	case expires > 0:
		reply.ExpiresIn = r.controller.ExpiresIn(expires)
	}
}

// readable returns an error unless the shard owns the key in the given view; such an error means
// that the sender has an outdated slot table. On success it counts the read in the traffic
// statistics.
func (r *Replica) readable(view *store.View, key []byte) error {
	if _, known := view.Identity(); !known {
		return wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	if !view.Owns(key) {
		return notOwner(r.shard, view, store.SlotOf(key), view.Ownership().MovedTo(store.BucketOf(key)))
	}
	r.traffic.count(key)
	return nil
}

// notOwner returns the error for a key that the shard does not own. movedTo is the shard to which
// the key was handed over, or 0 if this shard never owned the key. The error lists all buckets
// that moved to that shard, not just those of the key's slot. A router that knew only some of them
// would send a part of a batch to the new shard directly and the rest through this shard, so the
// numbered writes of one writer could overtake each other.
func notOwner(shard wire.Shard, view *store.View, slot store.Slot, movedTo wire.Shard) *wire.Error {
	refusal := wire.Errorf(wire.CodeMisdirected, "a key in slot %d does not belong to shard %d at epoch %d",
		slot, shard, view.Epoch())
	if movedTo != 0 {
		refusal.Code = wire.CodeSlotMoved
		refusal.MovedTo = movedTo
		refusal.Moved = view.Ownership().HandedTo(movedTo).String()
	}
	return refusal
}

// write executes a write and waits for its result. That may include waiting for a read (if the
// write is a no-op), for the log, and for a transaction that has locked the key.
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

// notForShard returns an error if the result says that this shard could not execute the command,
// because another shard owns the key or because this shard is still being set up.
func (r *Replica) notForShard(result store.Result) error {
	switch result.Code {
	case store.NotOwner:
		return notOwner(r.shard, r.controller.View(), result.Slot, result.Shard)
	case store.Uninitialised:
		return wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	return nil
}

// Leads reports whether this replica believes that it is the leader. The answer may briefly be
// wrong, in which case proposals fail.
func (r *Replica) Leads() bool { return r.controller.Leader() == r.controller.Node() }

// notLeading returns the error for a request that only the leader can execute. The error names the
// leader, if this replica knows that another node leads.
func (r *Replica) notLeading() error {
	refusal := &wire.Error{Code: wire.CodeMisdirected, Detail: "node " + r.controller.Node() + " does not lead"}
	if leader := r.controller.Leader(); leader != r.controller.Node() {
		refusal.Leader = leader
	}
	return refusal
}
