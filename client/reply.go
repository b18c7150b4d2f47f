package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/internal/watchdog"
	"github.com/kvorum/kvorum/client/wire"
)

// newReply builds a reply from the headers of a 2xx response.
func newReply(response *http.Response) *reply {
	h := response.Header
	revision, _ := parseETag(h.Get("ETag"))
	return &reply{status: response.StatusCode, receipt: wire.ParseReceipt(h), revision: revision,
		expiresIn: parseExpiresIn(h), expiresAt: parseExpiresAt(h), replayed: h.Get(wire.HeaderReplayed) == "true"}
}

// problem converts an error reply into an *Error. A write counts as not applied only if the server
// says so, or if the status is one that servers and proxies send before they execute or forward a
// request.
func (r *request) problem(response *http.Response, endpoint *url.URL) *Error {
	e := &Error{
		Operation: r.operation,
		Key:       r.key,
		write:     r.write,
		Status:    response.StatusCode,
		Receipt:   wire.ParseReceipt(response.Header),
		endpoint:  endpoint.Host,
	}
	said := wire.Outcome(response.Header.Get(wire.HeaderOutcome))
	body, err := io.ReadAll(io.LimitReader(response.Body, maxProblem))
	if err != nil { // the problem code did not arrive, so treat this as a missing reply, which allows a retry
		e = r.noReply(err, endpoint, true)
		if r.outcome(said, response.StatusCode) == wire.NotApplied {
			e.Outcome, e.Code = wire.NotApplied, ""
		}
		return e
	}
	var problem wire.Problem
	if strings.HasPrefix(response.Header.Get("Content-Type"), wire.MediaTypeProblem) &&
		json.Unmarshal(body, &problem) == nil {
		e.Problem, e.Code, e.Detail = &problem, problem.Code, problem.Detail
		if e.Detail == "" {
			e.Detail = problem.Title
		}
	} else {
		e.Detail = strings.TrimSpace(firstLine(body))
	}
	seconds, err := strconv.Atoi(response.Header.Get("Retry-After"))
	if err == nil && seconds > 0 {
		e.retryAfter = time.Duration(seconds) * time.Second
	}
	e.Outcome = r.outcome(ofAttempt(said, e.Problem), e.Status)
	if e.Outcome == wire.Unknown && e.Code == "" {
		e.Code = wire.CodeUnknownOutcome
	}
	return e
}

// ofAttempt converts the outcome in a reply into the outcome of that attempt alone. If a write has
// a write id or an idempotency key, the server reports a temporary refusal as unknown, because it
// cannot tell whether an earlier attempt was applied. The refused attempt itself was not applied,
// and the client tracks earlier attempts on its own. problem may be nil.
func ofAttempt(said wire.Outcome, problem *wire.Problem) wire.Outcome {
	if said == wire.Unknown && problem != nil && problem.Outcome == said && problem.Code.IsTemporary() {
		return wire.NotApplied
	}
	return said
}

// outcome returns the outcome of an attempt that got an error reply. said is the outcome that the
// reply states, and status is its HTTP status.
func (r *request) outcome(said wire.Outcome, status int) wire.Outcome {
	switch {
	case !r.write && said == wire.Applied: // the read was answered, for example with "not found"
		return wire.Applied
	case !r.write, said == wire.NotApplied, !said.Valid() && refusedUnread(status):
		return wire.NotApplied
	}
	return wire.Unknown
}

// refusedUnread reports whether a status means, from any server or proxy, that the request was
// refused before it was carried out.
func refusedUnread(status int) bool {
	switch status {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusMethodNotAllowed,
		http.StatusProxyAuthRequired,
		http.StatusLengthRequired, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong,
		http.StatusUnsupportedMediaType,
		http.StatusExpectationFailed, http.StatusRequestHeaderFieldsTooLarge, http.StatusHTTPVersionNotSupported:
		return true
	}
	return false
}

func firstLine(b []byte) string {
	line, _, _ := strings.Cut(string(b[:min(len(b), 200)]), "\n")
	return line
}

// cause replaces a generic context.Canceled error with the reason why ctx was cancelled.
func cause(ctx context.Context, err error) error {
	if c := context.Cause(ctx); c != nil && errors.Is(err, context.Canceled) {
		return c
	}
	return err
}

func readBody(response *http.Response, silence *watchdog.Watchdog) ([]byte, error) {
	if n := response.ContentLength; n >= 0 && n <= maxBody {
		body := make([]byte, n)
		_, err := io.ReadFull(watchedReader{response.Body, silence}, body)
		return body, err
	}
	body, err := io.ReadAll(io.LimitReader(watchedReader{response.Body, silence}, maxBody+1))
	if err == nil && len(body) > maxBody {
		err = fmt.Errorf("the reply is longer than %d bytes", maxBody)
	}
	return body, err
}

// watchedReader restarts the watchdog's timeout whenever data arrives.
type watchedReader struct {
	io.Reader
	silence *watchdog.Watchdog
}

func (r watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if n > 0 {
		r.silence.Start()
	}
	return n, err
}
