package replica

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strconv"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Execute carries out one request at this replica. An error is always a *wire.Error and means that
// the request was not carried out here; its outcome says whether it still may be. ctx bounds the
// time.
func (r *Replica) Execute(ctx context.Context, req *httpio.Request) (httpio.Reply, error) {
	if req.Operation.Reads() {
		return r.read(ctx, req)
	}
	return r.write(ctx, req)
}

func (r *Replica) read(ctx context.Context, req *httpio.Request) (httpio.Reply, error) {
	view, read, err := r.readUnexpired(ctx, controller.ReadOptions{
		Consistency: req.Consistency, MaxStale: req.MaxStale, MinIndex: req.Session.Index(r.shard), Patience: req.AttemptTimeout,
	}, func(key []byte) bool { return bytes.Equal(key, req.Key) }, req.Key)
	if err != nil {
		return httpio.Reply{}, err
	}
	if err := r.readable(view, req.Key); err != nil {
		return httpio.Reply{}, err
	}
	row, found := view.Get(req.Key)
	reply := answerRead(req, row, found, r.readReceipt(view, read))
	r.setExpiry(&reply, row.Expires, row.Deadline)
	reply.TrackValue = r.trackValue
	return reply, nil
}

// setExpiry adds to a reply when its key expires. The arguments are those of store.Row.
func (r *Replica) setExpiry(reply *httpio.Reply, expires, deadline uint64) {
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

// answerRead evaluates the conditions of a read. "Not found" and "not modified" are answers, too,
// with outcome applied.
func answerRead(req *httpio.Request, row store.Row, found bool, receipt httpio.Receipt) httpio.Reply {
	reply := httpio.Reply{Status: http.StatusOK, Outcome: wire.Applied, Revision: row.Revision, Receipt: receipt}
	switch {
	case !req.Conditions.MatchHolds(row.Revision):
		reply.Status, reply.Code, reply.Detail = http.StatusPreconditionFailed, wire.CodePreconditionFailed, req.UnmetCondition(row.Revision)
	case !found:
		reply.Status, reply.Code, reply.Detail = http.StatusNotFound, wire.CodeNotFound, "the key is absent"
	case !req.Conditions.NoneMatchHolds(row.Revision):
		reply.Status = http.StatusNotModified
	default:
		reply.Value = row.Value
	}
	return reply
}

func (r *Replica) write(ctx context.Context, req *httpio.Request) (httpio.Reply, error) {
	if req.NeedsRead {
		return r.writeChecked(ctx, req)
	}
	applied, err := r.controller.Propose(ctx, CommandOf(req))
	if err != nil {
		return httpio.Reply{}, err
	}
	return r.answerWrite(req, applied)
}

// CommandOf returns the command of the state machine for a request.
func CommandOf(req *httpio.Request) store.Command {
	kind := store.CommandPut
	switch req.Operation {
	case httpio.Get:
		kind = store.CommandGet
	case httpio.Delete:
		kind = store.CommandDelete
	case httpio.Restore:
		kind = store.CommandRestore
	case httpio.Increment:
		kind = store.CommandIncrement
	case httpio.SetExpiry:
		kind = store.CommandSetExpiry
	}
	return store.Command{
		Kind: kind, Key: req.Key, Value: req.Value, TTL: uint64(req.TTL.Milliseconds()), Step: req.Step, Condition: req.Condition, Revision: req.Revision, SlotRevision: req.SlotRevision,
		IdempotencyKey: req.IdempotencyKey, Number: req.IdempotencyNumber, Deadline: wire.DeadlineMilliseconds(req.ExpiresAt),
	}
}

// answerWrite turns the machine's result into a reply, or into an error if this shard may not write
// the key.
func (r *Replica) answerWrite(req *httpio.Request, applied controller.Applied) (httpio.Reply, error) {
	result := applied.Result
	if err := r.notForShard(result); err != nil {
		return httpio.Reply{}, err
	}
	reply := writeReply(req, result)
	reply.Receipt = r.writeReceipt(applied)
	r.setExpiry(reply, result.Expires, result.Deadline)
	return *reply, nil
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

func writeReply(req *httpio.Request, result store.Result) *httpio.Reply {
	status, code := statusOf(result.Code)
	reply := &httpio.Reply{Status: status, Code: code, Outcome: wire.Applied, Revision: result.Revision, Replayed: result.Replayed}
	if result.Code == store.Incremented {
		reply.Value = strconv.AppendInt(nil, result.Number, 10)
	}
	if !result.Code.Applied() {
		reply.Outcome, reply.Detail = wire.Codes[code].Outcome, writeDetail(req, result)
	}
	return reply
}

// statusOf gives the HTTP status of a result, and its problem code; "" if it is none.
func statusOf(code store.Code) (int, wire.Code) {
	var problem wire.Code
	switch code {
	case store.Created:
		return http.StatusCreated, ""
	case store.Replaced, store.Incremented, store.OK, store.ExecutedThen, store.ExecutedElse:
		return http.StatusOK, ""
	case store.Deleted:
		return http.StatusNoContent, ""
	case store.NotFound:
		problem = wire.CodeNotFound
	case store.PreconditionFailed:
		problem = wire.CodePreconditionFailed
	case store.Locked:
		problem = wire.CodeLocked
	case store.Aborted:
		problem = wire.CodeTransactionConflict
	case store.NotANumber:
		problem = wire.CodeNotANumber
	case store.OutOfRange:
		problem = wire.CodeNumberRange
	case store.ReadsTooMuch:
		problem = wire.CodeValueTooLarge
	case store.NotOwner:
		problem = wire.CodeMisdirected
	case store.Uninitialised:
		problem = wire.CodeNotReady
	case store.IdempotencyMismatch:
		problem = wire.CodeIdempotencyMismatch
	case store.IdempotencyFull:
		problem = wire.CodeIdempotencyFull
	case store.IdempotencyPassed:
		problem = wire.CodeIdempotencyPassed
	case store.IdempotencyGap:
		problem = wire.CodeIdempotencyGap
	case store.IdentityMismatch, store.RestoreConflict, store.SplitRefused, store.NodeRemoved, store.TokenExists, store.TooManyTokens:
		problem = wire.CodeConflict
	default:
		problem = wire.CodeInternal
	}
	return wire.Codes[problem].Status, problem
}

func writeDetail(req *httpio.Request, result store.Result) string {
	switch result.Code {
	case store.NotFound:
		if req.Operation == httpio.SetExpiry {
			return "the key is absent: store it with a time to live, PUT with ?ttl="
		}
		return "the key is absent: there was nothing to delete"
	case store.Locked:
		return "a transaction holds the key for a moment: try again"
	case store.NotANumber:
		return "the value is not a whole number of 64 bits in decimal digits: store one, or increment another key"
	case store.OutOfRange:
		return "the sum would be below -9223372036854775808 or above 9223372036854775807: nothing was changed"
	case store.ReadsTooMuch:
		return fmt.Sprintf("the values that the transaction reads have more than %d bytes together, and nothing was executed: read fewer keys at once", store.MaxTransactionReads)
	case store.PreconditionFailed:
		return req.UnmetCondition(result.Revision)
	case store.IdempotencyMismatch:
		return "this Idempotency-Key was used for another request to the same slot: use a new key for a new request"
	case store.IdempotencyFull:
		return "too many writes under an Idempotency-Key in the last minutes: wait, number the writes of a batch (idempotency_number), or write without a key"
	case store.IdempotencyPassed:
		return "a write with a higher number was executed under this key: if they were sent in order, so was this one, earlier"
	case store.IdempotencyGap:
		return "the write before it under this key was not executed: send both again, in order"
	case store.RestoreConflict:
		return "other data was written to this part of the cluster after the restore began: restore into a new cluster, and let nobody write to it meanwhile"
	}
	return result.Code.String()
}

const writeConsistency = "linearizable; leader"

func (r *Replica) readReceipt(view *store.View, read controller.ReadReceipt) httpio.Receipt {
	return httpio.Receipt{Node: read.Node, Shard: r.shard, Epoch: view.Epoch(), Term: read.Term, Index: read.Index, Consistency: read.Consistency}
}

// writeReceipt says where the write was applied. For a repeated write that is where the first one
// was; for a repeated increment it is not known, and a later entry is as good for a session.
func (r *Replica) writeReceipt(applied controller.Applied) httpio.Receipt {
	receipt := httpio.Receipt{Node: applied.Node, Shard: r.shard, Epoch: applied.Result.Epoch, Term: applied.Term, Index: applied.Index, Consistency: writeConsistency}
	if applied.Result.Replayed && applied.Result.ReplayIndex > 0 {
		receipt.Term, receipt.Index = applied.Result.ReplayTerm, applied.Result.ReplayIndex
	}
	return receipt
}
