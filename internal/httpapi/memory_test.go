package httpapi_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/shardrouter"
	"github.com/kvorum/kvorum/store"
)

// TestAnnouncedBodiesCostNothing: clients that announce large bodies and do not send them use no
// memory.
func TestAnnouncedBodiesCostNothing(t *testing.T) { memnet.Test(t, testAnnouncedBodiesCostNothing) }

func testAnnouncedBodiesCostNothing(t *testing.T) {
	memory := budget.New(4 << 20)
	f := newFakeCluster(t, 1, func(c *shardrouter.Config) { c.Budget = memory })
	f.lead(0)
	f.nodes[0].set(func() { f.nodes[0].key = f.nodes[0].accept })
	for range 100 {
		conn, err := fakeNetwork.Dial(t.Context(), strings.TrimPrefix(f.server.URL, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "POST /v1/batch HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n{", wire.MaxBatchBytes)
	}
	eventually(t, "all of them are being read", func() error {
		if used := memory.Used(); used < 100*4<<10 {
			return fmt.Errorf("%d bytes are counted", used)
		}
		return nil
	})
	wantStatus(t, f.do(t, "PUT", "/v1/kv/x", nil), 200, wire.Applied)
	large, err := (&cluster{}).try(request{
		method: "PUT",
		base:   f.server.URL,
		path:   "/v1/kv/x",
		body:   make([]byte, 1<<20),
	})
	if err != nil {
		t.Fatal(err)
	}
	wantStatus(t, large, 200, wire.Applied)
}

// TestBudgetIsFreeAfterRequests: requests of all kinds give back their memory.
func TestBudgetIsFreeAfterRequests(t *testing.T) { memnet.Test(t, testBudgetIsFreeAfterRequests) }

func testBudgetIsFreeAfterRequests(t *testing.T) {
	memory := budget.New(8 << 20)
	f := newFakeCluster(t, 1, func(c *shardrouter.Config) { c.Budget = memory })
	f.lead(0)
	f.nodes[0].set(func() {
		f.nodes[0].key = f.nodes[0].accept
		f.nodes[0].other = map[string]http.HandlerFunc{"/v1/shard/scan": func(w http.ResponseWriter, _ *http.Request) {
			stream := httpio.NewStream(w)
			_ = stream.Line(kv.ScanHeader{Buckets: store.AllBuckets()})
			for i, size := range []int{10, 1 << 20, 10, 4 << 20, 10} {
				// one fits into the buffer only with the budget's help, one not at all
				_ = stream.Line(wire.Entry{
					Key:      []byte{byte('a' + i)},
					Value:    bytes.Repeat([]byte("v"), size),
					Revision: 1,
				})
			}
			_ = stream.End(wire.End{Complete: true, Count: 5})
		}}
	})
	f.do(t, "PUT", "/v1/kv/x", nil)
	wantStatus(t, f.do(t, "GET", "/metrics", nil), 200, wire.Applied)
	wantStatus(t, f.do(t, "GET", "/v1/openapi.yaml", nil), 200, wire.Applied)
	response, err := (&cluster{}).try(request{method: "GET", base: f.server.URL, path: "/v1/kv"})
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(bytes.NewReader(response.body))
	count := 0
	var last []byte
	for {
		line, err := lines.ReadBytes('\n')
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		last, count = line, count+1
	}
	var end wire.End
	if err := json.Unmarshal(last, &end); err != nil || end.Complete || end.Cursor == "" ||
		end.Problem == nil || count != 4 {
		t.Errorf("%d lines, the last one %.300s: want three rows, and an end that says why and how to go on",
			count, last)
	}
	eventually(t, "all memory is given back", func() error {
		if used := memory.Used(); used != 0 {
			return fmt.Errorf("%d bytes are still counted", used)
		}
		return nil
	})
}

// TestMetricsCountInBudget: replies with metrics that nobody reads cannot use more memory than the
// budget has.
func TestMetricsCountInBudget(t *testing.T) { memnet.Test(t, testMetricsCountInBudget) }

func testMetricsCountInBudget(t *testing.T) {
	memory := budget.New(4 << 20)
	f := newFakeCluster(t, 1, func(c *shardrouter.Config) { c.Budget = memory })
	for held := memory.Holder(); held.Take(64 << 10); held = memory.Holder() {
		defer held.Close()
	}
	wantStatus(t, f.do(t, "GET", "/metrics", nil), 429, wire.NotApplied)
}
