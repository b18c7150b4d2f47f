//go:build integration

package jepsenlite

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// TestQueuesAreBounded pauses a leader, so that writes wait in HAProxy's queue. They must not wait
// forever: they get 503, Retry-After and the outcome not-applied, and must never appear later.
// Writes that were already forwarded get an unknown outcome.
func TestQueuesAreBounded(t *testing.T) {
	t.Parallel()
	ctx := within(t, 90*time.Second)
	p := newHAProxyCluster(t)
	h := p.h
	h.SetEnv("KVORUM_LB_SERVER_CONNECTIONS=2")
	// The servers must stay up although they do not answer, because this test is about the queue.
	check(t, h.Replace("fall 3 rise 1 observe layer4", "fall 1000 rise 1 observe layer4"))
	check(t, h.Replace("timeout server 15s", "timeout server 5s"))
	p.start(ctx, t)
	check(t, cluster.WaitFor(ctx, "a write", func(ctx context.Context) error {
		reply, err := h.Front.Put(ctx, keyOf(0, "queue"), "v")
		if err == nil && reply.Outcome() != wire.Applied {
			err = errors.New(reply.String())
		}
		return err
	}))
	for _, n := range p.Nodes { // otherwise they would elect a new leader, and HAProxy would use it
		check(t, n.Pause(ctx))
	}
	const writes = 40
	replies := make([]*cluster.Reply, writes)
	errs := make([]error, writes)
	start := time.Now()
	var sending sync.WaitGroup
	for i := range writes {
		sending.Go(func() {
			replies[i], errs[i] = h.Front.Do(ctx, http.MethodPut, fmt.Sprintf("/v1/kv/queue-%d-0", i), []byte("v"))
		})
	}
	sending.Wait()
	took := time.Since(start)
	for _, n := range p.Nodes {
		check(t, n.Resume())
	}
	check(t, errors.Join(errs...))
	check(t, p.WaitReady(ctx))
	outcomes := map[string]int{}
	for i, reply := range replies {
		outcomes[fmt.Sprintf("%d %s", reply.Status, reply.Outcome())]++
		switch reply.Status {
		case http.StatusServiceUnavailable:
			wantProblem(t, reply, reply.Status, wire.NotApplied)
			if reply.Header.Get("Retry-After") == "" {
				t.Errorf("%s without Retry-After", reply)
			}
			now, err := p.Nodes[0].Get(ctx, fmt.Sprintf("queue-%d-0", i))
			check(t, err)
			if now.Status != http.StatusNotFound {
				t.Errorf("write %d was said to be not applied, and is there: %s", i, now)
			}
		case http.StatusGatewayTimeout:
			wantProblem(t, reply, reply.Status, wire.Unknown)
		default:
			t.Errorf("%s", reply)
		}
	}
	t.Logf("%d writes to a shard that hangs: %v within %s", writes, outcomes, took.Round(time.Millisecond))
	if outcomes["503 not-applied"] < writes/2 || outcomes["504 unknown"] == 0 || took > 20*time.Second {
		t.Errorf("got %v in %s", outcomes, took)
	}
}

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
		"fall 3 rise 1 observe":   "fall 1000 rise 1 observe", // servers stay up, however silent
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

// TestHAProxyLimitsTheConnectionsOfOneClient needs no running node: HAProxy itself answers
// /metrics.
func TestHAProxyLimitsTheConnectionsOfOneClient(t *testing.T) {
	t.Parallel()
	ctx := within(t, time.Minute)
	h := newHAProxy(t, newCluster(t, 1, 1))
	h.SetEnv("KVORUM_LB_CLIENT_CONNECTIONS=3")
	check(t, h.Start())
	var held []net.Conn
	t.Cleanup(func() {
		for _, conn := range held {
			conn.Close()
		}
	})
	// hold opens a connection from 127.0.0.host, and leaves it open after one reply.
	hold := func(ctx context.Context, host byte) error {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}
		conn, err := dialer.DialContext(ctx, "tcp", h.Front.API)
		if err != nil {
			return err
		}
		held = append(held, conn)
		_, _ = io.WriteString(conn, "GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n") // the read fails, too
		_, err = http.ReadResponse(bufio.NewReader(conn), nil)
		return err
	}
	holdSoon := func(ctx context.Context) error { return hold(ctx, 2) }
	check(t, cluster.WaitFor(ctx, "HAProxy", holdSoon))
	check(t, hold(ctx, 2))
	check(t, hold(ctx, 2))
	if hold(ctx, 2) == nil {
		t.Error("the fourth connection of one client is served")
	}
	check(t, hold(ctx, 3))
	held[0].Close()
	check(t, cluster.WaitFor(ctx, "the place of a closed connection", holdSoon))
}
