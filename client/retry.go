package client

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// keyProofTime is how long after the first attempt a reply under the same idempotency key still
// proves the outcome of that attempt. The servers keep a key for at least two minutes under any
// load; the rest allows for clocks that differ.
const keyProofTime = 100 * time.Second

// wrongClusterRounds is how often each endpoint is tried while all lead to another cluster. A load
// balancer may have only one such server.
const wrongClusterRounds = 2

// do sends r until it has a definite answer, may not be sent again, or Config.Timeout is over.
func (c *Client) do(ctx context.Context, r *request) (*reply, *Error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	return c.doUnbounded(ctx, r)
}

// doUnbounded is do without Config.Timeout: only ctx and the retry policy bound it. It tries the
// endpoints in turn, the best one first.
func (c *Client) doUnbounded(ctx context.Context, r *request) (*reply, *Error) {
	past := &attempts{request: r, policy: c.config.Retry, start: time.Now()}
	var endpoints []*url.URL
	untried, triedAll := 0, false // of this round; in any round
	for n := 0; ; n++ {
		if untried <= 0 { // by now another may be the best
			endpoints = c.routes.candidates(ctx, r)
			untried = len(endpoints)
		} else {
			endpoints = startingAt(endpoints, 1)
		}
		hadTime := ctx.Err() == nil
		skipped := c.chooseEndpoint(ctx, r, endpoints)
		endpoints, untried = startingAt(endpoints, skipped), untried-skipped-1
		triedAll = triedAll || untried <= 0
		endpoint, begun := endpoints[0], time.Now()
		mayRepeat := (!r.write || r.repeatable) && n+1 != c.config.Retry.MaxAttempts
		result, failure := c.attemptMonitored(ctx, r, endpoints, mayRepeat)
		if failure == nil {
			if r.failedInBody != nil && r.failedInBody() {
				c.leave(endpoint)
			} else {
				c.routes.answered(r, endpoint, result.receipt)
			}
			return result, nil
		}
		failure.Attempts = n + 1
		c.routes.failed(failure)
		if mayBeEndpointFailure(failure.Status) && hadTime && ctx.Err() != context.Canceled {
			c.routes.avoid(endpoint) // or calls with a short deadline would never get to another one
		}
		final := past.prepareRetry(ctx, failedAttempt{
			failure: failure, took: time.Since(begun), otherNext: len(endpoints) > 1, triedAll: triedAll, endpoints: len(endpoints),
		})
		if final != nil {
			return nil, final
		}
	}
}

// attempts is what the attempts at an operation have shown so far.
type attempts struct {
	request       *request
	policy        RetryPolicy
	start         time.Time
	mayBeApplied  bool   // one of them may have taken effect
	foundListener bool   // one of them found a listener, or an address that is only silent
	wrongClusters int    // how many in a row have reached another cluster, or an untrusted one
	reason        *Error // the last one that a server gave a reason for
}

// failedAttempt is the attempt that has just failed.
type failedAttempt struct {
	failure   *Error
	took      time.Duration
	otherNext bool // the next attempt would go to another endpoint
	endpoints int  // how many are tried in turn
	triedAll  bool // no endpoint is left that was not tried
}

// prepareRetry decides what follows a failed attempt. If another one may follow, it waits until
// that is due and returns nil. Otherwise it returns the error of the operation.
func (s *attempts) prepareRetry(ctx context.Context, last failedAttempt) *Error {
	failure := last.failure
	proved := s.provedBy(failure) // before record, which counts this attempt among the earlier ones
	s.record(failure)
	again := s.mayRepeat(failure) && failure.Attempts != s.policy.MaxAttempts
	wait := s.policy.wait(failure.Attempts-1, failure, last.otherNext)
	if failure.Code == wire.CodeOverloaded && wait == failure.retryAfter {
		wait = min(wait, longestOverloadWait(ctx, last))
	}
	if last.triedAll && s.unreachable(wait) || s.wrongClusters > wrongClusterRounds*last.endpoints {
		again = false
	}
	failure = failure.withReason(s.reason)
	var needed time.Duration // for the next attempt: see sleep
	if failure.Problem != nil {
		s.reason = failure
		if s.request.write || !last.otherNext {
			needed = last.took
		}
	}
	if !again {
		return finalOutcome(failure, proved)
	}
	if err := sleep(ctx, wait, needed); err != nil {
		if failure.Err == nil {
			failure.Err = err
		}
		return finalOutcome(failure, proved)
	}
	return nil
}

// longestOverloadWait bounds the Retry-After of an overloaded node, which may be many seconds. The
// next endpoint may be idle, and a call should use its time for one more attempt.
func longestOverloadWait(ctx context.Context, last failedAttempt) time.Duration {
	if last.otherNext && !last.triedAll {
		return time.Second
	}
	if deadline, ok := ctx.Deadline(); ok {
		return max(time.Until(deadline)/2, time.Second)
	}
	return math.MaxInt64
}

// provedBy reports whether failure tells the outcome of all attempts: either no earlier one can
// have been applied, or the server's answer covers them.
func (s *attempts) provedBy(failure *Error) bool {
	return !s.mayBeApplied || (s.request.keyProves(failure) && time.Since(s.start) < keyProofTime)
}

func (s *attempts) record(failure *Error) {
	// A watch has no timeout after which it would report a certificate.
	if failure.Code == wire.CodeWrongCluster || s.request.longReply && isUntrusted(failure) {
		s.wrongClusters++
	} else {
		s.wrongClusters = 0
	}
	s.foundListener = s.foundListener || !noListener(failure)
	if failure.Outcome == wire.Unknown {
		s.mayBeApplied = true
		if s.request.unknown != nil {
			s.request.unknown()
		}
	}
}

