package client

import (
	"context"
	"net/url"
	"sync/atomic"
	"time"
)

// The rules are under "Learnt nodes" in DESIGN.md.

// configuredPatience is how long the last configured endpoint may take to answer a probe before
// the learnt nodes are probed.
const configuredPatience = time.Second

// fallback chooses a node that the client has learnt from the slot table, for the time in which no
// configured endpoint works. It chooses by probes in the background, so a learnt node that cannot
// be reached never gets a call.
type fallback struct {
	configured []*url.URL
	learnt     func() []*url.URL
	// The two probers differ, because a learnt node must also prove that it belongs to the cluster.
	configuredProbes, learntProbes *prober

	review backgroundTask          // runs choose
	node   atomic.Pointer[url.URL] // nil while the configured endpoints are used
}

// choose prefers an endpoint that is ready to an endpoint that only replies, and otherwise a
// configured endpoint to a learnt node.
func (f *fallback) choose(ctx context.Context) {
	learnt := f.learnt()
	if len(learnt) == 0 {
		f.node.Store(nil)
		return
	}
	limited, cancel := context.WithTimeout(ctx, configuredPatience+time.Duration(len(f.configured)-1)*probeStagger)
	_, configuredStatus := f.configuredProbes.best(limited, f.configured)
	cancel()
	if serves(configuredStatus) {
		f.node.Store(nil)
		return
	}
	current := f.node.Load()
	for i, node := range learnt {
		if current != nil && node.Host == current.Host {
			learnt[i] = current // calls notice a change of the node by the pointer
			learnt = startingAt(learnt, i)
			break
		}
	}
	best, status := f.learntProbes.best(ctx, learnt)
	if serves(status) || (status != 0 && configuredStatus == 0) {
		f.node.Store(learnt[best])
	} else {
		f.node.Store(nil)
	}
}

// inUse returns the learnt node at which calls start, or nil. While there is such a node, calls
// keep the probes running, so that the client returns to a configured endpoint that works again.
func (f *fallback) inUse() *url.URL {
	node := f.node.Load()
	if node != nil {
		f.review.start()
	}
	return node
}

// afterFailure has the choice reviewed after an attempt that took the given time has failed. It
// waits for the result for at most a quarter of that time. So a call does not run into the same
// long timeout again, and learnt nodes that do not answer delay it only a little.
func (f *fallback) afterFailure(ctx context.Context, took time.Duration) {
	if len(f.learnt()) == 0 && f.node.Load() == nil {
		return
	}
	timer := time.NewTimer(min(took/4, 2*configuredPatience))
	defer timer.Stop()
	select {
	case <-f.review.start():
	case <-timer.C:
	case <-ctx.Done():
	}
}
