package shardrouter_test

import (
	"bufio"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/wire"
)

// TestWatchesLeaveConnectionsForOtherRequests: a router has no replica, so each watch holds one of
// its connections to the node.
func TestWatchesLeaveConnectionsForOtherRequests(t *testing.T) {
	memnet.Test(t, testWatchesLeaveConnectionsForOtherRequests)
}

func testWatchesLeaveConnectionsForOtherRequests(t *testing.T) {
	const connections = 1024
	c := memoryCluster(t, 1, 1)
	c.put(t, c.front(), "k", "old")
	c.leader(t, 0).Replicas().All()[0].SetMaxRequests(10) // a watch that has begun does not count
	front, _ := url.Parse(c.front())
	transport, release := transportTo(front.Hostname())
	defer release()
	open := func() *http.Response {
		response, err := (&http.Client{Transport: transport}).Get(c.front() + wire.PathWatch + "?key=k&from=now")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { response.Body.Close() })
		return response
	}
	var last *http.Response
	for i := range connections {
		if last = open(); last.StatusCode != http.StatusOK {
			t.Fatalf("watch %d: status %d", i+1, last.StatusCode)
		}
	}
	for _, path := range []string{keyPath("k"), "/v1/kv?prefix=k"} {
		if r := c.do(t, request{method: http.MethodGet, base: c.front(), path: path}); r.status != http.StatusOK {
			t.Errorf("%s: %d %s", path, r.status, r.body)
		}
	}
	if status := open().StatusCode; status != http.StatusTooManyRequests {
		t.Errorf("one more watch: status %d, want 429", status)
	}
	c.put(t, c.front(), "k", "new")
	for lines := bufio.NewScanner(last.Body); !strings.Contains(lines.Text(), `"new"`); {
		if !lines.Scan() {
			t.Fatal("the last watch ended without the change:", lines.Err())
		}
	}
	last.Body.Close()
	eventually(t, "a new watch gets the connection", func() error {
		if status := open().StatusCode; status != http.StatusOK {
			return fmt.Errorf("status %d", status)
		}
		return nil
	})
}
