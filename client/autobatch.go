package client

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/internal/watchdog"
	"github.com/kvorum/kvorum/client/wire"
)

// autoBatch is one HTTP request that carries one attempt of each of several calls. The batch itself
// is never retried: each call decides on its own whether to make another attempt.
type autoBatch struct {
	endpoint *url.URL
	write    bool
	calls    []*batchedCall
	body     []byte // holds copies of the keys and values, because a caller that gives up may reuse its slices

	ctx     context.Context // cancelled when no call waits for the batch any more
	cancel  context.CancelFunc
	waiting atomic.Int32 // the number of waiting calls, plus 1 while the batch is in its queue

	done      chan struct{} // closed when failure, requestID and the results of the calls are set
	failure   *Error        // the error of the whole request, which applies to the calls that got no result
	requestID string
}

// batchedCall is the attempt of one call in a batch.
type batchedCall struct {
	ctx      context.Context
	request  *request
	batch    *autoBatch
	from, to int // the call's line is batch.body[from:to]
	state    atomic.Int32
	result   wire.BatchResult // result.Outcome is empty if no result arrived
}

// The states of a batchedCall. A call moves from callQueued to one of the other two states exactly
// once. A withdrawn call was never sent, so it is certainly not applied.
const (
	callQueued int32 = iota
	callWithdrawn
	callSent
)

func newAutoBatch(endpoint *url.URL, write bool, bodyBytes int) *autoBatch {
	p := &autoBatch{endpoint: endpoint, write: write, body: make([]byte, 0, bodyBytes), done: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.waiting.Store(1)
	return p
}

func (p *autoBatch) add(ctx context.Context, r *request) *batchedCall {
	call := &batchedCall{ctx: ctx, request: r, batch: p, from: len(p.body)}
	p.body = r.line.AppendLine(p.body)
	call.to = len(p.body)
	p.calls = append(p.calls, call)
	p.waiting.Add(1)
	return call
}

func (p *autoBatch) leave() {
	if p.waiting.Add(-1) == 0 {
		p.cancel()
	}
}

func (p *autoBatch) send(s *sender) {
	r := batchRequest(p.body, p.write)
	r.query, r.connected, r.consume = wire.AutoBatchQuery, sync.OnceFunc(p.dropWithdrawn), p.consume
	r.firstKey = p.calls[0].request.key
	_, p.failure = s.attempt(p.ctx, r, p.endpoint)
}

// dropWithdrawn decides which calls are sent, and removes those whose callers have given up. It
// runs as late as possible, because getting a connection can take long. By then the length of the
// body is fixed, so the lines of withdrawn calls are overwritten with spaces. Servers skip blank
// lines.
func (p *autoBatch) dropWithdrawn() {
	sent := p.calls[:0]
	for _, call := range p.calls {
		if call.ctx.Err() == nil && call.state.CompareAndSwap(callQueued, callSent) {
			sent = append(sent, call)
			continue
		}
		call.state.Store(callWithdrawn)
		for i := call.from; i < call.to-1; i++ {
			p.body[i] = ' '
		}
	}
	p.calls = sent
}

func (p *autoBatch) consume(response *http.Response, silence *watchdog.Watchdog) error {
	p.requestID = response.Header.Get(wire.HeaderRequestID)
	next := 0
	err := eachResult(response.Body, silence, len(p.calls), func(result wire.BatchResult) {
		if result.Index == next {
			p.calls[next].result = result
			next++
		}
	})
	if err == nil && next < len(p.calls) {
		err = fmt.Errorf("operation %d of the batch got no result", next)
	}
	return err
}

// isRefusedAsBatch reports whether the batch was refused for a reason that may not apply to single
// requests, for example by a proxy that restricts paths or body sizes.
func (p *autoBatch) isRefusedAsBatch() bool {
	return p.failure != nil && p.failure.Status/100 == 4 && p.failure.Status != http.StatusTooManyRequests
}

// wait waits for the call's result and returns it as sender.attempt would. If both return values
// are nil, the call was not applied and the caller must send it as a single request.
func (call *batchedCall) wait() (*reply, *Error) {
	p := call.batch
	defer p.leave()
	select {
	case <-p.done:
	case <-call.ctx.Done():
		call.state.CompareAndSwap(callQueued, callWithdrawn)
		return nil, call.cancelled()
	}
	switch {
	case call.state.Load() == callWithdrawn:
		return nil, call.cancelled()
	case call.result.Outcome != "":
		return call.answer()
	case p.isRefusedAsBatch() && p.failure.Outcome == wire.NotApplied:
		return nil, nil
	}
	own := *p.failure
	own.Operation, own.Key = call.request.operation, call.request.key
	if own.Problem != nil {
		problem := *own.Problem
		own.Problem = &problem
	}
	if own.Status == http.StatusOK { // the status belongs to the batch; this call got no result
		own.Status = 0
	}
	return nil, &own
}

func (call *batchedCall) cancelled() *Error {
	return call.request.noReply(context.Cause(call.ctx), call.batch.endpoint, call.state.Load() == callSent)
}

// answer converts the call's batch result into the reply or error that a single request would have
// produced. Like wait, it returns nil, nil if the call must be sent as a single request.
func (call *batchedCall) answer() (*reply, *Error) {
	r, result, problem := call.request, &call.result, call.result.Problem
	var receipt wire.Receipt
	if result.Receipt != nil {
		receipt = *result.Receipt
	}
	switch {
	case problem == nil && result.Outcome == wire.Applied:
		return &reply{
			status:    result.Status,
			body:      result.Value,
			receipt:   receipt,
			revision:  result.Revision,
			expiresIn: wire.TimeLeft(result.TTL, result.ExpiresAt),
			expiresAt: result.ExpiresAt,
			replayed:  result.Replayed,
		}, nil
	case problem == nil:
		return nil, r.noReply(fmt.Errorf("the result says %s without a reason", result.Outcome),
			call.batch.endpoint, true)
	case problem.Code == wire.CodeSendAlone && result.Outcome == wire.NotApplied:
		return nil, nil
	}
	problem.Request = call.batch.requestID
	return nil, &Error{
		Operation:  r.operation,
		Key:        r.key,
		Outcome:    r.outcome(result.Outcome, result.Status),
		Code:       problem.Code,
		Status:     result.Status,
		Detail:     cmp.Or(problem.Detail, problem.Title),
		Problem:    problem,
		Receipt:    receipt,
		endpoint:   call.batch.endpoint.Host,
		write:      r.write,
		retryAfter: time.Duration(wire.Codes[problem.Code].RetryAfter) * time.Second,
	}
}
