package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/internal/watchdog"
	"github.com/kvorum/kvorum/client/wire"
)

// request describes one operation. The client may send the same request several times; each time is
// one attempt.
type request struct {
	operation, key string // both appear in error messages; key also selects the shard
	method         string
	path, query    string // already percent-encoded
	header         [][2]string
	body           []byte
	write          bool // the operation may change data
	receipted      bool // an operation on one key: a reply without an outcome header did not come from kvorum
	writeID        wire.WriteID
	idempotencyKey string
	// repeatable means that the request may be sent again even if an earlier attempt took effect.
	repeatable bool
	// repeatUntil is the time from which on the servers may have forgotten the first attempt.
	repeatUntil time.Time
	mayDropID   bool // the write id is from the pool; see isRefusedForItsWriter
	needsBody   bool // a write whose result is in the body of the reply, such as the sum of an increment
	// longReply marks a long stream. Once its reply has begun, failover does not cancel it, but
	// Config.AttemptTimeout still applies
	longReply bool
	// callerPaced means that consume runs the caller's code. Once its reply has begun, the request
	// does not count toward Config.MaxConnections, because that code may wait for other calls.
	callerPaced bool
	firstKey    string // selects the lane of a request with several keys
	localView   bool   // a partitioned node would answer this request with outdated data instead of an error
	// consume reads the body of a successful reply. If it is nil, the whole body is read into
	// reply.body.
	consume func(*http.Response, *watchdog.Watchdog) error
	// failedInBody, if not nil, reports whether the body of a reply that consume has accepted
	// contained a failure.
	failedInBody func() bool
	// unknown, if not nil, is called after each failed attempt that may have taken effect.
	unknown func()
	// failed, if not nil, is called after each failed attempt.
	failed func(*Error)
	// connected, if not nil, is called when the attempt has a connection, before the request body
	// is sent.
	connected func()
	// line is the same operation as a line of a batch. If line.Op is empty, the operation cannot be
	// batched.
	line wire.BatchOperation
}

// identify sets the write id or the idempotency key of a write. Both may be zero.
func (r *request) identify(id wire.WriteID, idempotencyKey string) {
	r.writeID, r.idempotencyKey = id, idempotencyKey
	r.line.WriteID, r.line.IdempotencyKey = id, idempotencyKey
	r.repeatable = r.repeatable || r.isIdentified()
}

// isIdentified reports whether the servers can recognize a repetition of the request.
func (r *request) isIdentified() bool { return !r.writeID.IsZero() || r.idempotencyKey != "" }

type reply struct {
	status  int
	body    []byte
	receipt wire.Receipt
	cut     error // the error of reading the body, if the headers have already confirmed that a write was applied

	// The remaining fields are set only for operations on one key.
	revision  uint64
	expiresIn time.Duration
	expiresAt time.Time
	replayed  bool
}

const (
	maxBody    = 1 << 30   // far larger than any value; a server that sends more is broken
	maxProblem = 256 << 10 // the maximum number of bytes that are read from the body of an error reply
)

var errNotKvorum = errors.New("the reply carries no " + wire.HeaderOutcome +
	" header: the endpoint is not a kvorum node, or a proxy drops headers")

// sender makes single HTTP requests, and keeps what their replies say about the cluster.
type sender struct {
	config      *Config
	connections *connections
	table       *tableCache
	cluster     knownCluster
	probes      *prober
}

