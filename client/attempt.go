package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/internal/watchdog"
	"github.com/kvorum/kvorum/client/wire"
)

// request is one operation that can be sent any number of times.
type request struct {
	operation, key string // for errors; key also for routing
	method         string
	path, query    string // escaped
	header         [][2]string
	body           []byte
	write          bool // may have an effect
	receipted      bool // a reply without an outcome is not from kvorum: operations on keys
	idempotencyKey string
	// may be sent again even if an earlier attempt took effect
	repeatable bool
	needsBody  bool // a write whose reply has more to tell than its headers
	longReply  bool // once the reply has begun, only Config.AttemptTimeout ends it
	localView  bool // a node that is cut off answers it without an error, with what it knows
	// nil: the body is read whole into reply.body
	consume func(*http.Response, *watchdog.Watchdog) error
	// nil, or reports whether a reply that consume has accepted had a failure in its body
	failedInBody func() bool
	// nil, or called after each attempt that may have taken effect
	unknown func()
	// nil, or called when there is a connection, before the body is read
	connected func()
	// the same operation as a line of a batch; without Op it must go alone
	line wire.BatchOperation
}

type reply struct {
	status  int
	body    []byte
	receipt wire.Receipt
	cut     error // of a write that is done: why its body did not arrive

	// of operations on a key
	revision  uint64
	expiresIn time.Duration
	expiresAt time.Time
	replayed  bool
}

const (
	maxBody    = 1 << 30   // far above any value; a server that sends more is broken
	maxProblem = 256 << 10 // bytes
)

var errNotKvorum = errors.New("the reply carries no " + wire.HeaderOutcome + ": no kvorum node, or a proxy that drops headers")

// sender makes single HTTP requests, and keeps what their replies say about the cluster.
type sender struct {
	config    *Config
	transport *http.Transport
	cluster   knownCluster
	probes    *prober
}

// attempt sends r once. Its error tells the outcome of this attempt only, not of earlier ones.
func (s *sender) attempt(ctx context.Context, r *request, endpoint *url.URL) (*reply, *Error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := watchdog.New(s.config.AttemptTimeout, cancel)
	silence.Start()
	defer silence.Stop()

	if r.connected != nil {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { r.connected() }})
	}

	connected := false
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected = true }})
	response, err := s.transport.RoundTrip(s.newRequest(ctx, r, endpoint))
	if err != nil {
		return nil, r.noReply(cause(ctx, err), endpoint, connected)
	}
	defer response.Body.Close()
	s.probes.noteReply(endpoint, response.StatusCode)
	if !s.cluster.accepts(response) {
		return nil, r.noReply(ErrWrongCluster, endpoint, true)
	}
	if response.StatusCode/100 != 2 {
		return nil, r.problem(response, endpoint)
	}
	if failure := r.checkOutcome(response, endpoint); failure != nil {
		return nil, failure
	}
	silence.Start()
	result := newReply(response)
	if r.consume != nil {
		err = r.consume(response, silence)
	} else {
		result.body, err = readBody(response, silence)
	}
	// A write on a key is done once its header says applied, whatever becomes of the body. If the
	// body is needed and the write can be repeated, another attempt gets it.
	if r.write && r.receipted && !(r.needsBody && r.repeatable) {
		result.cut, err = err, nil
	}
	if err != nil {
		failure := r.noReply(cause(ctx, err), endpoint, true)
		failure.Status, failure.Receipt = response.StatusCode, result.receipt
		return nil, failure
	}
	return result, nil
}

func (s *sender) newRequest(ctx context.Context, r *request, endpoint *url.URL) *http.Request {
	h := http.Header{"User-Agent": {s.config.UserAgent}}
	s.config.authorize(h, endpoint)
	s.cluster.addTo(h)
	for _, line := range r.header {
		h.Set(line[0], line[1])
	}
	if r.idempotencyKey != "" {
		// Spelled in lower case on purpose: under its canonical name http.Transport takes the
		// request for replayable and may send it twice by itself, so that an attempt of unknown
		// outcome would be hidden behind the second's reply.
		h[strings.ToLower(wire.HeaderIdempotencyKey)] = []string{wire.FormatIdempotencyKey(r.idempotencyKey)}
	}
	if r.query == wire.AutoBatchQuery && !r.write {
		// Not sent. It lets http.Transport replace a kept connection that has died, as for a GET.
		h[wire.HeaderIdempotencyKey] = nil
	}
	request := &http.Request{Method: r.method, URL: target(endpoint, r.path, r.query), Host: endpoint.Host, Header: h, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1}
	if len(r.body) > 0 {
		// GetBody allows the one replay that is harmless: on a kept connection that died before a
		// byte was written.
		request.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(r.body)), nil }
		request.Body, _ = request.GetBody()
		request.ContentLength = int64(len(r.body))
	} else {
		request.Body = http.NoBody
	}
	return request.WithContext(ctx)
}

// noReply is the error of an attempt without a complete reply. Only a missing connection proves
// that a write did not happen.
func (r *request) noReply(err error, endpoint *url.URL, connected bool) *Error {
	var noTLS tls.RecordHeaderError
	if errors.As(err, &noTLS) && string(noTLS.RecordHeader[:]) == "HTTP/" {
		err = http.ErrSchemeMismatch // as http.Client has it
	}
	e := &Error{Operation: r.operation, Key: r.key, Outcome: wire.NotApplied, endpoint: endpoint.Host, notConnected: !connected, Err: err}
	switch {
	case !connected:
		e.Detail = "no connection to " + endpoint.Host
	case r.write:
		e.Outcome, e.Code, e.Detail = wire.Unknown, wire.CodeUnknownOutcome, "sent to "+endpoint.Host+", which did not answer"
	default:
		e.Detail = "no whole answer from " + endpoint.Host
	}
	return e
}

// checkOutcome refuses a reply 2xx without outcome applied, if such operations must have one.
func (r *request) checkOutcome(response *http.Response, endpoint *url.URL) *Error {
	outcome := wire.Outcome(response.Header.Get(wire.HeaderOutcome))
	if outcome == wire.Applied || (outcome == "" && !r.receipted) {
		return nil
	}
	e := r.noReply(errNotKvorum, endpoint, true)
	e.Status = response.StatusCode
	if outcome.Valid() {
		e.Err = fmt.Errorf("the reply says %d and yet %s", response.StatusCode, outcome)
	}
	return e
}

// callReady returns the HTTP status of an endpoint's readiness check, or 0 without a reply.
func (s *sender) callReady(endpoint *url.URL) (status int) {
	ctx, cancel := context.WithTimeout(context.Background(), min(s.config.ConnectTimeout, s.config.AttemptTimeout))
	defer cancel()
	response, err := s.transport.RoundTrip(s.newRequest(ctx, &request{method: http.MethodGet, path: "/v1/health/ready"}, endpoint))
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxProblem) // only to keep the connection
	return response.StatusCode
}
