package shardrouter_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/shardrouter"
	"github.com/kvorum/kvorum/wire"
)

// routerWithChanges starts a router with a node that sends each watcher 1.2 MB of changes in a
// second. That is less than one queue may hold.
func routerWithChanges(t *testing.T, memory *budget.Budget) (base string) {
	answer := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		for i := range uint64(changesOfNode) {
			change := &kv.KeyChange{Kind: wire.EventPut, Revision: i + 1, Key: []byte("k"), Value: []byte(strings.Repeat("x", 20_000))}
			_ = json.NewEncoder(w).Encode(kv.WatchUpdate{Change: change})
			_ = http.NewResponseController(w).Flush()
			time.Sleep(time.Second / changesOfNode) // virtual time
		}
		<-r.Context().Done()
	}
	n := newFakeNode(t, "a", 0)
	n.set(func() {
		n.key, n.table = n.accept, fakeTable(4, func(int) uint32 { return 0 }, map[uint32][]wire.Member{0: {member(n)}})
		n.other = map[string]http.HandlerFunc{"/v1/shard/watch": answer}
	})
	base = runRouter(t, shardrouter.Config{Seeds: []string{n.address}, Budget: memory})
	eventually(t, "the table is known", func() error {
		if r, err := (&cluster{}).try(request{method: http.MethodGet, base: base, path: "/v1/kv/k"}); err != nil || r.status != http.StatusOK {
			return fmt.Errorf("%d %v", r.status, err)
		}
		return nil
	})
	return base
}

const changesOfNode = 60

// TestCopiesForWatchersCountInTheBudget: a watcher that stalls is cut off when its copies do not
// fit. One that reads may get more than the whole budget.
func TestCopiesForWatchersCountInTheBudget(t *testing.T) {
	for name, stall := range map[string]time.Duration{"stalls": 2 * time.Second, "reads": 0} {
		memnet.Run(t, name, func(t *testing.T) {
			memory := budget.New(1 << 20)
			transport, release := transportTo(fakeHost)
			defer release()
			watcher := http.Client{Transport: transport, Timeout: 4 * time.Second}
			response, err := watcher.Get(routerWithChanges(t, memory) + "/v1/watch?key=k&from=now")
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(stall)                    // virtual time
			text, _ := io.ReadAll(response.Body) // until the end of the watch, or the timeout
			response.Body.Close()
			puts, cutOff := strings.Count(string(text), "event: put"), strings.Contains(string(text), string(wire.CodeWatchSlow))
			if cutOff != (stall > 0) || cutOff == (puts == changesOfNode) {
				t.Errorf("%d changes, cut off: %t", puts, cutOff)
			}
			eventually(t, "the budget is free", func() error {
				if used := memory.Used(); used > 0 {
					return fmt.Errorf("%d bytes are used", used)
				}
				return nil
			})
		})
	}
}

// TestUnwantedPreviousValuesDoNotCutOffAWatcher: one transaction deletes more than a queue holds.
func TestUnwantedPreviousValuesDoNotCutOffAWatcher(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 1, 1)
		var deletes []string
		for i := range 6 {
			c.put(t, c.base(c.leader(t, 0)), fmt.Sprint("large:", i), strings.Repeat("x", 1<<20))
			deletes = append(deletes, fmt.Sprintf(`{"op":"delete","key":"large:%d"}`, i))
		}
		transport, release := transportTo(fakeHost)
		defer release()
		watcher := http.Client{Transport: transport, Timeout: time.Minute}
		replies := map[string]io.Reader{}
		for at, base := range map[string]string{"a node": c.base(c.leader(t, 0)), "a router": c.front()} {
			response, err := watcher.Get(base + "/v1/watch?prefix=large:&from=now")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			replies[at] = response.Body
		}
		time.Sleep(time.Second) // virtual time: the watches have caught up
		body := `{"then":[` + strings.Join(deletes, ",") + `]}`
		wantStatus(t, c.do(t, request{method: http.MethodPost, base: c.front(), path: "/v1/txn", body: []byte(body)}), http.StatusOK, wire.Applied)
		for at, reply := range replies {
			deleted, lines := 0, bufio.NewScanner(reply)
			for deleted < len(deletes) && lines.Scan() {
				deleted += strings.Count(lines.Text(), "event: deleted")
			}
			if deleted < len(deletes) {
				t.Errorf("at %s the watch ended after %d changes", at, deleted)
			}
		}
	})
}
