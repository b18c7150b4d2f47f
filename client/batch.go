package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/kvorum/kvorum/client/internal/watchdog"
	"github.com/kvorum/kvorum/client/wire"
)

// Batch sends many independent operations in one request and returns their results in the same
// order. Operations on the same key take effect in order. Operations on different keys are neither
// ordered nor atomic. Each result has its own outcome, so check all results, even if Batch returns
// an error. An error means that some results did not arrive. These results have status 0 and the
// outcome unknown (for writes) or not-applied (for gets).
//
// Batch retries the request only if none of it was executed, or if executing it twice is harmless.
// That is the case if every write has an IdempotencyKey (Config.AutoIdempotency adds them) and no
// two operations are on the same key. Option: OnlyThisCall.
func (c *Client) Batch(
	ctx context.Context, operations []wire.BatchOperation, list ...Option,
) ([]wire.BatchResult, error) {
	const name = "batch"
	if len(operations) > wire.MaxBatchOperations {
		return nil, refuse(name, "", wire.CodeValueTooLarge,
			fmt.Sprintf("%d operations, at most %d are allowed", len(operations), wire.MaxBatchOperations))
	}
	o := c.optionsOf(list)
	if e := o.checkForSeveralKeys(name); e != nil {
		return nil, e
	}
	if o.idempotencyKey != "" || o.emptyIdempotencyKey {
		return nil, refuse(name, "", wire.CodeInvalidRequest,
			"a batch takes no idempotency key as an option: set one in each operation, or set Config.AutoIdempotency")
	}
	given := operations
	if c.config.AutoIdempotency {
		operations = withIdempotencyKeys(operations)
	}
	body, err := encodeBatch(operations)
	if err != nil {
		return nil, refuse(name, "", wire.CodeInvalidRequest, err.Error())
	}
	b := &batch{operations: operations, results: make([]wire.BatchResult, len(operations))}
	for i := range b.results {
		b.results[i] = wire.BatchResult{Index: i, Outcome: wire.NotApplied}
	}
	r := batchRequest(body, writes(operations))
	r.repeatable, r.consume, r.unknown = repeatableBatch(operations), b.consume, b.missing
	r.failedInBody = func() bool { return slices.ContainsFunc(b.results, hasEndpointFailure) }
	_, failure := c.do(ctx, r)
	if !o.onlyThisCall {
		b.includeEarlierCalls(given, failure)
	}
	if failure != nil {
		return b.results, failure
	}
	return b.results, nil
}

func hasEndpointFailure(result wire.BatchResult) bool {
	return result.Problem != nil && mayBeEndpointFailure(result.Status)
}

func batchRequest(body []byte, write bool) *request {
	return &request{
		operation: "batch",
		method:    http.MethodPost,
		path:      "/v1/batch",
		header:    [][2]string{{"Content-Type", "application/x-ndjson"}},
		body:      body,
		write:     write,
	}
}

// eachResult reads the reply to a batch of count operations, and calls take for each result.
func eachResult(body io.Reader, silence *watchdog.Watchdog, count int, take func(wire.BatchResult)) error {
	var decoder wire.ResultDecoder
	err := eachLine(body, silence, func(line []byte) (bool, error) {
		result, err := decoder.Decode(line)
		if err != nil {
			return false, fmt.Errorf("line of a batch's results: %w", err)
		}
		if result.Index >= 0 && result.Index < count && result.Outcome.Valid() {
			result.Outcome = ofAttempt(result.Outcome, result.Problem)
			take(result)
			return false, nil
		}
		if _, isEnd, err := parseEnd(line); isEnd {
			return true, err
		}
		return false, fmt.Errorf("invalid result with index %d in a batch of %d operations, outcome %q",
			result.Index, count, result.Outcome)
	})
	if err == nil { // net/http reuses a connection only if the body was read to its end
		_, _ = body.Read(make([]byte, 1))
	}
	return err
}

type batch struct {
	operations []wire.BatchOperation
	results    []wire.BatchResult
	fresh      []bool // fresh[i] is true if the current attempt has answered operation i
}

// consume reads and stores the results of one attempt.
func (b *batch) consume(response *http.Response, silence *watchdog.Watchdog) error {
	b.fresh = make([]bool, len(b.operations))
	b.forgetReads()
	err := eachResult(response.Body, silence, len(b.results), b.take)
	for i, answered := range b.fresh {
		if err == nil && !answered {
			err = fmt.Errorf("operation %d of the batch got no result", i)
		}
	}
	return err
}

// forgetReads discards the results of gets from earlier attempts. Each attempt executes the gets
// again, and results from different attempts could contradict each other.
func (b *batch) forgetReads() {
	for i, operation := range b.operations {
		if operation.Op == "get" {
			b.results[i] = wire.BatchResult{Index: i, Outcome: wire.NotApplied}
		}
	}
}

