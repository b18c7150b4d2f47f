package httpapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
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
	if !wire.ValidText(body) {
		return t, wire.Invalid(
			"the body is not valid Unicode: give bytes that are not text as key_base64 and value_base64")
	}
	var request wire.TransactionRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return t, wire.Invalid(`the transaction is not understood: %v; `+
			`write it like {"compare":[{"key":"a","revision":7}],"then":[{"op":"put","key":"a","value":"1"}]}`, err)
	}
	if err := parseTransaction(&t, request, maxValue); err != nil {
		return t, err
	}
	t.Hash = hashTransaction(&t)
	return t, nil
}

// hashTransaction returns the hash by which a shard recognizes a repetition. It covers the meaning
// of the transaction and not its text, because another program may send the repetition. What it
// hashes is part of the format, because shards store a fingerprint of the hash.
func hashTransaction(t *kv.Transaction) []byte {
	hash := sha256.New()
	var buffer []byte
	add := func(key, value []byte, numbers ...uint64) {
		buffer = buffer[:0]
		for _, n := range append(numbers, uint64(len(key)), uint64(len(value))) {
			buffer = binary.BigEndian.AppendUint64(buffer, n)
		}
		hash.Write(buffer)
		hash.Write(key)
		hash.Write(value)
	}
	add(nil, nil, uint64(len(t.Compare)), uint64(len(t.Then)), uint64(len(t.Else)))
	for _, c := range t.Compare {
		add(c.Key, c.Value, uint64(c.Kind), uint64(c.Revision), uint64(c.Number))
	}
	for _, operations := range [][]kv.Request{t.Then, t.Else} {
		for i := range operations {
			c := operations[i].Command()
			bounds := cmp.Or(c.Bounds, &store.Bounds{Min: math.MinInt64, Max: math.MaxInt64})
			add(c.Key, c.Value,
				uint64(c.Kind), c.TTL, c.Deadline, uint64(c.Step), uint64(bounds.Min), uint64(bounds.Max))
		}
	}
	return hash.Sum(nil)[:8]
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
		for i, op := range list.from {
			req, err := batchRequest(op, maxValue)
			if err != nil {
				return err
			}
			if req.Operation == kv.Restore || req.Condition != store.Always || req.IsRepeatable() {
				return wire.Invalid("an operation of a transaction takes no condition, idempotency_key or write_id: " +
					"use compare, and the header Idempotency-Key or Kvorum-Write-Id")
			}
			if seen[string(op.Key)] {
				return wire.Invalid("the key of the operation with index %d is in one list twice: "+
					"each key can have one operation", i)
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
