package shardrouter

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/watchdog"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// target is a replica to send requests to.
type target struct {
	shard      uint32
	node       string           // "" for a seed: whoever is there
	address    string           // peer address
	local      *replica.Replica // if it is in this process
	isNode     bool             // the node itself is meant, not its replica of the shard
	isStarting bool             // local has not caught up since its start
}

// Bounds of the connections to one node, in each pool. Beyond them requests wait, unsent.
const (
	maxConnections     = 1024
	maxIdleConnections = 256
	// idleTimeout is shorter than that of the servers, so that the dialer closes idle connections:
	// if a server closed one while a request is on its way, the outcome would be unknown.
	idleTimeout = 30 * time.Second
	// dialTimeout bounds the look-up of the name, the connection and the handshake. A host that has
	// vanished does not answer at all. The request was not sent then, and another replica may lead.
	dialTimeout = time.Second
	// stallTimeout ends a reply whose body makes no progress for this time.
	stallTimeout = 15 * time.Second
)

// newTransport speaks HTTP/1.1 over connections of the peer protocol.
func newTransport(self *identity) *http.Transport {
	var limit handshakes
	return &http.Transport{
		DialContext: func(ctx context.Context, _, host string) (net.Conn, error) {
			to, err := decodeHost(host)
			if err != nil {
				return nil, err
			}
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			if self.security != nil { // other connections are cheap
				end, err := limit.begin(to.address)
				if err != nil {
					return nil, err
				}
				defer end()
			}
			return self.dial(ctx, to)
		},
		DisableCompression:  true,
		MaxConnsPerHost:     maxConnections,
		MaxIdleConnsPerHost: maxIdleConnections,
		IdleConnTimeout:     idleTimeout,
		WriteBufferSize:     16 << 10,
		ReadBufferSize:      16 << 10,
	}
}

// host encodes the node of a target as a host name, so that http.Transport keeps connections by
// node and address.
func (t target) host() string {
	return "n" + hex.EncodeToString([]byte(t.node)) + ".a" + hex.EncodeToString([]byte(t.address))
}

func decodeHost(hostPort string) (target, error) {
	host, _, _ := strings.Cut(hostPort, ":")
	parts := strings.Split(host, ".")
	if len(parts) != 2 || !strings.HasPrefix(parts[0], "n") || !strings.HasPrefix(parts[1], "a") {
		return target{}, fmt.Errorf("host %q is no peer target", hostPort)
	}
	node, err1 := hex.DecodeString(parts[0][1:])
	address, err2 := hex.DecodeString(parts[1][1:])
	if err := errors.Join(err1, err2); err != nil {
		return target{}, fmt.Errorf("host %q is no peer target: %w", hostPort, err)
	}
	return target{node: string(node), address: string(address)}, nil
}

func (t target) String() string {
	if t.node == "" {
		return "the node at " + t.address
	}
	return "node " + t.node
}

// transportError is the error of a request without a reply. If it was not sent, it has certainly
// had no effect.
type transportError struct {
	to   target
	sent bool
	err  error
}

func (e *transportError) Error() string {
	if e.sent {
		return fmt.Sprintf("%s did not answer: %v", e.to, e.err)
	}
	return fmt.Sprintf("%s could not be reached: %v", e.to, e.err)
}

func (e *transportError) Unwrap() error { return e.err }

// call is a request to another node.
type call struct {
	method        string
	url           url.URL // path and query
	header        http.Header
	body          []byte
	lines         [][]byte      // in place of body, each without its newline
	headerTimeout time.Duration // for the reply to begin; 0: as long as the context
	pool          pool
}

// send sends a call to a node. ctx bounds the wait for the reply's headers. The body may then take
// long, as long as something comes within stallTimeout; it must be closed. Errors are
// *transportError.
func (r *Router) send(ctx context.Context, to target, c call) (*http.Response, error) {
	var sent atomic.Bool
	work, cancel := context.WithCancelCause(traceSending(context.WithoutCancel(ctx), &sent))
	stopFollowing := context.AfterFunc(ctx, func() { cancel(ctx.Err()) })
	silence := watchdog.New(c.headerTimeout, cancel)
	silence.Start()
	response, err := r.transports[c.pool].RoundTrip(c.request(work, to))
	silence.Stop()
	ctxEnded := !stopFollowing()
	if err == nil && !ctxEnded {
		response.Body = &watchedBody{body: response.Body, silence: watchdog.New(stallTimeout, cancel), cancel: cancel}
		return response, nil
	}
	if err == nil { // ctx ended as the reply began
		response.Body.Close()
		err = ctx.Err()
	} else if cause := context.Cause(work); cause != nil {
		err = cause
	}
	cancel(nil)
	return nil, &transportError{to: to, sent: sent.Load(), err: err}
}

// traceSending sets sent as soon as a byte of the request may have left this node.
func traceSending(ctx context.Context, sent *atomic.Bool) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		// The transport itself repeats a request on another connection only when it wrote no byte
		// of it on the first (see idempotencyHeader), so what counts is the last connection.
		GetConn: func(string) { sent.Store(false) },
		GotConn: func(httptrace.GotConnInfo) { sent.Store(true) },
	})
}

// request makes the HTTP request of a call.
func (c call) request(ctx context.Context, to target) *http.Request {
	c.url.Scheme, c.url.Host = "http", to.host()
	if to.node != "" && !to.isNode { // a seed is asked for what the node knows, not one of its replicas
		c.header[wire.HeaderShard] = []string{strconv.FormatUint(uint64(to.shard), 10)}
	}
	request := &http.Request{Method: c.method, URL: &c.url, Host: "kvorum", Header: c.header, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1}
	setBody(request, c)
	return request.WithContext(ctx)
}

func setBody(request *http.Request, c call) {
	switch {
	case len(c.lines) > 0:
		request.ContentLength = linesBody{lines: c.lines}.bytes()
		request.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(&linesBody{lines: c.lines}), nil }
	case len(c.body) > 0:
		request.ContentLength = int64(len(c.body))
		request.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(c.body)), nil }
	default:
		return
	}
	request.Body, _ = request.GetBody()
}

// watchedBody ends the request if a read makes no progress for stallTimeout, and when it is closed.
type watchedBody struct {
	body    io.ReadCloser
	silence *watchdog.Watchdog
	cancel  context.CancelCauseFunc
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.silence.Start()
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
