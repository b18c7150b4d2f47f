package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// readBatch reads the NDJSON body of a batch. A batch may have at most wire.MaxBatchOperations
// lines and kv.MaxBatchBytes(maxValue) bytes; a larger batch fails with CodeValueTooLarge. A
// malformed line fails only its own item. Empty lines are skipped and not counted. The memory for
// the returned items is charged to held.
func readBatch(w http.ResponseWriter, r *http.Request, maxValue int64, held *budget.Holder) ([]kv.BatchItem, error) {
	if hasRetryHeader(r.Header) {
		return nil, wire.Invalid("a batch takes no %s or %s header: each line has its own idempotency_key or write_id",
			wire.HeaderIdempotencyKey, wire.HeaderWriteID)
	}
	if len(r.Header["If-Match"])+len(r.Header["If-None-Match"]) > 0 {
		return nil, wire.Invalid(
			"a batch takes no If-Match and no If-None-Match: each line has its own if_revision, " +
				"if_present or if_absent")
	}
	limit := kv.MaxBatchBytes(maxValue)
	body, err := httpio.ReadBody(w, r, limit, held)
	if errors.Is(err, httpio.ErrTooLong) {
		return nil, wire.Errorf(wire.CodeValueTooLarge, "the batch has more than %d bytes: send several batches", limit)
	}
	if err != nil {
		return nil, err
	}
	most := min(bytes.Count(body, []byte{'\n'})+1, wire.MaxBatchOperations)
	if err := httpio.TakeMemory(held, int64(len(body)+most*kv.BatchItemBytes+httpio.StreamBytes)); err != nil {
		// The budget has no room for the copies of the keys and values, and for the reply's buffer.
		return nil, err
	}
	items := make([]kv.BatchItem, 0, most)
	for line := range bytes.SplitSeq(body, []byte{'\n'}) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 {
			continue
		}
		if len(items) == wire.MaxBatchOperations {
			return nil, wire.Errorf(wire.CodeValueTooLarge,
				"the batch has more than %d operations: send several batches", wire.MaxBatchOperations)
		}
		items = append(items, parseBatchLine(line, maxValue))
	}
	return items, nil
}

func parseBatchLine(line []byte, maxValue int64) kv.BatchItem {
	var item kv.BatchItem
	item.Request, item.Err = parseBatchOperation(line, maxValue)
	return item
}

func parseBatchOperation(line []byte, maxValue int64) (kv.Request, error) {
	if op, ok := wire.ParseUsualOperation(line); ok {
		// Copy the key and value of a write. It can stay queued after its request has ended, and
		// must not keep the whole body in memory.
		if op.Op != "get" {
			op.Key, op.Value = bytes.Clone(op.Key), bytes.Clone(op.Value)
		}
		return batchRequest(op, maxValue)
	}
	// encoding/json would silently replace invalid Unicode with U+FFFD, and the operation would
	// then use a different key than the client meant.
	if !wire.ValidText(line) {
		return kv.Request{}, wire.Invalid(
			"the line is not valid Unicode: give bytes that are not text as key_base64 and value_base64")
	}
	var op wire.BatchOperation
	if err := json.Unmarshal(line, &op); err != nil {
		return kv.Request{}, badLine(err)
	}
	return batchRequest(op, maxValue)
}

func badLine(err error) error {
	var syntax *json.SyntaxError
	switch {
	case !errors.As(err, &syntax):
		return wire.Invalid("%v", err)
	case strings.Contains(syntax.Error(), "after top-level value"):
		return wire.Invalid("the line holds more than one operation: write each on a line of its own (curl keeps " +
			"line ends with --data-binary, not with -d)")
	}
	return wire.Invalid(
		`the line is not JSON (%v): write one operation on each, such as {"op":"put","key":"a","value":"1"}`, err)
}

func batchRequest(op wire.BatchOperation, maxValue int64) (kv.Request, error) {
	req := kv.Request{
		Key:         op.Key,
		TTL:         time.Duration(op.TTLMilliseconds) * time.Millisecond,
		ExpiresAt:   op.ExpiresAt,
		Step:        op.By,
		Retry:       kv.Retry{WriteID: op.WriteID, IdempotencyKey: op.IdempotencyKey},
		Consistency: wire.Linearizable,
	}
	switch op.Op {
	case "get":
		req.Operation = kv.Get
	case "put":
		req.Operation, req.Value = kv.Put, op.Value
	case "delete":
		req.Operation = kv.Delete
	case "increment":
		req.Operation = kv.Increment
	case "expiry":
		req.Operation = kv.SetExpiry
	case "restore":
		req.Operation, req.Value = kv.Restore, op.Value
		req.Revision, req.BaseRevision = store.Revision(op.Revision), store.Revision(op.BaseRevision)
		return req, checkBatchKey(op, maxValue)
	case "":
		return req, wire.Invalid("op is missing: give put, get, delete, increment or expiry")
	default:
		return req, wire.Invalid("op %s is unknown: use put, get, delete, increment or expiry", kv.Quote(op.Op))
	}
	if err := checkBatchKey(op, maxValue); err != nil {
		return req, err
	}
	if op.IdempotencyKey != "" {
		if err := wire.CheckIdempotencyKey(op.IdempotencyKey); err != nil {
			return req, wire.Invalid("%v", err)
		}
	}
	var err error
	if req.Bounds, err = boundsOf(op.Min, op.Max); err != nil {
		return req, err
	}
	err = batchCondition(op, &req)
	return req, err
}

func checkBatchKey(op wire.BatchOperation, maxValue int64) error {
	if len(op.Key) == 0 {
		return wire.Invalid(
			"the key is missing or empty: give key, or key_base64 for bytes that are not text, 1 to %d bytes",
			wire.MaxKeyBytes)
	}
	if err := kv.CheckKey(len(op.Key)); err != nil {
		return err
	}
	if int64(len(op.Value)) > maxValue {
		return kv.ValueTooLarge(int64(len(op.Value)), maxValue)
	}
	return nil
}

func batchCondition(op wire.BatchOperation, req *kv.Request) error {
	given := 0
	set := func(wanted bool, condition store.Condition) {
		if wanted {
			req.Condition = condition
			given++
		}
	}
	set(op.IfAbsent, store.IfAbsent)
	set(op.IfPresent, store.IfPresent)
	set(op.IfRevision != nil, store.IfRevision)
	if op.IfRevision != nil {
		req.Revision = store.Revision(*op.IfRevision)
	}
	switch {
	case given > 1:
		return wire.Invalid("if_absent, if_present and if_revision exclude each other: give one")
	case given > 0 && req.Operation == kv.Get:
		return wire.Invalid("a get takes no condition: leave out if_absent, if_present and if_revision")
	}
	return nil
}

// isAutoBatch reads the query string of a batch: see wire.AutoBatchQuery. Errors are *wire.Error.
func isAutoBatch(rawQuery string) (bool, error) {
	query, err := httpio.ParseQuery(rawQuery, "a batch", "auto")
	auto := query.Get("auto")
	if query.Has("auto") && auto != "true" && auto != "false" {
		err = wire.Invalid("auto is %s: use true or false", kv.Quote(auto))
	}
	return auto == "true", err
}
