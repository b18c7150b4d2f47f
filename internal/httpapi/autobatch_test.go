package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/store"
)

// autoBatchCodes sends an auto-batch and returns the code of each result, "" for success.
func (c *cluster) autoBatchCodes(t *testing.T, base, lines string) (codes []wire.Code) {
	t.Helper()
	r := c.do(t, request{method: "POST", base: base, path: "/v1/batch?" + wire.AutoBatchQuery, body: []byte(lines)})
	for line := range bytes.Lines(r.body) {
		var result struct{ Problem wire.Problem }
		if err := json.Unmarshal(line, &result); err != nil {
			t.Fatal(err)
		}
		codes = append(codes, result.Problem.Code)
	}
	return codes[:len(codes)-1]
}

func TestAutoBatchWaitsForNoLockAndNoOtherShard(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 2, 3)
		c.put(t, c.front(), "large:b", string(make([]byte, wire.MaxAutoBatchValueBytes+1)))
		c.put(t, c.front(), "free:b", "")
		leader := c.leader(t, 0)
		over, cancel := context.WithCancel(t.Context())
		cancel()
		for _, n := range c.shard(1) {
			_ = n.Close(over) // without time to hand over
		}
		// The shard that decides this transaction is down, so the lock stays.
		lock := store.Command{Kind: store.CommandPrepare, Key: []byte("a"), Transaction: &store.Transaction{
			ID: store.TransactionID{0, 1}, Then: []store.Command{{Kind: store.CommandPut, Key: []byte("locked:b")}},
		}}
		if _, err := leader.Controller().Propose(t.Context(), lock); err != nil {
			t.Fatal(err)
		}
		const alone = wire.CodeSendAlone
		for _, base := range []string{c.front(), c.base(leader)} {
			lines := `{"op":"get","key":""}
			{"op":"get","key":"locked:b"}
			{"op":"put","key":"locked:b","value":""}
			{"op":"delete","key":"locked:b"}
			{"op":"put","key":"down:a","value":""}
			{"op":"get","key":"large:b"}
			{"op":"put","key":"free:b","value":""}
			{"op":"get","key":"free:b"}`
			want := []wire.Code{wire.CodeInvalidRequest, alone, alone, alone, alone, alone, "", ""}
			eventually(t, "the auto-batch is answered", func() error { // after a slow read all gets go alone
				if got := c.autoBatchCodes(t, base, lines); !slices.Equal(got, want) {
					return fmt.Errorf("got %q, want %q", got, want)
				}
				return nil
			})
		}
	})
}

func TestAutoBatchCannotFillTheQueueOfWrites(t *testing.T) {
	c := sharedCluster(t)
	got := map[wire.Code]int{}
	for _, code := range c.autoBatchCodes(t, c.front(),
		strings.Repeat(`{"op":"put","key":"long-pack","value":""}`+"\n", wire.MaxBatchOperations)) {
		got[code]++
	}
	if got[""] != kv.MaxAutoBatch || got[wire.CodeSendAlone] != wire.MaxBatchOperations-got[""] {
		t.Errorf("results by code: %v", got)
	}
}

// countedHistory is a workload.Recorder whose clock counts calls and returns.
type countedHistory struct {
	clock      atomic.Int64
	mu         sync.Mutex
	operations []lin.Operation
}

func (h *countedHistory) Called(o *lin.Operation) uint64 {
	o.Call = h.clock.Add(1)
	return 0
}

func (h *countedHistory) Returned(_ uint64, o *lin.Operation) {
	o.Return = h.clock.Add(1)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.operations = append(h.operations, *o)
}

// lossyProxy passes requests to the nodes in turn, and loses the reply to one auto-batch in 20.
func lossyProxy(t *testing.T, c *cluster, batches *atomic.Int64) (url string) {
	var requests atomic.Int64
	transport, nodes := &http.Transport{MaxIdleConnsPerHost: 32}, c.nodes()
	proxy := &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", nodes[int(requests.Add(1))%len(nodes)].APIAddress()
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery == wire.AutoBatchQuery && batches.Add(1)%20 == 0 {
			proxy.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		body, _ := io.ReadAll(r.Body) // net/http closes it when the reply begins
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		server.Close()
		transport.CloseIdleConnections()
	})
	return server.URL
}

func TestSharedClientIsLinearizable(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 1, 3)
	var batches atomic.Int64
	var history countedHistory
	config := workload.Config{
		Shared: true, Clients: 32, Pause: 1, Keys: workload.DefaultKeys(32), PrefixBytes: 3,
		Endpoints: []string{lossyProxy(t, c, &batches)}, Unexpected: func(err error) { t.Error(err) },
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- workload.Run(ctx, config, &history) }()
	for range 4 {
		eventually(t, "the leader changes", func() error {
			r, err := c.try(request{method: "POST", base: c.front(), path: "/v1/cluster/shards/0/transfer-leader"})
			if err == nil && r.status != http.StatusOK {
				err = fmt.Errorf("%s", r.body)
			}
			return err
		})
		enough := batches.Load() + 150
		eventually(t, "calls share an auto-batch", func() error {
			if n := batches.Load(); n < enough {
				return fmt.Errorf("%d of %d auto-batches", n, enough)
			}
			return nil
		})
	}
	stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	report := lin.Check(t.Context(), history.operations, lin.Options{})
	t.Logf("%d operations, %d judged, %d auto-batches", report.Operations, report.Judged, batches.Load())
	if report.Verdict != lin.Linearizable || report.Judged < report.Operations/4 {
		_ = report.WriteSummary(t.Output())
		t.Fail()
	}
}
