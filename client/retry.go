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

// repeatFor is how long after the first attempt the client can rely on the servers to remember a
// write. Within this time, a reply to a retry also proves the outcome of the first attempt. The
// margin allows for clock drift and for the time that a request spends in the network.
const repeatFor = wire.WriteIDLifetime - 20*time.Second

// wrongClusterRounds is how many times each endpoint is tried while all attempts reach the wrong
// cluster. One round is not enough, because behind a load balancer only a single server may belong
// to the wrong cluster.
const wrongClusterRounds = 2

// do sends r until there is a definite answer, a retry is no longer safe, or Config.Timeout has
// passed.
func (c *Client) do(ctx context.Context, r *request) (*reply, *Error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	return c.doUnbounded(ctx, r)
}

// doUnbounded is like do, but is limited only by ctx and the retry policy, not by Config.Timeout.
// It tries the endpoints in turn, starting with the best.
func (c *Client) doUnbounded(ctx context.Context, r *request) (*reply, *Error) {
	ctx, release := c.lifetime.bind(ctx)
	defer release()
	past := &attempts{request: r, policy: c.config.Retry, start: time.Now()}
	r.repeatUntil = past.start.Add(repeatFor)
	var endpoints []*url.URL
	untried, triedAll := 0, false // endpoints left in this round; whether any round has tried them all
	var learnt *url.URL           // the learnt node that was in use when this round began
	for n := 0; ; n++ {
		// In a new round, the best endpoint may be another endpoint.
		if inUse := c.routes.fallback.node.Load(); untried <= 0 || inUse != learnt {
			learnt = inUse
			endpoints = c.routes.candidates(ctx, r)
			untried = len(endpoints)
		} else {
			endpoints = startingAt(endpoints, 1)
		}
		hadTime := ctx.Err() == nil
		skipped := c.chooseEndpoint(ctx, r, endpoints, n > 0)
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
		took := time.Since(begun)
		if hadTime && ctx.Err() != context.Canceled {
			c.noteFailure(ctx, r, endpoint, failure, took)
		}
		final := past.prepareRetry(ctx, failedAttempt{
			failure:   failure,
			took:      took,
			otherNext: len(endpoints) > 1,
			triedAll:  triedAll,
			endpoints: len(endpoints),
		})
		if final != nil {
			return nil, final
		}
	}
}

// noteFailure lets later attempts and calls avoid the cause of a failed attempt.
func (c *Client) noteFailure(ctx context.Context, r *request, endpoint *url.URL, failure *Error, took time.Duration) {
	if r.failed != nil {
		r.failed(failure)
	}
	c.routes.failed(failure)
	if !mayBeEndpointFailure(failure.Status) {
		c.routes.table.keepCurrent() // the cluster has answered, for example that a key is absent
		return
	}
	c.routes.avoid(endpoint) // otherwise calls with a short deadline would never reach another endpoint
	if failure.Problem != nil || errors.Is(failure.Err, errLeft) {
		took = 0 // an endpoint has answered, so the next attempt need not wait for a better endpoint
	}
	c.routes.fallback.afterFailure(ctx, took)
}

// attempts summarizes the failed attempts of one operation.
type attempts struct {
	request       *request
	policy        RetryPolicy
	start         time.Time
	mayBeApplied  bool   // some attempt may have taken effect
	foundListener bool   // some attempt failed for a reason other than a refused connection or an unknown host name
	wrongClusters int    // the number of consecutive attempts that reached the wrong cluster or an untrusted server
	reason        *Error // the last failure that came with a problem body from a server
}

// failedAttempt is the attempt that has just failed.
type failedAttempt struct {
	failure   *Error
	took      time.Duration
	otherNext bool // the next attempt would go to another endpoint
	endpoints int  // the number of endpoints that are tried in turn
	triedAll  bool // every endpoint has been tried at least once
}

