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

// The rules are under "An endpoint that hangs" in README.md.
const (
	// writeTrust is for how long after a reply an endpoint gets writes without a probe.
	writeTrust = time.Second
	// suspectAfter is how long an attempt waits before its endpoint is probed.
	suspectAfter = 500 * time.Millisecond
	// leaveAfter is how long an endpoint has left to answer after another one has.
	leaveAfter = 750 * time.Millisecond
)

var errLeft = fmt.Errorf("it hangs or is not ready, and another endpoint answers: %w", context.DeadlineExceeded)

// chooseEndpoint returns the index of the endpoint for the next attempt: 0, unless the first one
// fails a probe. It does not send r, so it is safe for every write.
func (c *Client) chooseEndpoint(ctx context.Context, r *request, endpoints []*url.URL) int {
	if len(endpoints) == 1 {
		return 0
	}
	last := c.sender.probes.lastReply(endpoints[0])
	if !last.IsZero() && !r.localView && (!r.write || time.Since(last) < writeTrust) {
		return 0
	}
	best := c.sender.probes.best(ctx, endpoints)
	if best != 0 {
		c.leave(endpoints[0])
	}
	return best
}

// attemptMonitored makes an attempt at the first of the endpoints. If that hangs, later calls begin
// at another one, and with mayEnd this attempt ends as one without a reply.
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

// awaitHang returns true when the first endpoint serves nothing while another one answers, and
// false when ctx ends. A slow reply alone is no reason: the node may be waiting for an election.
func (c *Client) awaitHang(ctx context.Context, endpoints []*url.URL) bool {
	for {
		last := c.sender.probes.lastReply(endpoints[0])
		isSuspect := time.Since(last) >= suspectAfter && c.sender.probes.best(ctx, endpoints) != 0
		select {
		case <-time.After(leaveAfter):
		case <-ctx.Done():
			return false
		}
		if isSuspect && !c.sender.probes.lastReply(endpoints[0]).After(last) {
			return true
		}
	}
}

// mayBeEndpointFailure reports whether a failure with this status may be due to the endpoint. With
// 0 or 2xx the reply was missing or incomplete. A shard is full at every endpoint.
func mayBeEndpointFailure(status int) bool {
	return status == 0 || status/100 == 2 || status/100 == 5 && status != http.StatusInsufficientStorage
}

// leave avoids an endpoint, and has it probed before it is used again.
func (c *Client) leave(endpoint *url.URL) {
	c.sender.probes.forget(endpoint)
	c.routes.avoid(endpoint)
}

// startingAt returns the endpoints in the same cyclic order, from the one at index first.
func startingAt(endpoints []*url.URL, first int) []*url.URL {
	if first %= len(endpoints); first == 0 {
		return endpoints
	}
	return slices.Concat(endpoints[first:], endpoints[:first])
}
