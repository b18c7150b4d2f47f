package shardrouter

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// serveOperation tells what became of the first request under an idempotency key. It asks all
// shards, since the key does not tell where it was used. If it was used in several slots, the
// parameter slot must say which one is meant.
func (r *Router) serveOperation(w http.ResponseWriter, req *http.Request) error {
	if err := callerOf(req.Context()).mayAnything(); err != nil {
		return err
	}
	key, err := httpio.TailOf(req.URL, pathOperations)
	if err != nil {
		return err
	}
	if err := httpio.CheckIdempotencyKey(key); err != nil {
		return err
	}
	slot, err := slotOf(req)
	if err != nil {
		return err
	}
	session, err := r.sessionOf(req.Context(), req.Header)
	if err != nil {
		return err
	}
	if len(r.routing().table.Slots) == 0 {
		return errNoTable
	}
	ctx, cancel := context.WithTimeout(req.Context(), r.cfg.RequestTimeout)
	defer cancel()
	found, receipt, err := r.lookUp(ctx, key, slot, session)
	switch {
	case len(found) > 1:
		return wire.Errorf(wire.CodeConflict, "this Idempotency-Key was used in slots %s: ask for one of them with ?slot=", slotsOf(found))
	case err != nil && (len(found) == 0 || slot < 0):
		return err // a shard that was not heard may know the key, too
	case len(found) == 0:
		// Not found is no proof: the request may still be on its way, or its row may have been
		// evicted.
		wire.NewProblem(wire.CodeNoSuchOperation, "the request may still be on its way, or be forgotten: this does not mean that it was not applied; read the key, or repeat the request under the same Idempotency-Key").Write(w)
		return nil
	}
	maps.Copy(w.Header(), receipt)
	return httpio.WriteJSON(w, found[0])
}

// slotOf reads the parameter slot; -1 means all.
func slotOf(req *http.Request) (int, error) {
	values, err := httpio.ParseQuery(req.URL.RawQuery, "the look-up of an operation", "slot")
	if err != nil || !values.Has("slot") {
		return -1, err
	}
	slot, err := strconv.Atoi(values.Get("slot"))
	if err != nil || slot < 0 || slot >= store.SlotCount {
		return -1, wire.Invalid("slot %q is not a number from 0 to %d", values.Get("slot"), store.SlotCount-1)
	}
	return slot, nil
}

func slotsOf(operations []wire.IdempotencyResult) string {
	var slots []string
	for _, o := range operations {
		slots = append(slots, strconv.Itoa(int(o.Slot)))
	}
	return strings.Join(slots, ", ")
}

// lookUp asks all shards at once. The receipt is from the last shard that knows the key, the error
// from one that could not be asked.
func (r *Router) lookUp(ctx context.Context, key string, slot int, session kv.Session) (found []wire.IdempotencyResult, receipt http.Header, failed error) {
	failed = r.whileSplitting(ctx, func(shards []uint32) (fits bool, err error) {
		answers, receipts, errs := make([]replica.ShardOperations, len(shards)), make([]http.Header, len(shards)), make([]error, len(shards))
		var asking sync.WaitGroup
		for i, shard := range shards {
			asking.Go(func() { answers[i], receipts[i], errs[i] = r.lookUpAt(ctx, shard, key, session) })
		}
		asking.Wait()
		found, receipt = nil, nil
		var slots []store.SlotSet
		for i := range shards {
			if errs[i] != nil {
				err = errs[i]
			}
			slots = append(slots, answers[i].Slots)
			for _, operation := range answers[i].Operations {
				if slot < 0 || int(operation.Slot) == slot {
					found, receipt = append(found, operation), receipts[i]
				}
			}
		}
		return store.CoversAllSlots(slots), err
	})
	return found, receipt, failed
}

func (r *Router) lookUpAt(ctx context.Context, shard uint32, key string, session kv.Session) (found replica.ShardOperations, receipt http.Header, err error) {
	err = r.read(ctx, shard, false, func(ctx context.Context, to target) (err error) {
		ctx, cancel := context.WithTimeout(ctx, r.cfg.ReadAttempt)
		defer cancel()
		if to.local != nil {
			found, receipt, err = r.lookUpLocally(ctx, to.local, key, session)
		} else {
			found, receipt, err = r.lookUpRemotely(ctx, to, key, session)
		}
		return err
	})
	return found, receipt, err
}

func (r *Router) lookUpLocally(ctx context.Context, local *replica.Replica, key string, session kv.Session) (replica.ShardOperations, http.Header, error) {
	found, executed, err := local.Operations(ctx, key)
	if err != nil {
		return found, nil, err
	}
	receipt := http.Header{}
	executed.Fingerprint = r.routing().fingerprint
	httpio.WriteReceipt(receipt, executed, session)
	return found, receipt, nil
}

func (r *Router) lookUpRemotely(ctx context.Context, to target, key string, session kv.Session) (found replica.ShardOperations, receipt http.Header, err error) {
	header := http.Header{}
	if len(session) > 0 {
		header[wire.HeaderSession] = []string{session.String()}
	}
	replied, err := r.askWith(ctx, to, header, http.MethodGet, replica.PathOperations+url.PathEscape(key), nil, &found)
	if err != nil {
		return found, nil, err
	}
	receipt = http.Header{}
	for _, name := range receiptHeaders {
		if values := replied[name]; len(values) > 0 {
			receipt[name] = values
		}
	}
	r.seal(receipt)
	return found, receipt, nil
}

var receiptHeaders = []string{wire.HeaderNode, wire.HeaderShard, wire.HeaderEpoch, wire.HeaderTerm, wire.HeaderIndex, wire.HeaderConsistency, wire.HeaderSession}
