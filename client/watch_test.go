//go:build go1.25

package client

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// TestWatchCutInPresentState: the key that was yielded may be gone by the time of a new connection,
// which would not tell. So the watch ends.
func TestWatchCutInPresentState(t *testing.T) {
	const put, ready = "event: put\ndata: {\"key\":\"a\",\"value\":\"1\",\"revision\":7,\"ttl_ms\":250}\n\n",
		"event: ready\nid: x\ndata: {}\n\n"
	tests := map[string]struct {
		steps []http.HandlerFunc
		want  error // after the put, and a ready if there is one
	}{
		"before ready": {[]http.HandlerFunc{value(put), value(ready)}, ErrWatchGap},
		"after ready":  {[]http.HandlerFunc{value(put + ready), problem(wire.CodeInvalidRequest)}, ErrInvalidRequest},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			c, s := serve(t, nil, test.steps...)
			var kinds []string
			var failure error
			for event, err := range c.Watch(testContext(t), WatchOptions{Key: "a"}) {
				if failure = err; err != nil {
					break
				}
				kinds = append(kinds, event.Kind)
				if event.Kind == wire.EventPut &&
					(event.Item.ExpiresIn != 250*time.Millisecond || event.Item.Revision != 7) {
					t.Errorf("%+v", event.Item)
				}
			}
			if !errors.Is(failure, test.want) || len(kinds) == 0 || kinds[0] != wire.EventPut {
				t.Errorf("after %q: %v", kinds, failure)
			}
			last := s.requests()[len(s.requests())-1]
			if name == "after ready" && last.header.Get("Last-Event-ID") != "x" {
				t.Errorf("it goes on after %q", last.header.Get("Last-Event-ID"))
			}
		})
	}
}

func TestWatchLeavesANodeThatEndsItAtOnce(t *testing.T) {
	full := &script{steps: []http.HandlerFunc{value("event: end\ndata: {\"code\":\"overloaded\"}\n\n")}}
	first, second := httptest.NewServer(full), httptest.NewServer(value("event: ready\nid: x\ndata: {}\n\n"))
	defer first.Close()
	defer second.Close()
	for event, err := range connect(t, nil, first.URL, second.URL).Watch(testContext(t), WatchOptions{Key: "a"}) {
		if err != nil || event.Kind != wire.EventReady || len(full.requests()) != 1 {
			t.Errorf("after %d requests to the first node: %+v, %v", len(full.requests()), event, err)
		}
		break
	}
}

// TestWatchLeavesANodeThatFallsSilent: its machine may be off, and then connecting takes as long
// again. Found by seeds 6797 and 6799.
func TestWatchLeavesANodeThatFallsSilent(t *testing.T) {
	t.Parallel()
	ready := value("event: ready\nid: x\ndata: {}\n\n")
	var asked atomic.Int32
	first := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if isProbe(req) || isForTable(req) {
			return
		}
		asked.Add(1)
		ready(w, req)
		_ = http.NewResponseController(w).Flush()
		<-req.Context().Done()
	}))
	second := httptest.NewServer(ready)
	defer first.Close()
	defer second.Close()
	c, events := connect(t, func(c *Config) { c.AttemptTimeout = time.Second }, first.URL, second.URL), 0
	for _, err := range c.Watch(testContext(t), WatchOptions{Key: "a"}) {
		if events++; err != nil || events == 2 {
			break
		}
	}
	if events != 2 || asked.Load() != 1 {
		t.Errorf("%d events, and %d requests to the silent node", events, asked.Load())
	}
}

// TestWatchReportsEachOutageOnce: the first connection ends after one second.
func TestWatchReportsEachOutageOnce(t *testing.T) {
	streamFor := func(d time.Duration, text string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			value(text)(w, r)
			_ = http.NewResponseController(w).Flush()
			_ = sleep(r.Context(), d, 0)
		}
	}
	const ready = "event: ready\nid: x\ndata: {}\n\n"
	short, refused := streamFor(time.Second, ready), retrySoon(wire.CodeNotReady)
	last := streamFor(time.Hour, "event: put\nid: y\ndata: {\"key\":\"a\"}\n\n"+ready)
	for name, test := range map[string]struct {
		steps []http.HandlerFunc
		want  string // the events with their times in seconds
	}{
		"resumed at once": {[]http.HandlerFunc{short, last}, "ready@0 put@1 ready@1"},
		"refused": {
			[]http.HandlerFunc{short, refused, refused, refused, last}, "ready@0 stale@1 put@1 ready@1",
		},
		"no answer": {[]http.HandlerFunc{short, heldUntil(nil, nil), last}, "ready@0 stale@3 put@16 ready@16"},
		"two outages": {
			[]http.HandlerFunc{short, refused, short, refused, last}, "ready@0 stale@1 ready@1 stale@2 put@2 ready@2",
		},
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			c, _ := serveInMemory(t, nil, test.steps...)
			var got []string
			start := time.Now()
			for event, err := range c.Watch(testContext(t), WatchOptions{Key: "a"}) {
				if err != nil || (event.Cause != nil) != (event.Kind == wire.EventStale) || event.ID == "" {
					t.Fatalf("after %s: %+v, %v", got, event, err)
				}
				got = append(got, fmt.Sprintf("%s@%d", event.Kind, time.Since(start)/time.Second))
				if len(got) == len(strings.Fields(test.want)) {
					break
				}
			}
			if strings.Join(got, " ") != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}
