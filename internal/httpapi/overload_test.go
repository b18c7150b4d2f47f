package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/shardrouter"
)

// TestClientsThatDoNotReadLoseTheirSlots: other requests are served although clients do not read
// their replies, from this process or from another node.
func TestClientsThatDoNotReadLoseTheirSlots(t *testing.T) {
	const places, size = 2, 4 << 20 // more than the connections' buffers take
	value := make([]byte, size)
	memnet.Run(t, "forwarded", func(t *testing.T) {
		f := newFakeCluster(t, 1, nil)
		f.api.SetMaxRequests(places)
		f.nodes[0].set(func() {
			f.nodes[0].key = func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Length", fmt.Sprint(size))
				_, _ = w.Write(value)
			}
		})
		wantSlotsFreed(t, f.server, places, size)
	})
	memnet.Run(t, "local", func(t *testing.T) {
		limiter := httpio.NewLimiter(places)
		server := fakeNetwork.Serve(t, fakeHost, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if err := limiter.Enter(); err != nil {
				httpio.Fail(w, err)
				return
			}
			defer limiter.Leave()
			_ = httpio.WriteValue(w, &kv.Reply{Value: value}, size)
		}))
		wantSlotsFreed(t, server, places, size)
	})
}

// wantSlotsFreed takes all places with clients that do not read. Another client must be refused
// at first, and get its value of size bytes later.
func wantSlotsFreed(t *testing.T, server *httptest.Server, places, size int) {
	for range places {
		conn, err := fakeNetwork.Dial(t.Context(), server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, "GET /v1/kv/x HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil { // it has its place
			t.Fatal(err)
		}
	}
	get := request{method: "GET", base: server.URL, path: "/v1/kv/x"}
	if r, err := (&cluster{}).try(get); err != nil || r.status != http.StatusTooManyRequests {
		t.Fatalf("the places were not taken: status %d, %v", r.status, err)
	}
	time.Sleep(time.Minute)
	if r, err := (&cluster{}).try(get); err != nil || r.status != http.StatusOK || len(r.body) != size {
		t.Errorf("status %d, %d bytes, %v", r.status, len(r.body), err)
	}
}

func TestRequestsBeyondTheLimitsAreRefused(t *testing.T) {
	memnet.Test(t, testRequestsBeyondTheLimitsAreRefused)
}

func testRequestsBeyondTheLimitsAreRefused(t *testing.T) {
	f := newFakeCluster(t, 1, func(c *shardrouter.Config) { c.Budget = budget.New(64 << 10) })
	f.api.SetMaxRequests(2)
	f.lead(0)
	arrived, release := make(chan struct{}, 2), make(chan struct{})
	f.nodes[0].set(func() {
		f.nodes[0].key = func(w http.ResponseWriter, r *http.Request) {
			arrived <- struct{}{}
			<-release
			f.nodes[0].accept(w, r)
		}
	})
	done := make(chan reply, 2)
	for range 2 { // with a ttl each has its own request: the fake takes the writes of a stream in turn
		go func() {
			r, _ := (&cluster{}).try(request{
				method: "PUT",
				base:   f.server.URL,
				path:   "/v1/kv/x?ttl=1h",
				body:   []byte("v"),
			})
			done <- r
		}()
		<-arrived
	}
	r := f.do(t, "GET", "/v1/kv/x", nil)
	wantStatus(t, r, 429, wire.NotApplied)
	wantStatus(t, f.do(t, "GET", "/v1/health/live", nil), 200, wire.Applied)
	close(release)
	for range 2 {
		wantStatus(t, <-done, 200, wire.Applied)
	}
	big, err := (&cluster{}).try(request{
		method: "PUT",
		base:   f.server.URL,
		path:   "/v1/kv/x",
		body:   make([]byte, 65<<10),
	})
	if err != nil {
		t.Fatal(err)
	}
	wantStatus(t, big, 413, wire.NotApplied) // it would not fit either if there were nobody else
	wantStatus(t, f.do(t, "PUT", "/v1/kv/x", nil), 200, wire.Applied)
}
