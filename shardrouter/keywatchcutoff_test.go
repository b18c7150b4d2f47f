package shardrouter_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/shardrouter"
	"github.com/kvorum/kvorum/wire"
)

// TestWatchEndsAtAReplicaThatIsCutOff: the replica cannot tell whether the others have stopped or
// go on without it. So its heartbeats must not say that nothing changes.
func TestWatchEndsAtAReplicaThatIsCutOff(t *testing.T) {
	memnet.Test(t, testWatchEndsAtAReplicaThatIsCutOff)
}

func testWatchEndsAtAReplicaThatIsCutOff(t *testing.T) {
	c := memoryCluster(t, 1, 3)
	alone := c.follower(t, 0)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base(alone)+"/v1/watch?key=k&from=now", nil)
	if err != nil {
		t.Fatal(err)
	}
	transport, release := transportTo(fakeHost)
	defer release()
	response, err := transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	noTime, end := context.WithCancel(t.Context())
	end()
	for _, n := range c.nodes() {
		if c.base(n) != c.base(alone) {
			_ = n.Close(noTime)
		}
	}
	if text, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(text), "event: end") {
		t.Errorf("the watch did not end: %v, after %s", err, text)
	}
}

// TestGapIsReportedAlthoughReplicasHang: a client that gives up before it gets this reply asks for
// the same position for ever.
func TestGapIsReportedAlthoughReplicasHang(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		answer := func(w http.ResponseWriter, r *http.Request) {
			if _, _ = io.Copy(io.Discard, r.Body); asked.Add(1) == 1 {
				refuse(wire.CodeWatchGap, "")(w, r)
				return
			}
			<-r.Context().Done()
		}
		nodes := []*fakeNode{newFakeNode(t, "a", 0), newFakeNode(t, "b", 0), newFakeNode(t, "c", 0)}
		members := map[uint32][]wire.Member{0: {member(nodes[0]), member(nodes[1]), member(nodes[2])}}
		for _, n := range nodes {
			n.set(func() {
				n.key, n.table = n.accept, fakeTable(4, func(int) uint32 { return 0 }, members)
				n.other = map[string]http.HandlerFunc{"/v1/shard/watch": answer}
			})
		}
		base := runRouter(t, shardrouter.Config{Seeds: []string{nodes[0].address}})
		get := func(path string) (reply, error) {
			return (&cluster{}).try(request{method: http.MethodGet, base: base, path: path})
		}
		eventually(t, "the table is known", func() error {
			if r, err := get("/v1/kv/k"); err != nil || r.status != http.StatusOK {
				return fmt.Errorf("%d %v", r.status, err)
			}
			return nil
		})
		start := time.Now()
		r, err := get("/v1/watch?key=k&from=now")
		if took := time.Since(start); err != nil || !strings.Contains(string(r.body), string(wire.CodeWatchGap)) || took > time.Second || asked.Load() != 3 {
			t.Errorf("after %v of virtual time and %d replicas: %d %s %v", took, asked.Load(), r.status, r.body, err)
		}
	})
}

// TestBusyWatchGoesOnAfterManyOtherChanges: its ids must also count the changes of other keys.
func TestBusyWatchGoesOnAfterManyOtherChanges(t *testing.T) {
	for _, at := range []string{"a node", "a router"} {
		memnet.Run(t, at, func(t *testing.T) {
			c := clusterWithShortHistory(t, 1)
			base := map[string]string{"a node": c.base(c.leader(t, 0)), "a router": c.front()}[at]
			kv := connectInMemory(t, base)
			w := watch(t, kv, client.WatchOptions{Prefix: "watched"})
			last := w.want("ready")
			for range 20 {
				c.put(t, c.front(), "other-b", strings.Repeat("v", 100<<10))
				time.Sleep(2 * time.Second) // virtual time
				c.put(t, c.front(), "watched-a", "v")
				last = w.event()
			}
			watch(t, kv, client.WatchOptions{Prefix: "watched", After: last.ID}).want("ready")
		})
	}
}
