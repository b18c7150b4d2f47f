package replica

import (
	"context"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// ShardOperations is a shard's answer to PathOperations: what became of the first requests under an
// idempotency key, at most one per slot. None found does not mean that nothing was applied: rows
// are forgotten in time.
type ShardOperations struct {
	Operations []wire.IdempotencyResult `json:"operations"`
	Slots      store.SlotSet            `json:"slots"` // that the shard owned
}

// Operations looks an idempotency key up in a linearizable view of this shard.
func (r *Replica) Operations(ctx context.Context, key string) (ShardOperations, kv.Receipt, error) {
	view, read, err := r.controller.Read(ctx, controller.ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return ShardOperations{}, kv.Receipt{}, err
	}
	if _, known := view.Identity(); !known {
		return ShardOperations{}, kv.Receipt{}, wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	found := ShardOperations{Operations: []wire.IdempotencyResult{}, Slots: view.Slots()}
	for _, row := range view.IdempotencyRows(key) {
		found.Operations = append(found.Operations, r.operation(key, row))
	}
	return found, r.readReceipt(view, read), nil
}

func (r *Replica) operation(key string, row store.IdempotencyRow) wire.IdempotencyResult {
	status := httpio.Status(new(kv.WriteReply(&kv.Request{}, store.Result{Code: row.Result.Code})))
	outcome := wire.NotApplied
	if row.Result.Code.Applied() {
		outcome = wire.Applied
	}
	var succeeded *bool
	if code := row.Result.Code; code == store.ExecutedThen || code == store.ExecutedElse {
		succeeded = new(code == store.ExecutedThen)
	}
	return wire.IdempotencyResult{
		Succeeded: succeeded, IdempotencyKey: key, Outcome: outcome, Status: status, Revision: uint64(row.Result.Revision),
		Shard: uint32(r.shard), Slot: uint8(row.Slot), Number: row.Number, Time: time.UnixMilli(int64(row.Time)).UTC(),
	}
}

func (r *Replica) serveOperations(w http.ResponseWriter, req *http.Request) error {
	key, err := httpio.TailOf(req.URL, PathOperations)
	if err != nil {
		return err
	}
	if err := httpio.CheckIdempotencyKey(key); err != nil {
		return err
	}
	session, err := httpio.SessionOf(req.Header)
	if err != nil {
		return err
	}
	ctx, cancel := r.bounded(req)
	defer cancel()
	found, receipt, err := r.Operations(ctx, key)
	if err != nil {
		return err
	}
	httpio.WriteReceipt(w.Header(), receipt, session)
	return httpio.WriteJSON(w, found)
}