// mayRepeat reports whether another attempt after failure is safe and may help. Once an attempt may
// have been applied, it is safe only as long as the servers certainly keep the idempotency key.
func (s *attempts) mayRepeat(failure *Error) bool {
	keyHolds := !s.mayBeApplied || time.Since(s.start) < keyProofTime
	return keyHolds && s.request.repeatableAfter(failure, s.mayBeApplied) && !errors.Is(failure.Err, http.ErrSchemeMismatch)
}

// unreachable reports whether, after the next wait, no endpoint will have had a listener for
// UnreachableTimeout. A timeout of 0 means never.
func (s *attempts) unreachable(wait time.Duration) bool {
	timeout := s.policy.UnreachableTimeout
	return timeout > 0 && !s.foundListener && time.Since(s.start)+wait > timeout
}

// finalOutcome turns the error of the last attempt into that of the operation. With proved it tells
// the outcome of all attempts. Otherwise an earlier attempt may have been applied.
func finalOutcome(failure *Error, proved bool) *Error {
	if failure.Outcome == wire.Unknown || proved {
		return failure
	}
	failure.Outcome, failure.Code = wire.Unknown, wire.CodeUnknownOutcome
	failure.Detail = "an earlier attempt was sent and not answered, and may still take effect; the last one: " + failure.Detail
	return failure
}

// withReason replaces an error that has no reply by the last one that had a reason from a server:
// "no leader" tells more than "timeout". told may be nil.
func (e *Error) withReason(told *Error) *Error {
	switch {
	case e.Status != 0 || told == nil:
		return e
	case e.Outcome == wire.Unknown:
		e.Detail = fmt.Sprintf("an earlier attempt was answered by %d %s: %s; the last one was %s", told.Status, told.Code, told.Detail, e.Detail)
		return e
	case errors.Is(e.Err, context.DeadlineExceeded):
		reason := *told
		reason.Attempts, reason.Err = e.Attempts, e.Err
		return &reason
	}
	return e
}

// keyProves reports whether e tells the outcome of earlier attempts, too. Under an idempotency key
// the servers record the definite answer to the first execution, and repeat it. Refusals before the
// execution (429, 503) are not recorded.
func (r *request) keyProves(e *Error) bool {
	if r.operation == transactionOperation { // several shards refuse it without a record
		return r.idempotencyKey != "" && e.Code == wire.CodeIdempotencyMismatch
	}
	return r.idempotencyKey != "" && recorded(e.Code)
}

func recorded(code wire.Code) bool {
	switch code {
	case wire.CodePreconditionFailed, wire.CodeNotFound, wire.CodeIdempotencyMismatch, wire.CodeNotANumber, wire.CodeNumberRange:
		return true
	}
	return false
}

// repeatableAfter reports whether the request may be sent again after e, and whether that may help.
// mayBeApplied says that an attempt may have been applied, the last one included.
func (r *request) repeatableAfter(e *Error, mayBeApplied bool) bool {
	if r.write && mayBeApplied && !r.repeatable {
		return false
	}
	if e.Status == 0 || e.Status/100 == 2 { // no reply, or a cut one
		return e.Err != errNotKvorum && !errors.Is(e.Err, ErrClosed)
	}
	if e.Code == wire.CodeTransactionConflict {
		return true
	}
	switch e.Status {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusMisdirectedRequest:
		return true
	case http.StatusInternalServerError, http.StatusBadGateway, http.StatusGatewayTimeout, http.StatusRequestTimeout:
		return !r.write || r.repeatable
	}
	return false
}

// wait is the time before the next attempt after attempt n, counted from 0. It is at least the
// server's Retry-After, except if the next attempt goes to another node and only this one is
// affected.
func (p RetryPolicy) wait(n int, e *Error, otherNode bool) time.Duration {
	d := p.Max
	if n < 30 && p.Base<<n > 0 {
		d = min(p.Max, p.Base<<n)
	}
	d = d/2 + rand.N(d/2+1)
	if otherNode && onlyThisNode(e) {
		return d
	}
	return max(d, e.retryAfter)
}

// onlyThisNode reports whether another node may succeed where this one failed.
func onlyThisNode(e *Error) bool {
	switch e.Code {
	case wire.CodeWrongCluster, wire.CodeNotReady, wire.CodeDraining, wire.CodeDiskStalled, wire.CodeReadTimeout, wire.CodeUnreachable, wire.CodeMisdirected:
		return true
	}
	return e.notConnected
}

// isUntrusted reports whether the certificate is of an unknown authority, or for another name.
func isUntrusted(e *Error) bool {
	return errors.As(e.Err, new(x509.UnknownAuthorityError)) || errors.As(e.Err, new(x509.HostnameError))
}

// noListener reports whether the address certainly has no listener now. An address that does not
// answer may have one.
func noListener(e *Error) bool {
	var unknownName *net.DNSError
	return e.notConnected && (errors.Is(e.Err, syscall.ECONNREFUSED) || errors.As(e.Err, &unknownName) && unknownName.IsNotFound)
}

// sleep waits for d, or returns the cause when ctx ends. If ctx's deadline comes before d and
// needed are over, it fails at once. needed is the time for the next attempt: as long as a server
// took to refuse the last one, mostly because it waited for a leader. If the next attempt were cut
// off before that, a write would end as unknown instead of not applied.
func sleep(ctx context.Context, d, needed time.Duration) error {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= d+needed {
		return noTimeLeft{}
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// noTimeLeft is a context.DeadlineExceeded that has not come yet.
type noTimeLeft struct{}

func (noTimeLeft) Error() string { return "no time is left for another attempt" }
func (noTimeLeft) Unwrap() error { return context.DeadlineExceeded }
