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

// Batch sends up to wire.MaxBatchOperations independent operations in one request. It always
// returns one result for each operation, in the same order. Operations on the same key take effect
// in order. Operations on different keys are neither ordered nor atomic. Each result has its own
// outcome, so check Result.Err of all results. An error of Batch itself means that some results did
// not arrive. These results have the outcome unknown if a write may have been applied, and
// otherwise not-applied.
//
// If a reply is lost, Batch retries the request, and each write is executed at most once. The
// exception is a batch with two operations on the same key, because a retry could change their
// order. Such a batch is retried only if none of it was executed. Option: OnlyThisCall.
func (c *Client) Batch(ctx context.Context, operations []Op, list ...Option) ([]Result, error) {
	results := make([]Result, len(operations))
	lines := make([]wire.BatchOperation, 0, len(operations))
	for i, operation := range operations {
		if invalid := operation.check(); invalid != nil {
			results[i] = Result{Key: operation.Key(), Outcome: wire.NotApplied, Err: invalid}
		} else {
			lines = append(lines, operation.line)
		}
	}
	b := newBatch(lines)
	failure := c.sendBatch(ctx, b, givenOptions(list))
	sent := 0
	for i := range results {
		if results[i].Err == nil {
			results[i] = resultOf(&b.operations[sent], &b.results[sent], failure)
			sent++
		}
	}
	if failure != nil {
		return results, failure
	}
	return results, nil
}

// sendBatch executes a batch, and stores its results in b.
func (c *Client) sendBatch(ctx context.Context, b *batch, o options) *Error {
	const name = "batch"
	operations := b.given
	if len(operations) > wire.MaxBatchOperations {
		return refuse(name, "", wire.CodeValueTooLarge,
			fmt.Sprintf("%d operations, at most %d are allowed", len(operations), wire.MaxBatchOperations))
	}
	if e := o.checkForSeveralKeys(name); e != nil {
		return e
	}
	if o.isRepeatable() || o.emptyIdempotencyKey {
		return refuse(name, "", wire.CodeInvalidRequest,
			"a batch takes no idempotency key and no write id as an option: set them in its operations")
	}
	if len(operations) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	if !haveDifferentKeys(operations) || !c.config.needsWriteIDs() {
		return b.finalError(o, c.exchangeBatch(ctx, b))
	}
	pool := c.writers.of(lane{operation: name, write: true, shard: unknownShard})
	if err := b.takeWriteIDs(ctx, pool); err != nil {
		return b.finalError(o, noWriter(name, "", err))
	}
	failure := c.exchangeBatch(ctx, b)
	b.releaseWriteIDs(pool)
	if failure == nil {
		failure = c.resendWithoutIDs(ctx, b)
	}
	return b.finalError(o, failure)
}

// resendWithoutIDs executes the writes of b for which isRefusedForItsWriter holds.
func (c *Client) resendWithoutIDs(ctx context.Context, b *batch) *Error {
	var positions []int
	var refused []wire.BatchOperation
	for _, i := range b.pooled {
		if result := &b.results[i]; isRefusedForItsWriter(result.Outcome, codeOf(result)) {
			positions, refused = append(positions, i), append(refused, b.given[i])
		}
	}
	if len(refused) == 0 {
		return nil
	}
	rest := newBatch(refused)
	failure := c.exchangeBatch(ctx, rest)
	for n, i := range positions {
		b.operations[i], b.results[i] = refused[n], rest.results[n]
	}
	if failure != nil {
		failure.Outcome = wire.Unknown // other operations of the batch may have been applied
	}
	return failure
}

// exchangeBatch sends b.operations until a complete reply arrives, or no retry is allowed.
func (c *Client) exchangeBatch(ctx context.Context, b *batch) *Error {
	body, err := encodeBatch(b.operations)
	if err != nil {
		return refuse("batch", "", wire.CodeInvalidRequest, err.Error())
	}
	r := batchRequest(body, writes(b.operations))
	r.repeatable = !slices.ContainsFunc(b.operations, isUnidentifiedWrite) && haveDifferentKeys(b.operations)
	r.firstKey = string(b.operations[0].Key)
	r.consume, r.unknown = b.consume, b.missing
	r.failedInBody = func() bool { return slices.ContainsFunc(b.results, hasEndpointFailure) }
	_, failure := c.doUnbounded(ctx, r)
	return failure
}

