//go:build integration

package jepsenlite

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/browsertest"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// TestWatchesThroughHAProxy: a quiet watch stays open, and many watches leave space for reads.
func TestWatchesThroughHAProxy(t *testing.T) {
	t.Parallel()
	ctx := within(t, time.Minute)
	p := newHAProxyCluster(t, slowElections()...)
	p.h.SetEnv("KVORUM_LB_SERVER_CONNECTIONS=2")
	check(t, p.h.Replace("timeout server 15s", "timeout server 7s"))
	p.start(ctx, t)
	var last *bufio.Scanner
	for range 10 {
		last = watchThrough(ctx, t, "http://"+p.h.Front.API+"/v1/watch?prefix=watched")
	}
	for beats := 0; beats < 2; { // more than 7 s together
		if !last.Scan() {
			t.Fatalf("the watch ended after %d heartbeats: %v", beats, last.Err())
		}
		if strings.HasPrefix(last.Text(), "id:") {
			beats++
		}
	}
	reply, err := p.h.Front.Put(ctx, "watched-1", "x")
	check(t, err)
	if reply.Status != http.StatusCreated {
		t.Fatal(reply)
	}
	if reply, err = p.h.Front.Get(ctx, "watched-1"); err != nil || reply.Status != http.StatusOK {
		t.Fatalf("%v, %v", reply, err)
	}
	for last.Scan() {
		if strings.Contains(last.Text(), `"key":"watched-1"`) {
			return
		}
	}
	t.Errorf("the watch ended without the change: %v", last.Err())
}

// watchThrough begins a watch, and returns what comes after the event ready.
func watchThrough(ctx context.Context, t *testing.T, url string) *bufio.Scanner {
	t.Helper()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	check(t, err)
	response, err := http.DefaultClient.Do(request)
	check(t, err)
	t.Cleanup(func() { response.Body.Close() })
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		if lines.Text() == "data: {}" {
			return lines
		}
	}
	t.Fatalf("status %d: the watch ended: %v", response.StatusCode, lines.Err())
	return nil
}

// TestEventSourceSurvivesErrorsOfHAProxy: a page of another origin watches before any node runs.
func TestEventSourceSurvivesErrorsOfHAProxy(t *testing.T) {
	b := browsertest.Start(t)
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<!doctype html>")
	}))
	defer page.Close()
	c := newCluster(t, 1, 1, "--allowed-hosts="+page.Listener.Addr().String())
	h, ctx := newHAProxy(t, c), within(t, 3*time.Minute)
	check(t, h.Start())
	check(t, cluster.WaitFor(ctx, "HAProxy", func(ctx context.Context) error {
		_, err := h.Pid(ctx)
		return err
	}))
	watch := "http://" + h.Front.API + "/v1/watch?prefix="
	b.Allow(watch)
	b.Open(page.URL)
	if browsertest.Eval[bool](b, `new Promise(resolve => {
		const source = new EventSource('`+watch+`')
		source.addEventListener('ready', () => { window.isReady = true })
		source.onerror = () => resolve(source.readyState === EventSource.CLOSED)
	})`) {
		t.Fatal("the browser has given up")
	}
	check(t, c.Start(ctx))
	b.Wait("window.isReady")
}
