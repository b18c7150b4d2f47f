package rpc

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

const (
	// stallTimeout ends a reply whose body makes no progress for this time.
	stallTimeout      = 15 * time.Second
	maxReplyBytes     = 16 << 20 // of a JSON reply
	streamBufferBytes = 16 << 10
)

// callJSON makes a call that has a small JSON reply. path may include a query. in is the request's
// body: nil means no body, a []byte is sent unchanged, and any other value is encoded as JSON.
func callJSON[Out any](ctx context.Context, to endpoint, method, path string, in any) (out Out, err error) {
	at, err := url.Parse(path)
	body, isEncoded := in.([]byte)
	if err == nil && in != nil && !isEncoded {
		body, err = json.Marshal(in)
	}
	if err != nil {
		return out, fmt.Errorf("request to %s: %w", to, err)
	}
	response, err := to.send(ctx, call{method: method, url: *at, body: [][]byte{body}})
	if err != nil {
		return out, err
	}
	defer response.Body.Close()
	if err := to.refusalOf(response); err != nil {
		return out, err
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, maxReplyBytes))
	if _, isIgnored := any(&out).(*struct{}); err == nil && !isIgnored {
		err = json.Unmarshal(text, &out)
	}
	if err != nil {
		return out, to.lost(err)
	}
	return out, nil
}

// post makes a call that has no result.
func (e endpoint) post(ctx context.Context, path string, in any) error {
	_, err := callJSON[struct{}](ctx, e, http.MethodPost, path, in)
	return err
}

// refusalOf returns the error in another node's reply, or nil if the reply is a success. If the
// body is cut off, the reply counts as lost. If the body is not a valid wire.Problem, the error has
// CodeInternal, whose outcome is unknown.
func (e endpoint) refusalOf(response *http.Response) error {
	if response.StatusCode < http.StatusBadRequest {
		return nil
	}
	leader := response.Header.Get(wire.HeaderLeader)
	var problem wire.Problem
	text, err := io.ReadAll(io.LimitReader(response.Body, maxReplyBytes))
	if err != nil {
		return e.lost(err)
	}
	err = json.Unmarshal(text, &problem)
	if _, known := wire.Codes[problem.Code]; err != nil || !known {
		return &wire.Error{
			Code: wire.CodeInternal,
			Detail: fmt.Sprintf("a node answered %s: %v",
				response.Status, errors.Join(err, fmt.Errorf("code %q", problem.Code))),
		}
	}
	retryAfter, _ := strconv.Atoi(response.Header.Get("Retry-After")) // 0 means the default for the error code
	return &wire.Error{
		Code:       problem.Code,
		Detail:     problem.Detail,
		Leader:     leader,
		MovedTo:    problem.MovedTo,
		Moved:      problem.Moved,
		RetryAfter: retryAfter,
	}
}

// call is a request to another node.
type call struct {
	method        string
	url           url.URL       // path and query
	body          [][]byte      // pieces that are sent one after another, without being copied
	headerTimeout time.Duration // limits the wait for the reply's headers; if 0, only the context limits it
	pool          pool
}

// send sends a call to a node. ctx limits only the wait for the reply's headers. Reading the body
// may take any time, as long as it never stalls for stallTimeout. The caller must close the body.
// Errors are of type *kv.TransportError.
func (e endpoint) send(ctx context.Context, c call) (*http.Response, error) {
	var sent atomic.Bool
	work, cancel := context.WithCancelCause(traceSending(context.WithoutCancel(ctx), &sent))
	stopFollowing := context.AfterFunc(ctx, func() { cancel(ctx.Err()) })
	silence := cancelAfter(c.headerTimeout, cancel)
	response, err := e.client.transports[c.pool].RoundTrip(c.request(work, e))
	silence.Stop()
	ctxEnded := !stopFollowing()
	if err == nil && !ctxEnded {
		stall := cancelAfter(stallTimeout, cancel)
		stall.Stop() // the timer runs only during a read
		response.Body = &watchedBody{body: response.Body, silence: stall, cancel: cancel}
		return response, nil
	}
	if err == nil { // ctx ended as the reply began
		response.Body.Close()
		err = ctx.Err()
	} else if cause := context.Cause(work); cause != nil {
		err = cause
	}
	cancel(nil)
	return nil, &kv.TransportError{To: e.String(), Sent: sent.Load(), Err: err}
}