// attempt sends r once. The returned error describes the outcome of this attempt only, not of
// earlier attempts.
func (s *sender) attempt(ctx context.Context, r *request, endpoint *url.URL) (*reply, *Error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := watchdog.New(s.config.AttemptTimeout, cancel)
	silence.Start() // the wait for a connection is limited, too, so that no retry is sent much later than planned
	defer silence.Stop()
	leave, err := s.connections.enter(ctx, laneOf(r, endpoint.Host, s.table.current.Load()))
	if err != nil {
		return nil, r.noReply(err, endpoint, false)
	}
	defer leave()
	silence.Start()

	repeatUntil := r.repeatUntil
	response, connected, err := s.roundTrip(ctx, r, endpoint, func() {
		if time.Now().Before(repeatUntil) { // a repetition that arrives much later could be executed again
			silence.Start()
		}
	})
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
	if r.callerPaced {
		leave()
	}
	result := newReply(response)
	if r.consume != nil {
		err = r.consume(response, silence)
	} else {
		result.body, err = readBody(response, silence)
	}
	// A write to a key has succeeded as soon as the outcome header says "applied", even if the body
	// cannot be read. The exception is a repeatable write that needs the body: it fails here so
	// that another attempt can fetch the body.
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

// largeBodyBytes is the size from which on the sending of a request's body counts as progress.
// Smaller bodies are not observed, so that net/http sends them in one packet with the headers.
const largeBodyBytes = 64 << 10

// observedBody calls progress whenever a part of a request's body is about to be sent.
type observedBody struct {
	io.Reader
	progress func()
}

func (b observedBody) Read(p []byte) (int, error) {
	b.progress()
	return b.Reader.Read(p)
}

// newRequest makes the HTTP request for r. If progress is not nil, it is called repeatedly while a
// large body is being sent.
func (s *sender) newRequest(ctx context.Context, r *request, endpoint *url.URL, progress func()) *http.Request {
	h := http.Header{"User-Agent": {s.config.UserAgent}}
	s.config.authorize(h, endpoint)
	s.cluster.addTo(h)
	for _, line := range r.header {
		h.Set(line[0], line[1])
	}
	if !r.writeID.IsZero() {
		h[wire.HeaderWriteID] = []string{r.writeID.String()}
	}
	if r.idempotencyKey != "" {
		// The header name is in lower case on purpose. If http.Transport sees the canonical name,
		// it considers the request replayable and may resend it automatically. The second reply
		// would then hide the fact that the first attempt had an unknown outcome.
		h[strings.ToLower(wire.HeaderIdempotencyKey)] = []string{wire.FormatIdempotencyKey(r.idempotencyKey)}
	}
	if r.query == wire.AutoBatchQuery && !r.write {
		// A header with a nil value is not sent, but it marks the request as replayable. So
		// http.Transport retries this read-only batch if a reused connection turns out to be dead,
		// as it does for a GET.
		h[wire.HeaderIdempotencyKey] = nil
	}
	request := &http.Request{
		Method:     r.method,
		URL:        target(endpoint, r.path, r.query),
		Host:       endpoint.Host,
		Header:     h,
		Proto:      "HTTP/1.1",
		ProtoMajor: 1,
		ProtoMinor: 1,
	}
	if len(r.body) > 0 {
		// With GetBody, http.Transport can resend the request in the one case where that is
		// harmless: a reused connection died before any byte was written.
		request.GetBody = func() (io.ReadCloser, error) {
			if progress != nil && len(r.body) >= largeBodyBytes {
				return io.NopCloser(observedBody{bytes.NewReader(r.body), progress}), nil
			}
			return io.NopCloser(bytes.NewReader(r.body)), nil
		}
		request.Body, _ = request.GetBody()
		request.ContentLength = int64(len(r.body))
	} else {
		request.Body = http.NoBody
	}
	return request.WithContext(ctx)
}

// noReply returns the error for an attempt that got no complete reply. A write counts as not
// applied only if no connection was established; otherwise its outcome is unknown.
func (r *request) noReply(err error, endpoint *url.URL, connected bool) *Error {
	var noTLS tls.RecordHeaderError
	if errors.As(err, &noTLS) && string(noTLS.RecordHeader[:]) == "HTTP/" {
		err = http.ErrSchemeMismatch // the error that http.Client returns in this case
	}
	e := &Error{
		Operation:    r.operation,
		Key:          r.key,
		Outcome:      wire.NotApplied,
		endpoint:     endpoint.Host,
		notConnected: !connected,
		Err:          err,
	}
	switch {
	case !connected:
		e.Detail = "no connection to " + endpoint.Host
	case r.write:
		e.Outcome = wire.Unknown
		e.Code = wire.CodeUnknownOutcome
		e.Detail = "sent to " + endpoint.Host + ", which did not answer"
	default:
		e.Detail = "no whole answer from " + endpoint.Host
	}
	return e
}

// checkOutcome returns an error for a 2xx reply whose outcome header is not "applied". Only
// operations that are not on a single key may lack the header.
func (r *request) checkOutcome(response *http.Response, endpoint *url.URL) *Error {
	outcome := wire.Outcome(response.Header.Get(wire.HeaderOutcome))
	if outcome == wire.Applied || (outcome == "" && !r.receipted) {
		return nil
	}
	e := r.noReply(errNotKvorum, endpoint, true)
	e.Status = response.StatusCode
	if outcome.Valid() {
		e.Err = fmt.Errorf("the reply has status %d, which contradicts its outcome %s", response.StatusCode, outcome)
	}
	return e
}
