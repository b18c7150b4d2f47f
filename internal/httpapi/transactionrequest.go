package httpapi

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// readTransaction reads POST /v1/txn.
func readTransaction(
	w http.ResponseWriter, r *http.Request, maxValue int64, held *budget.Holder,
) (kv.Transaction, error) {
	var t kv.Transaction
	if len(r.Header["If-Match"])+len(r.Header["If-None-Match"]) > 0 {
		return t, wire.Invalid(
			"a transaction takes no If-Match and no If-None-Match: put conditions into compare in its body")
	}
	var err error
	if t.Retry, err = retryOf(r.Header); err != nil {
		return t, err
	}
	body, err := httpio.ReadBody(w, r, wire.MaxTransactionBytes, held)
	if errors.Is(err, httpio.ErrTooLong) {
		return t, wire.Errorf(wire.CodeValueTooLarge, "the transaction has more than %d bytes",
			wire.MaxTransactionBytes)
	}
	if err != nil {
		return t, err
	}
	// Reserve memory for the copies that are made while the transaction is processed.
	if err := httpio.TakeMemory(held, 3*int64(len(body))); err != nil {
		return t, err
	}
	sum := sha256.Sum256(body)
	t.Hash = sum[:8]
	if !wire.ValidText(body) {
		return t, wire.Invalid(
			"the body is not valid Unicode: give bytes that are not text as key_base64 and value_base64")
	}
	var request wire.TransactionRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return t, wire.Invalid(`the transaction is not understood: %v; `+
			`write it like {"compare":[{"key":"a","revision":7}],"then":[{"op":"put","key":"a","value":"1"}]}`, err)
	}
	return t, parseTransaction(&t, request, maxValue)
}

func parseTransaction(t *kv.Transaction, request wire.TransactionRequest, maxValue int64) error {
	n := len(request.Compare) + len(request.Then) + len(request.Else)
	switch {
	case n > wire.MaxTransactionKeys:
		return wire.Errorf(wire.CodeValueTooLarge, "the transaction has %d comparisons and operations: use at most %d",
			n, wire.MaxTransactionKeys)
	case len(request.Then)+len(request.Else) == 0:
		return kv.EmptyTransactionError()
	}
	for _, c := range request.Compare {
		if err := kv.CheckKey(len(c.Key)); err != nil {
			return err
		}
		t.Compare = append(t.Compare, comparison(c))
	}
	for _, list := range []struct {
		from []wire.BatchOperation
		to   *[]kv.Request
	}{{request.Then, &t.Then}, {request.Else, &t.Else}} {
		seen := map[string]bool{}
		for _, op := range list.from {
			req, err := batchRequest(op, maxValue)
			if err != nil {
				return err
			}
			if req.Operation == kv.Restore || req.Condition != store.Always || req.IsRepeatable() {
				return wire.Invalid("an operation of a transaction takes no condition, idempotency_key or write_id: " +
					"use compare, and the header Idempotency-Key or Kvorum-Write-Id")
			}
			if seen[string(op.Key)] {
				return wire.Invalid("key %s is in one list twice: each key can have one operation",
					kv.Quote(string(op.Key)))
			}
			seen[string(op.Key)] = true
			*list.to = append(*list.to, req)
		}
	}
	return nil
}

func comparison(c wire.Comparison) store.Comparison {
	o := store.Comparison{Key: c.Key, Value: c.Value, Revision: store.Revision(c.Revision)}
	switch {
	case c.Absent:
		o.Kind = store.IsAbsent
	case c.Present:
		o.Kind = store.IsPresent
	case c.HasValue:
		o.Kind = store.HasValue
	case c.Greater != nil:
		o.Kind, o.Number = store.IsGreater, *c.Greater
	case c.Less != nil:
		o.Kind, o.Number = store.IsLess, *c.Less
	default:
		o.Kind = store.AtRevision
	}
	return o
}