// codeOf returns the code of a result's problem, or "".
func codeOf(result *wire.BatchResult) wire.Code {
	if result.Problem == nil {
		return ""
	}
	return result.Problem.Code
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

// batch is the state of one call of Batch.
type batch struct {
	given      []wire.BatchOperation // the caller's operations
	operations []wire.BatchOperation // the same operations, with the write ids from the pool
	pooled     []int                 // the positions of the operations that have such a write id
	results    []wire.BatchResult
	fresh      []bool // fresh[i] is true if the current attempt has answered operation i
}

func newBatch(operations []wire.BatchOperation) *batch {
	b := &batch{given: operations, operations: operations, results: make([]wire.BatchResult, len(operations))}
	for i := range b.results {
		b.results[i] = wire.BatchResult{Index: i, Outcome: wire.NotApplied}
	}
	return b
}

// takeWriteIDs gives a write id to each write that needs one. A restore takes none.
func (b *batch) takeWriteIDs(ctx context.Context, pool *writerPool) error {
	for i, operation := range b.given {
		if isUnidentifiedWrite(operation) && operation.Op != "restore" {
			b.pooled = append(b.pooled, i)
		}
	}
	if len(b.pooled) == 0 {
		return nil
	}
	ids := make([]wire.WriteID, len(b.pooled))
	if err := pool.take(ctx, ids); err != nil {
		return err
	}
	b.operations = slices.Clone(b.given)
	for n, i := range b.pooled {
		b.operations[i].WriteID = ids[n]
	}
	return nil
}

func (b *batch) releaseWriteIDs(pool *writerPool) {
	for _, i := range slices.Backward(b.pooled) { // backward, so that the next batch takes them in the same order
		pool.release(b.operations[i].WriteID, b.results[i].Outcome, codeOf(&b.results[i]))
	}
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
// the servers record that kind of refusal, in which case it covers the earlier attempts too.
func (b *batch) take(result wire.BatchResult) {
	i := result.Index
	b.fresh[i] = true
	before := b.results[i]
	if before.Outcome == wire.Applied && result.Outcome != wire.Applied {
		return
	}
	maybe := before.Outcome == wire.Unknown
	proof := isIdentified(b.operations[i]) && result.Problem != nil && recorded(result.Problem.Code)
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

// finalError returns the error of the call, and accounts for earlier calls. If the caller supplied
// a write's id or idempotency key, and the write failed before a server looked for an earlier
// execution, an earlier call may have applied the write. Its outcome then becomes unknown, unless
// OnlyThisCall is set. failure may be nil.
func (b *batch) finalError(o options, failure *Error) *Error {
	for i, operation := range b.given {
		result := &b.results[i]
		isUnchecked := result.Outcome == wire.NotApplied && (result.Problem == nil || result.Problem.Code.IsTemporary())
		if o.onlyThisCall || !isIdentified(operation) || operation.Op == "get" || !isUnchecked {
			continue
		}
		result.Outcome = wire.Unknown
		if failure != nil {
			failure.Outcome = wire.Unknown
		}
	}
	return failure
}

func encodeBatch(operations []wire.BatchOperation) ([]byte, error) {
	const usualOverhead = 112 // the typical number of bytes of JSON syntax and of the write id in a line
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

func writes(operations []wire.BatchOperation) bool {
	for _, operation := range operations {
		if operation.Op != "get" {
			return true
		}
	}
	return false
}

// isIdentified reports whether the servers can recognize a repetition of the operation.
func isIdentified(o wire.BatchOperation) bool { return !o.WriteID.IsZero() || o.IdempotencyKey != "" }

func isUnidentifiedWrite(o wire.BatchOperation) bool { return o.Op != "get" && !isIdentified(o) }

func haveDifferentKeys(operations []wire.BatchOperation) bool {
	seen := make(map[string]bool, len(operations))
	for _, operation := range operations {
		if seen[string(operation.Key)] {
			return false
		}
		seen[string(operation.Key)] = true
	}
	return true
}
