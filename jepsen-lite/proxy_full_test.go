//go:build integration

package jepsenlite

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/wire"
)

// TestFullQueueAnswers503AtOnce checks that HAProxy refuses a request at once if its queue is full,
// with 503, Retry-After and the outcome not-applied.
func TestFullQueueAnswers503AtOnce(t *testing.T) {
	t.Parallel()
	// Each server accepts two requests at a time. Writes go only to the leader, reads to all three
	// replicas.
	for method, sent := range map[string]int{http.MethodPut: 2, http.MethodGet: 6} {
		t.Run(method, func(t *testing.T) { wantQueueFull(within(t, 80*time.Second), t, method, sent) })
	}
}

func wantQueueFull(ctx context.Context, t *testing.T, method string, sent int) {
	const requests, queued = 40, 3
	p := newHAProxyCluster(t)
	h := p.h
	h.SetEnv("KVORUM_LB_SERVER_CONNECTIONS=2")
	for old, replacement := range map[string]string{
		"fall 1 rise 1 observe":   "fall 1000 rise 1 observe", // servers stay up, however silent
		"fall 2 rise 1 on-marked": "fall 1000 rise 1 on-marked",
		"timeout queue 2s":        "timeout queue 30s",
		"timeout server 15s":      "timeout server 30s",
		"queue ge 1024":           fmt.Sprintf("queue ge %d", queued),
	} {
		check(t, h.Replace(old, replacement))
	}
	p.start(ctx, t)
	for _, n := range p.Nodes {
		check(t, n.Pause(ctx))
	}
	type answer struct {
		*cluster.Reply
		err error
	}
	answers := make(chan answer, requests)
	start := time.Now()
	for i := range requests {
		go func() {
			reply, err := h.Front.Do(ctx, method, fmt.Sprintf("/v1/kv/full-%d-0", i), []byte("v"))
			answers <- answer{reply, err}
		}()
	}
	late := time.After(10 * time.Second)
	refused := 0
	for tooLate := false; refused < requests-sent-queued && !tooLate; {
		select {
		case a := <-answers:
			check(t, a.err)
			refused++
			wantProblem(t, a.Reply, http.StatusServiceUnavailable, wire.NotApplied)
			if a.Header.Get("Retry-After") == "" {
				t.Errorf("%s without Retry-After", a)
			}
		case <-late:
			tooLate = true
			t.Errorf("only %d of %d requests were refused within 10s, want %d", refused, requests, requests-sent-queued)
		}
	}
	t.Logf("%d of %d refused within %s", refused, requests, time.Since(start).Round(time.Millisecond))
	for _, n := range p.Nodes {
		check(t, n.Resume())
	}
	for ; refused < requests; refused++ { // those that wait go on
		a := <-answers
		check(t, a.err)
		// Reads go to random replicas, so the queue may be full before each of them has two.
		if method == http.MethodPut && a.Status >= 500 && a.Outcome() == wire.NotApplied {
			t.Errorf("%s, of a request that was in the queue or at a node", a)
		}
	}
}
