package shardrouter

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// serveKey answers /v1/kv/{key} for any key.
func (r *Router) serveKey(w http.ResponseWriter, httpReq *http.Request) {
	start := time.Now()
	r.ids.Name(w, httpReq)
	err := r.limiter.Enter()
	if err == nil {
		defer r.limiter.Leave()
		err = r.answerKey(w, httpReq, start)
	}
	if err != nil {
		r.fail(w, httpReq, "key", err, start)
	}
}

// answerKey sends the reply. After an error no reply was begun.
func (r *Router) answerKey(w http.ResponseWriter, httpReq *http.Request, start time.Time) error {
	req, err := httpio.ParseRequest(httpReq)
	if err != nil {
		if wire.AsError(err).Code == wire.CodeMethodNotAllowed {
			w.Header()["Allow"] = []string{httpio.KeyMethods}
		}
		return err
	}
	if err := callerOf(httpReq.Context()).may(&req); err != nil {
		return err
	}
	if req.Session, err = r.sessionOf(httpReq.Context(), httpReq.Header); err != nil {
		return err
	}
	if req.Operation == kv.Put {
		held := r.cfg.Budget.Holder()
		defer held.Close()
		if req.Value, err = httpio.ReadValue(w, httpReq, r.cfg.MaxValueBytes, held); err != nil {
			return err
		}
		if err := r.isRevoked(httpReq.Context()); err != nil {
			return err
		}
	}
	k := &keyRequest{router: r, w: w, http: httpReq, req: &req, start: start}
	for {
		shard, err := r.routing().shardOf(req.Key)
		if err == nil {
			err = k.run(shard)
		}
		if err == nil || !r.followMove(shard, req.Key, err) {
			return err
		}
	}
}

// keyRequest is a client's request for one key.
type keyRequest struct {
	router *Router
	w      http.ResponseWriter
	http   *http.Request
	req    *kv.Request
	start  time.Time
}

// run has a shard carry out the request.
func (k *keyRequest) run(shard uint32) error {
	r, local := k.router, k.router.local(shard)
	readsHere := k.req.Operation.Reads() && local != nil && local.Controller().HasCaughtUp()
	if readsHere { // most reads end here, so this path makes no context and no waiter
		if err := k.answerLocally(k.http.Context(), local); err == nil || !canRetryRead(err) {
			return err
		}
	}
	ctx, cancel := context.WithDeadline(k.http.Context(), k.start.Add(r.cfg.RequestTimeout))
	defer cancel()
	if k.req.Operation.Reads() {
		return r.readUntil(ctx, shard, k.req.Consistency != wire.Linearizable, readsHere, r.newWaiter(), k.attempt)
	}
	return r.write(ctx, shard, k.attempt)
}

func (k *keyRequest) attempt(ctx context.Context, to target) error {
	if to.local != nil {
		return k.answerLocally(ctx, to.local)
	}
	if write, ok := replica.ForwardedWriteOf(k.req); ok {
		return k.forwardInStream(ctx, to, write)
	}
	return k.forward(ctx, to)
}

// answerLocally has a replica of this node carry out the request.
func (k *keyRequest) answerLocally(ctx context.Context, local *replica.Replica) error {
	k.req.AttemptTimeout = k.router.cfg.ReadAttempt
	reply, err := local.Execute(ctx, k.req)
	if err != nil {
		return err
	}
	k.answer(&reply)
	return nil
}

func (k *keyRequest) answer(reply *kv.Reply) {
	k.router.metrics.countKey(k.req.Operation, reply.Outcome, reply.Code, k.start)
	reply.Receipt.Fingerprint = k.router.routing().fingerprint
	httpio.WriteReply(k.w, reply, k.req)
}

// forwardInStream is forward for a write that can share a request with others.
func (k *keyRequest) forwardInStream(ctx context.Context, to target, write replica.ForwardedWrite) error {
	result, err := k.router.streams.forward(ctx, to, write)
	isOlderRelease := errors.Is(err, &wire.Error{Code: wire.CodeNoSuchPath})
	// The stream may be to a replica that was removed, and its node may lead with a new one.
	isClosed := errors.Is(err, &wire.Error{Code: wire.CodeDraining})
	if isOlderRelease || isClosed || err == nil && result.SendAlone {
		return k.forward(ctx, to)
	}
	k.router.metrics.countForward(err)
	if err != nil {
		return err
	}
	k.router.noteEpoch(uint64(result.Epoch))
	k.answer(result.Reply(k.req, to.node, to.shard))
	return nil
}