// traceSending sets sent as soon as a byte of the request may have left this node.
func traceSending(ctx context.Context, sent *atomic.Bool) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		// http.Transport retries a POST on another connection only if it wrote no byte of it to the
		// first connection, so only the last connection matters. No call may have an
		// Idempotency-Key header, because the transport would then also retry a request that was
		// already sent.
		GetConn: func(string) { sent.Store(false) },
		GotConn: func(httptrace.GotConnInfo) { sent.Store(true) },
	})
}

// request makes the HTTP request of a call.
func (c call) request(ctx context.Context, to endpoint) *http.Request {
	c.url.Scheme, c.url.Host = "http", to.host()
	header := http.Header{}
	if !to.isNode {
		header[wire.HeaderShard] = []string{strconv.FormatUint(uint64(to.shard), 10)}
	}
	request := &http.Request{
		Method:     c.method,
		URL:        &c.url,
		Host:       "kvorum",
		Header:     header,
		Proto:      "HTTP/1.1",
		ProtoMajor: 1,
		ProtoMinor: 1,
	}
	if to.node == "" {
		// The call is for whichever node has this address, so the handshake does not check who
		// answers. If the address is a host name, do not reuse the connection. It would otherwise
		// stay with the node to which an outdated DNS record once pointed.
		_, err := netip.ParseAddrPort(to.address)
		request.Close = err != nil
	}
	for _, piece := range c.body {
		request.ContentLength += int64(len(piece))
	}
	if request.ContentLength > 0 {
		request.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(readerOf(c.body)), nil }
		request.Body, _ = request.GetBody()
	}
	return request.WithContext(ctx)
}

func readerOf(pieces [][]byte) io.Reader {
	if len(pieces) == 1 {
		return bytes.NewReader(pieces[0]) // net/http sends this type in one packet with the headers
	}
	buffers := net.Buffers(slices.Clone(pieces))
	return &buffers
}

// openStream sends a POST whose body continues until ctx ends, and returns the body of the reply.
// It does not use RoundTrip, because RoundTrip cannot report a broken connection while it is
// waiting for more of the request's body.
func (e endpoint) openStream(ctx context.Context, path string, body io.Reader) (io.Reader, error) {
	conn, err := e.client.dialer.dial(ctx, e)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	request := call{method: http.MethodPost, url: url.URL{Path: path}}.request(ctx, e)
	// Without Close, a server that refuses the request would wait for the end of the body before it
	// replies.
	request.ContentLength, request.Body, request.Close = -1, io.NopCloser(body), true
	go func() {
		// the body never ends, so Write returns only on an error
		_ = request.Write(bufio.NewWriterSize(conn, streamBufferBytes))
		_ = conn.Close()
	}()
	response, err := http.ReadResponse(bufio.NewReader(conn), request)
	if err != nil {
		return nil, err
	}
	return response.Body, e.refusalOf(response)
}

// cancelAfter starts a timer that cancels a call, with a cause that wraps context.DeadlineExceeded.
// A limit of 0 means no limit.
func cancelAfter(limit time.Duration, cancel context.CancelCauseFunc) *time.Timer {
	return time.AfterFunc(cmp.Or(limit, math.MaxInt64), func() {
		cancel(fmt.Errorf("no answer within %s: %w", limit, context.DeadlineExceeded))
	})
}

// watchedBody ends the request if a read makes no progress for stallTimeout, and when it is closed.
type watchedBody struct {
	body    io.ReadCloser
	silence *time.Timer
	cancel  context.CancelCauseFunc
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.silence.Reset(stallTimeout)
	n, err := b.body.Read(p)
	b.silence.Stop()
	return n, err
}

func (b *watchedBody) Close() error {
	b.silence.Stop()
	err := b.body.Close()
	b.cancel(nil)
	return err
}