// prepareRetry decides what to do after a failed attempt. If a retry is allowed, it waits for the
// backoff and returns nil. Otherwise it returns the final error of the operation.
func (s *attempts) prepareRetry(ctx context.Context, last failedAttempt) *Error {
	failure := last.failure
	proved := s.provedBy(failure) // must come before record, which adds this attempt to the earlier attempts
	failure.mayBeAppliedEarlier = s.mayBeApplied
	s.record(failure)
	again := s.mayRepeat(failure) && failure.Attempts != s.policy.MaxAttempts
	wait := s.policy.wait(failure.Attempts-1, failure, last.otherNext)
	if failure.Code == wire.CodeOverloaded && wait == failure.retryAfter {
		wait = min(wait, longestOverloadWait(ctx, last))
	}
	// Once an attempt may have been applied, a retry is safe only as long as the servers are
	// certain to remember the write. What counts is the time of the retry, which comes after the
	// wait.
	if s.mayBeApplied && time.Since(s.start)+wait >= repeatFor {
		again = false
	}
	if (last.triedAll && s.unreachable(wait)) || s.wrongClusters > wrongClusterRounds*last.endpoints {
		again = false
	}
	failure = failure.withReason(s.reason)
	var needed time.Duration // the expected duration of the next attempt; see sleep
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

// longestOverloadWait returns an upper limit for the wait after an "overloaded" reply, whose
// Retry-After may be many seconds. The wait is short if an untried endpoint is next, because that
// endpoint may be idle. Otherwise the limit leaves time for one more attempt before the deadline.
func longestOverloadWait(ctx context.Context, last failedAttempt) time.Duration {
	if last.otherNext && !last.triedAll {
		return time.Second
	}
	if deadline, ok := ctx.Deadline(); ok {
		return max(time.Until(deadline)/2, time.Second)
	}
	return math.MaxInt64
}

// provedBy reports whether failure determines the outcome of all attempts so far. That is the case
// if no earlier attempt can have been applied, or if the server's answer also covers the earlier
// attempts.
func (s *attempts) provedBy(failure *Error) bool {
	return !s.mayBeApplied || (s.request.coversEarlierAttempts(failure) && time.Since(s.start) < repeatFor)
}

func (s *attempts) record(failure *Error) {
	// For a long stream, count an untrusted certificate like a wrong cluster, so that the retries
	// stop. A watch has no timeout, so it would otherwise retry forever and never report the
	// certificate error.
	if failure.Code == wire.CodeWrongCluster || (s.request.longReply && isUntrusted(failure)) {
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

// mayRepeat reports whether a retry after failure is safe and may succeed, provided that the
// servers still remember the write.
func (s *attempts) mayRepeat(failure *Error) bool {
	return s.request.repeatableAfter(failure, s.mayBeApplied) && !errors.Is(failure.Err, http.ErrSchemeMismatch)
}

// unreachable reports whether the operation should give up because no attempt has found a listening
// server, and RetryPolicy.UnreachableTimeout would pass during the next wait. It is always false if
// that timeout is 0.
func (s *attempts) unreachable(wait time.Duration) bool {
	timeout := s.policy.UnreachableTimeout
	return timeout > 0 && !s.foundListener && time.Since(s.start)+wait > timeout
}

// finalOutcome converts the error of the last attempt into the error of the whole operation. If
// proved is true, the last error holds for all attempts. Otherwise an earlier attempt may have been
// applied, so the outcome becomes unknown.
func finalOutcome(failure *Error, proved bool) *Error {
	if failure.Outcome == wire.Unknown || proved {
		return failure
	}
	failure.Outcome, failure.Code = wire.Unknown, wire.CodeUnknownOutcome
	failure.Detail = "an earlier attempt was sent and not answered, and may still take effect; the last one: " +
		failure.Detail
	return failure
}

// withReason improves an error that has no reply by using told, the last error that a server sent,
// because "no leader" is more informative than "timeout". It never hides an unknown outcome. told
// may be nil.
func (e *Error) withReason(told *Error) *Error {
	switch {
	case e.Status != 0 || told == nil:
		return e
	case e.Outcome == wire.Unknown:
		e.Detail = fmt.Sprintf("an earlier attempt was answered by %d %s: %s; the last one was %s",
			told.Status, told.Code, told.Detail, e.Detail)
		return e
	case errors.Is(e.Err, context.DeadlineExceeded):
		reason := *told
		reason.Attempts, reason.Err = e.Attempts, e.Err
		return &reason
	}
	return e
}

// coversEarlierAttempts reports whether e also determines the outcome of earlier attempts. For a
// write with a write id or an idempotency key, the servers record the result of the first execution
// and return it to every retry. They do not record refusals that come before the execution, such as
// 429 and 503.
func (r *request) coversEarlierAttempts(e *Error) bool {
	if r.operation == transactionOperation { // a transaction across shards can be refused without a record
		return r.isIdentified() && (e.Code == wire.CodeWriteIDReused || e.Code == wire.CodeIdempotencyMismatch)
	}
	return r.isIdentified() && recorded(e.Code)
}

func recorded(code wire.Code) bool {
	switch code {
	case wire.CodePreconditionFailed, wire.CodeNotFound, wire.CodeNotANumber, wire.CodeNumberRange,
		wire.CodeWriteIDReused, wire.CodeIdempotencyMismatch:
		return true
	}
	return false
}

// repeatableAfter reports whether sending the request again after e is safe and may succeed.
// mayBeApplied is true if any attempt, including the last one, may have been applied.
func (r *request) repeatableAfter(e *Error, mayBeApplied bool) bool {
	if r.write && mayBeApplied && !r.repeatable {
		return false
	}
	if r.mayDropID && !mayBeApplied && e.Code == wire.CodeTooManyWriters {
		return false // doWrite sends the write without its id instead
	}
	if e.Status == 0 || e.Status/100 == 2 { // the reply was missing or truncated
		return !errors.Is(e.Err, errNotKvorum) && !errors.Is(e.Err, ErrClosed)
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

// wait returns the backoff after attempt n, counted from 0. The backoff is at least the server's
// Retry-After, unless the next attempt goes to another node and the error concerns only the node
// that sent it. There is no backoff if a first attempt got no reply, and another node is next.
func (p RetryPolicy) wait(n int, e *Error, otherNode bool) time.Duration {
	d := p.Max
	if n < 30 && p.Base<<n > 0 {
		d = min(p.Max, p.Base<<n)
	}
	d = d/2 + rand.N(d/2+1)
	if otherNode && n == 0 && e.Status == 0 && e.Err != nil {
		return 0 // the node has probably crashed, and the others replace it within milliseconds
	}
	if otherNode && onlyThisNode(e) {
		return d
	}
	return max(d, e.retryAfter)
}

// onlyThisNode reports whether another node may succeed where this one failed.
func onlyThisNode(e *Error) bool {
	switch e.Code {
	case wire.CodeWrongCluster, wire.CodeNotReady, wire.CodeDraining, wire.CodeDiskStalled, wire.CodeReadTimeout,
		wire.CodeUnreachable, wire.CodeMisdirected:
		return true
	}
	return e.notConnected
}

// isUntrusted reports whether the certificate is of an unknown authority, or for another name.
func isUntrusted(e *Error) bool {
	return errors.As(e.Err, new(x509.UnknownAuthorityError)) || errors.As(e.Err, new(x509.HostnameError))
}

// noListener reports whether e proves that no server listens at the address: the connection was
// refused, or the host name does not exist. A timeout proves nothing.
func noListener(e *Error) bool {
	var unknownName *net.DNSError
	return e.notConnected &&
		(errors.Is(e.Err, syscall.ECONNREFUSED) || (errors.As(e.Err, &unknownName) && unknownName.IsNotFound))
}

// sleep waits for d. If ctx ends first, it returns the cause. It fails at once if less than
// d+needed is left until the deadline of ctx.
//
// needed is the expected duration of the next attempt: the time that a server took to refuse the
// last attempt, usually because it was waiting for a leader. If the deadline interrupted the next
// attempt, a write would end as unknown, whereas giving up now can report it as not applied.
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

// noTimeLeft is the error for giving up shortly before the deadline. It matches
// context.DeadlineExceeded.
type noTimeLeft struct{}

func (noTimeLeft) Error() string { return "no time is left for another attempt" }
func (noTimeLeft) Unwrap() error { return context.DeadlineExceeded }
