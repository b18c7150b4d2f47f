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

	"github.com/kvorum/kvorum/internal/watchdog"
	"github.com/kvorum/kvorum/wire"
)

// pack is one request for one attempt of several calls. It is never repeated: each call decides by
// itself what follows its attempt.
type pack struct {
	endpoint *url.URL
	write    bool
	calls    []*packedCall
	body     []byte // has copies of keys and values: a caller that gives up may change its own

	ctx     context.Context // ends when nobody waits any more
	cancel  context.CancelFunc
	waiting atomic.Int32 // calls, and the queue while more can join

	done      chan struct{} // closed when the following, and the results of the calls, are set
	failure   *Error        // why calls have no result
	requestID string
}

// packedCall is the attempt of one call in a pack.
type packedCall struct {
	ctx      context.Context
	request  *request
	pack     *pack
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

func newPack(endpoint *url.URL, write bool, bodyBytes int) *pack {
	p := &pack{endpoint: endpoint, write: write, body: make([]byte, 0, bodyBytes), done: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.waiting.Store(1)
	return p
}

func (p *pack) add(ctx context.Context, r *request) *packedCall {
	call := &packedCall{ctx: ctx, request: r, pack: p, from: len(p.body)}
	p.body = r.packed.AppendLine(p.body)
	call.to = len(p.body)
	p.calls = append(p.calls, call)
	p.waiting.Add(1)
	return call
}

func (p *pack) leave() {
	if p.waiting.Add(-1) == 0 {
		p.cancel()
	}
}

func (p *pack) send(c *Client) {
	r := batchRequest(p.body, p.write)
	r.query, r.connected, r.consume = wire.PackQuery, sync.OnceFunc(p.dropWithdrawn), p.consume
	_, p.failure = c.attempt(p.ctx, r, p.endpoint)
}

// dropWithdrawn settles which calls are sent. This is done as late as possible, since it may take
// long to get a connection. The length of the body is fixed by then, so the lines of the others
// become empty ones, which servers skip.
func (p *pack) dropWithdrawn() {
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

func (p *pack) consume(response *http.Response, silence *watchdog.Watchdog) error {
	p.requestID = response.Header.Get(wire.HeaderRequestID)
	next := 0
	err := eachResult(response.Body, silence, len(p.calls), func(result wire.BatchResult) {
		if result.Index == next {
			p.calls[next].result = result
			next++
		}
	})
	if err == nil && next < len(p.calls) {
		err = fmt.Errorf("operation %d of the pack got no result", next)
	}
	return err
}

// isRefusedAsPack reports whether single requests may get another answer than the pack did, for
// example from a proxy that limits paths or sizes.
func (p *pack) isRefusedAsPack() bool {
	return p.failure != nil && p.failure.Status/100 == 4 && p.failure.Status != http.StatusTooManyRequests
}

// wait returns what attempt would. If both are nil, nothing was applied and the call must go alone.
func (call *packedCall) wait() (*reply, *Error) {
	p := call.pack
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
	case p.isRefusedAsPack() && p.failure.Outcome == wire.NotApplied:
		return nil, nil
	}
	own := *p.failure
	own.Operation, own.Key = call.request.operation, call.request.key
	if own.Problem != nil {
		own.Problem = new(*own.Problem)
	}
	if own.Status == http.StatusOK { // of the pack: this call got none
		own.Status = 0
	}
	return nil, &own
}

func (call *packedCall) cancelled() *Error {
	return call.request.noReply(context.Cause(call.ctx), call.pack.endpoint, call.state.Load() == callSent)
}

// answer turns the call's result into what the reply to a single request gives.
func (call *packedCall) answer() (*reply, *Error) {
	r, result, problem := call.request, &call.result, call.result.Problem
	var receipt Receipt
	if result.Receipt != nil {
		receipt = Receipt(*result.Receipt)
	}
	switch {
	case problem == nil && result.Outcome == wire.Applied:
		return &reply{status: result.Status, body: result.Value, receipt: receipt, revision: result.Revision,
			expiresIn: wire.TimeLeft(result.TTL, result.ExpiresAt), expiresAt: result.ExpiresAt, replayed: result.Replayed}, nil
	case problem == nil:
		return nil, r.noReply(fmt.Errorf("the result says %s without a reason", result.Outcome), call.pack.endpoint, true)
	case problem.Code == wire.CodeSendAlone && result.Outcome == wire.NotApplied:
		return nil, nil
	}
	problem.Request = call.pack.requestID
	return nil, &Error{
		Operation: r.operation, Key: r.key, Outcome: r.outcome(result.Outcome, result.Status), Code: problem.Code, Status: result.Status,
		Detail: cmp.Or(problem.Detail, problem.Title), Problem: problem, Receipt: receipt,
		endpoint: call.pack.endpoint.Host, write: r.write, retryAfter: time.Duration(wire.Codes[problem.Code].RetryAfter) * time.Second,
	}
}
