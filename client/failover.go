package client

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"time"
)

// The rules are under "An endpoint that hangs" in DESIGN.md.
const (
	// writeTrust is how long after an endpoint's last reply the client sends it writes without
	// probing it first.
	writeTrust = time.Second
	// suspectAfter is how long an attempt waits before its endpoint is probed.
	suspectAfter = 500 * time.Millisecond
	// leaveAfter is how much more time a suspect endpoint gets to answer after another endpoint has
	// answered a probe.
	leaveAfter = 250 * time.Millisecond
	// retryStagger replaces probeStagger before a retry, because the next endpoint may be the node
	// whose failure has caused the retry.
	retryStagger = 20 * time.Millisecond
)

var errLeft = fmt.Errorf("the endpoint hangs or is not ready, and another endpoint answers: %w",
	context.DeadlineExceeded)

// chooseEndpoint returns the index of the endpoint for the next attempt. The index is 0 unless the
// first endpoint fails a probe. chooseEndpoint sends only probes and never r itself, so it is safe
// for any write.
func (c *Client) chooseEndpoint(ctx context.Context, r *request, endpoints []*url.URL, isRetry bool) int {
	if len(endpoints) == 1 {
		return 0
	}
	last := c.sender.probes.lastReply(endpoints[0])
	if !last.IsZero() && !r.localView && (!r.write || time.Since(last) < writeTrust) {
		return 0
	}
	stagger := probeStagger
	if isRetry {
		stagger = retryStagger
	}
	best, _ := c.sender.probes.bestWithStagger(ctx, endpoints, stagger)
	if best != 0 {
		c.leave(endpoints[0])
	}
	return best
}

// attemptMonitored makes an attempt at endpoints[0] and watches whether that endpoint hangs. If it
// does, later calls start at another endpoint. If mayEnd is true, this attempt is then also
// cancelled, and fails like an attempt that got no reply.
func (c *Client) attemptMonitored(ctx context.Context, r *request, endpoints []*url.URL, mayEnd bool) (*reply, *Error) {
	if len(endpoints) == 1 {
		return c.batcher.attemptShared(ctx, r, endpoints[0])
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	monitoring := ctx
	if r.longReply {
		var stop context.CancelFunc
		monitoring, stop = context.WithCancel(ctx)
		defer stop()
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: stop})
	}
	monitor := time.AfterFunc(suspectAfter, func() {
		if c.awaitHang(monitoring, endpoints) {
			c.leave(endpoints[0])
			if mayEnd {
				end(errLeft)
			}
		}
	})
	defer monitor.Stop()
	return c.batcher.attemptShared(ctx, r, endpoints[0])
}

// awaitHang returns true once endpoints[0] has stopped serving requests while another endpoint
// answers. It returns false when ctx ends. One slow reply does not count as a hang, because the
// node may be waiting for an election.
func (c *Client) awaitHang(ctx context.Context, endpoints []*url.URL) bool {
	for {
		last := c.sender.probes.lastReply(endpoints[0])
		wait, isSuspect := suspectAfter-time.Since(last), false
		if wait <= 0 {
			best, _ := c.sender.probes.best(ctx, endpoints)
			wait, isSuspect = leaveAfter, best != 0
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return false
		}
		if isSuspect && !c.sender.probes.lastReply(endpoints[0]).After(last) {
			return true
		}
	}
}

// mayBeEndpointFailure reports whether a failure with this HTTP status may be the fault of the
// endpoint, so that another endpoint could succeed. Status 0 or 2xx means that the reply was
// missing or incomplete. Status 507 is excluded, because a full shard is full at every endpoint.
func mayBeEndpointFailure(status int) bool {
	return status == 0 || status/100 == 2 || (status/100 == 5 && status != http.StatusInsufficientStorage)
}

// leave makes later calls start at another endpoint, and ensures that this endpoint is probed
// before it is used again.
func (c *Client) leave(endpoint *url.URL) {
	c.sender.probes.forget(endpoint)
	c.routes.avoid(endpoint)
	c.routes.fallback.review.start()
}

// startingAt returns the endpoints rotated so that the endpoint at index first comes first.
func startingAt(endpoints []*url.URL, first int) []*url.URL {
	if first %= len(endpoints); first == 0 {
		return endpoints
	}
	return slices.Concat(endpoints[first:], endpoints[:first])
}
