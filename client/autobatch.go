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

// autoBatch is one request for one attempt of several calls. It is never repeated: each call
// decides by itself what follows its attempt.
type autoBatch struct {
	endpoint *url.URL
	write    bool
	calls    []*batchedCall
	body     []byte // has copies of keys and values: a caller that gives up may change its own

	ctx     context.Context // ends when nobody waits any more
	cancel  context.CancelFunc
	waiting atomic.Int32 // calls, and the queue while more can join

	done      chan struct{} // closed when the following, and the results of the calls, are set
	failure   *Error        // why calls have no result
	requestID string
}

// batchedCall is the attempt of one call in a batch.
type batchedCall struct {
	ctx      context.Context
	request  *request
	batch    *autoBatch
	from, to int // its line in the body
	state    atomic.Int32
	result   wire.BatchResult // without an outcome: none came
}

// A call leaves the state callQueued once. One that is withdrawn is certainly not applied.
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
	_, p.failure = s.attempt(p.ctx, r, p.endpoint)
}

// dropWithdrawn settles which calls are sent. This is done as late as possible, since it may take
// long to get a connection. The length of the body is fixed by then, so the lines of the others
// become empty ones, which servers skip.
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

// isRefusedAsBatch reports whether single requests may get another answer than the batch did, for
// example from a proxy that limits paths or sizes.
func (p *autoBatch) isRefusedAsBatch() bool {
	return p.failure != nil && p.failure.Status/100 == 4 && p.failure.Status != http.StatusTooManyRequests
}

// wait returns what attempt would. If both are nil, nothing was applied and the call must go alone.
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
	if own.Status == http.StatusOK { // of the batch: this call got none
		own.Status = 0
	}
	return nil, &own
}

func (call *batchedCall) cancelled() *Error {
	return call.request.noReply(context.Cause(call.ctx), call.batch.endpoint, call.state.Load() == callSent)
}

// answer turns the call's result into what the reply to a single request gives.
func (call *batchedCall) answer() (*reply, *Error) {
	r, result, problem := call.request, &call.result, call.result.Problem
	var receipt wire.Receipt
	if result.Receipt != nil {
		receipt = *result.Receipt
	}
	switch {
	case problem == nil && result.Outcome == wire.Applied:
		return &reply{status: result.Status, body: result.Value, receipt: receipt, revision: result.Revision,
			expiresIn: wire.TimeLeft(result.TTL, result.ExpiresAt), expiresAt: result.ExpiresAt, replayed: result.Replayed}, nil
	case problem == nil:
		return nil, r.noReply(fmt.Errorf("the result says %s without a reason", result.Outcome), call.batch.endpoint, true)
	case problem.Code == wire.CodeSendAlone && result.Outcome == wire.NotApplied:
		return nil, nil
	}
	problem.Request = call.batch.requestID
	return nil, &Error{
		Operation: r.operation, Key: r.key, Outcome: r.outcome(result.Outcome, result.Status), Code: problem.Code, Status: result.Status,
		Detail: cmp.Or(problem.Detail, problem.Title), Problem: problem, Receipt: receipt,
		endpoint: call.batch.endpoint.Host, write: r.write, retryAfter: time.Duration(wire.Codes[problem.Code].RetryAfter) * time.Second,
	}
}