// forward sends the request to another node, and its reply to the client unless it is a refusal.
func (k *keyRequest) forward(ctx context.Context, to target) error {
	r := k.router
	c := call{method: k.http.Method, header: k.forwardHeader(), body: k.req.Value,
		url: url.URL{Path: k.http.URL.Path, RawPath: k.http.URL.EscapedPath(), RawQuery: k.http.URL.RawQuery}}
	if k.req.Operation.Reads() {
		c.headerTimeout = r.cfg.ReadAttempt
	}
	response, err := r.send(ctx, to, c)
	if err == nil {
		defer response.Body.Close()
		if isRefusal(response.StatusCode) || k.req.IdempotencyKey != "" && lacksRoom(response.StatusCode) {
			err = refusalOf(response)
		}
	}
	r.metrics.countForward(err)
	if err != nil {
		return err
	}
	k.relay(response)
	return nil
}

// isRefusal reports whether a status may mean that another replica can carry out the request. Other
// replies go to the client as they are.
func isRefusal(status int) bool {
	return status == http.StatusMisdirectedRequest || status == http.StatusServiceUnavailable
}

// lacksRoom reports whether a status is one of the other refusals that problemFor must see.
func lacksRoom(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusInsufficientStorage
}

// forwardedHeaders are the client's headers that replicas understand.
var forwardedHeaders = []string{"If-Match", "If-None-Match", "Range", "If-Range"}

// idempotencyHeader is Idempotency-Key in lower case, so that http.Transport does not recognise it.
// Otherwise it would take the request for safe to repeat, and send it again by itself after a lost
// connection. A refusal of the second attempt would then hide that the first one may have been
// applied. Case does not matter in HTTP.
const idempotencyHeader = "idempotency-key"

func (k *keyRequest) forwardHeader() http.Header {
	h := make(http.Header, 6)
	for _, name := range forwardedHeaders {
		if values := k.http.Header[name]; len(values) > 0 {
			h[name] = values
		}
	}
	if k.req.IdempotencyKey != "" {
		h[idempotencyHeader] = []string{wire.FormatIdempotencyKey(k.req.IdempotencyKey)}
	}
	if len(k.req.Session) > 0 {
		h[wire.HeaderSession] = []string{k.req.Session.String()}
	}
	h[wire.HeaderRequestID] = k.w.Header()[wire.HeaderRequestID]
	return h
}

// connectionHeaders of a reply between nodes are not copied to the client's reply.
var connectionHeaders = map[string]bool{"Connection": true, "Date": true, "Transfer-Encoding": true, wire.HeaderRequestID: true, wire.HeaderLeader: true}

// relay sends a replica's reply to the client.
func (k *keyRequest) relay(response *http.Response) {
	h := k.w.Header()
	for name, values := range response.Header {
		if !connectionHeaders[name] {
			h[name] = values
		}
	}
	k.router.seal(h)
	k.record(response)
	k.w.WriteHeader(response.StatusCode)
	err := httpio.SendBody(k.w, response.ContentLength, func(out io.Writer) error {
		_, err := io.Copy(out, response.Body)
		return err
	})
	if err != nil {
		// The reply has a Content-Length: from a closed connection the client knows that the value
		// is not complete.
		panic(http.ErrAbortHandler)
	}
}

// record counts a reply, and compares its epoch with that of the slot table.
func (k *keyRequest) record(response *http.Response) {
	outcome := wire.Outcome(response.Header.Get(wire.HeaderOutcome))
	k.router.metrics.countKey(k.req.Operation, outcome, codeOfStatus(response.StatusCode), k.start)
	if epoch, err := strconv.ParseUint(response.Header.Get(wire.HeaderEpoch), 10, 64); err == nil {
		k.router.noteEpoch(epoch)
	}
}