// take stores a result without losing what earlier attempts have shown. An operation that was
// applied stays applied. An operation with an unknown outcome stays unknown after a refusal, unless
// the servers record that kind of refusal under the idempotency key, in which case it covers the
// earlier attempts too.
func (b *batch) take(result wire.BatchResult) {
	i := result.Index
	b.fresh[i] = true
	before := b.results[i]
	if before.Outcome == wire.Applied && result.Outcome != wire.Applied {
		return
	}
	maybe := before.Outcome == wire.Unknown
	proof := b.operations[i].IdempotencyKey != "" && result.Problem != nil && recorded(result.Problem.Code)
	if maybe && result.Outcome == wire.NotApplied && !proof {
		result.Outcome = wire.Unknown
	}
	b.results[i] = result
}

// missing is called after an attempt that may have been executed. It marks the writes that got no
// result as unknown.
func (b *batch) missing() {
	for i, operation := range b.operations {
		answered := i < len(b.fresh) && b.fresh[i]
		if !answered && operation.Op != "get" && b.results[i].Outcome != wire.Applied {
			b.results[i] = wire.BatchResult{Index: i, Outcome: wire.Unknown}
		}
	}
	b.fresh = nil // the next attempt may fail before consume resets this
}

// includeEarlierCalls accounts for earlier calls that used the same idempotency keys. If the caller
// supplied a write's idempotency key, and the write failed before a server looked that idempotency
// key up, an earlier call may have applied the write. Its outcome then becomes unknown. failure may
// be nil.
func (b *batch) includeEarlierCalls(given []wire.BatchOperation, failure *Error) {
	for i, operation := range given {
		result := &b.results[i]
		isUnchecked := result.Outcome == wire.NotApplied && (result.Problem == nil || result.Problem.Code.IsTemporary())
		if operation.IdempotencyKey == "" || operation.Op == "get" || !isUnchecked {
			continue
		}
		result.Outcome = wire.Unknown
		if failure != nil {
			failure.Outcome = wire.Unknown
		}
	}
}

func encodeBatch(operations []wire.BatchOperation) ([]byte, error) {
	const usualOverhead = 64 // the typical number of bytes of JSON syntax in a line
	size := 0
	for i := range operations {
		size += (len(operations[i].Key)+len(operations[i].Value))*4/3 +
			len(operations[i].IdempotencyKey) + usualOverhead
	}
	if size > wire.MaxBatchBytes/2 {
		return encodeLargeBatch(operations)
	}
	body := make([]byte, 0, size)
	for i := range operations {
		body = operations[i].AppendLine(body)
	}
	return body, nil
}

// encodeLargeBatch is slower than AppendLine, but uses base64 only for bytes that are not valid
// UTF-8. With more base64, a large batch might exceed the size limit.
func encodeLargeBatch(operations []wire.BatchOperation) ([]byte, error) {
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	for i, operation := range operations {
		if err := encoder.Encode(operation); err != nil {
			return nil, fmt.Errorf("operation %d: %w", i, err)
		}
	}
	// A single restore operation may exceed the limit, because there is no other way to restore a
	// value of the largest size that a server can allow.
	isRestore := len(operations) == 1 && operations[0].Op == "restore"
	if body.Len() > wire.MaxBatchBytes && !isRestore {
		return nil, fmt.Errorf("the batch has %d bytes, at most %d are allowed: send fewer operations at a time",
			body.Len(), wire.MaxBatchBytes)
	}
	return body.Bytes(), nil
}

func withIdempotencyKeys(operations []wire.BatchOperation) []wire.BatchOperation {
	keyed := append([]wire.BatchOperation(nil), operations...)
	for i := range keyed {
		if keyed[i].Op != "get" && keyed[i].IdempotencyKey == "" {
			keyed[i].IdempotencyKey = NewIdempotencyKey()
		}
	}
	return keyed
}

func writes(operations []wire.BatchOperation) bool {
	for _, operation := range operations {
		if operation.Op != "get" {
			return true
		}
	}
	return false
}

// repeatableBatch reports whether the batch may be sent again after an unknown outcome. Every write
// needs an idempotency key. Also, no key may occur twice, because a retry could then execute the
// first operation on that key after the second.
func repeatableBatch(operations []wire.BatchOperation) bool {
	seen := map[string]bool{}
	for _, operation := range operations {
		if (operation.Op != "get" && operation.IdempotencyKey == "") || seen[string(operation.Key)] {
			return false
		}
		seen[string(operation.Key)] = true
	}
	return true
}
