//go:build go1.25

package lock

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/internal/pipenet"
	"github.com/kvorum/kvorum/client/wire"
)

// fakeCluster answers the calls that locks need, for one key, with the virtual time of synctest. It
// loses and delays requests and replies. The queue of waiters is unavailable, as if another shard
// had failed, so all waiters compete for the key.
type fakeCluster struct {
	network pipenet.Network
	url     string
	calls   sync.WaitGroup
	mu      struct {
		sync.Mutex
		value    string // "": the key is absent
		revision uint64 // of the last change
		expiry   *time.Timer
		events   []string // the event of each revision
		grew     chan struct{}
		random   *rand.Rand
		slow     time.Duration   // a request, and its reply, take up to this long
		loss     float64         // this part of all requests, and of all replies, is lost
		cut      map[string]bool // of these clients nothing arrives
		writes   int             // that arrived
		every    int             // every so many replies one is lost; 0: none
		replies  int
	}
}

// startFake runs a cluster until the test ends.
func startFake(t *testing.T, seed uint64) *fakeCluster {
	f := &fakeCluster{}
	f.mu.grew, f.mu.random, f.mu.cut = make(chan struct{}), rand.New(rand.NewPCG(seed, 0)), map[string]bool{}
	t.Cleanup(func() { // runs after the server is closed
		f.calls.Wait()
		synctest.Wait() // for the server's own goroutines
	})
	f.url = f.network.Serve(t, f)
	return f
}

// connect returns a client that is closed when the test ends.
func (f *fakeCluster) connect(t *testing.T, name string) *client.Client {
	c, err := client.New(client.Config{
		Endpoints: []string{f.url},
		UserAgent: name,
		Retry:     client.RetryPolicy{Base: time.Millisecond, Max: 100 * time.Millisecond},
		Dial:      f.network.Dial,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// setCut cuts the network of a client, or repairs it.
func (f *fakeCluster) setCut(name string, cut bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.cut[name] = cut
}

// travel is the way of a request or a reply. One that is lost takes as long as the client waits.
func (f *fakeCluster) travel(r *http.Request) {
	f.mu.Lock()
	lost := f.mu.cut[r.UserAgent()] || f.mu.random.Float64() < f.mu.loss
	delay := time.Duration(f.mu.random.Float64() * float64(f.mu.slow))
	f.mu.Unlock()
	if lost {
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	}
	time.Sleep(delay) // a request arrives even if its client has given up meanwhile
}

func (f *fakeCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.calls.Add(1)
	defer f.calls.Done()
	if r.URL.Path == "/v1/watch" {
		f.watch(w, r)
		return
	}
	if r.URL.Path == "/v1/cluster/table" {
		http.NotFound(w, r)
		return
	}
	if r.URL.Path == "/v1/kv" {
		wire.NewProblem(wire.CodeNoLeader, "said the fake cluster").Write(w)
		return
	}
	body, _ := io.ReadAll(r.Body)
	f.travel(r)
	status, value, revision := f.execute(r, string(body))
	f.mu.Lock()
	f.mu.replies++
	lost := f.mu.every > 0 && f.mu.replies%f.mu.every == 0
	f.mu.Unlock()
	if lost {
		panic(http.ErrAbortHandler)
	}
	f.travel(r)
	w.Header().Set(wire.HeaderOutcome, string(wire.Applied))
	if status >= 400 {
		code := map[int]wire.Code{
			http.StatusNotFound:           wire.CodeNotFound,
			http.StatusPreconditionFailed: wire.CodePreconditionFailed,
		}[status]
		wire.NewProblem(code, "said the fake cluster").Write(w)
		return
	}
	w.Header().Set("ETag", strconv.Quote(fmt.Sprint(revision)))
	w.WriteHeader(status)
	_, _ = io.WriteString(w, value)
}

func (f *fakeCluster) execute(r *http.Request, body string) (status int, value string, revision uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Method != http.MethodGet {
		f.mu.writes++
	}
	present, match := f.mu.value != "", r.Header.Get("If-Match")
	ttl, _ := time.ParseDuration(r.URL.Query().Get("ttl"))
	switch {
	case r.Method == http.MethodPut && present:
		return http.StatusPreconditionFailed, "", 0
	case r.Method == http.MethodPut:
		f.change(wire.EventPut, body, ttl)
		return http.StatusCreated, "", f.mu.revision
	case !present:
		return http.StatusNotFound, "", 0
	case r.Method == http.MethodGet:
		return http.StatusOK, f.mu.value, f.mu.revision
	case match != strconv.Quote(fmt.Sprint(f.mu.revision)):
		return http.StatusPreconditionFailed, "", 0
	case r.Method == http.MethodDelete:
		f.change(wire.EventDeleted, "", 0)
		return http.StatusNoContent, "", 0
	}
	f.change(wire.EventPut, f.mu.value, ttl)
	return http.StatusOK, "", f.mu.revision
}

// change stores a value, or deletes the key. The caller holds mu.
func (f *fakeCluster) change(kind, value string, ttl time.Duration) {
	if f.mu.expiry != nil {
		f.mu.expiry.Stop()
	}
	f.mu.value = value
	f.mu.revision++
	f.mu.events = append(f.mu.events, f.event(kind))
	close(f.mu.grew)
	f.mu.grew = make(chan struct{})
	if revision := f.mu.revision; ttl > 0 {
		f.mu.expiry = time.AfterFunc(ttl, func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			if f.mu.revision == revision {
				f.change(wire.EventExpired, "", 0)
			}
		})
	}
}

func (f *fakeCluster) event(kind string) string {
	data, _ := json.Marshal(wire.KeyEvent{
		Entry:    wire.Entry{Key: []byte("k"), Value: []byte(f.mu.value), Revision: f.mu.revision},
		HasValue: kind == wire.EventPut,
	})
	return fmt.Sprintf("event: %s\ndata: %s\n", kind, data)
}

func (f *fakeCluster) watch(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	first := ""
	if f.mu.value != "" {
		first = f.event(wire.EventPut) + "\n"
	}
	seen := len(f.mu.events)
	if id, err := strconv.Atoi(r.Header.Get("Last-Event-Id")); err == nil {
		first, seen = "", id
	}
	f.mu.Unlock()
	_, _ = fmt.Fprintf(w, "%sevent: ready\nid: %d\ndata: {}\n\n", first, seen)
	for {
		f.mu.Lock()
		var text strings.Builder
		for _, event := range f.mu.events[seen:] {
			seen++
			fmt.Fprintf(&text, "%sid: %d\n\n", event, seen)
		}
		grew := f.mu.grew
		f.mu.Unlock()
		_, _ = io.WriteString(w, text.String())
		if http.NewResponseController(w).Flush() != nil {
			return
		}
		select {
		case <-grew:
		case <-time.After(5 * time.Second):
			_, _ = io.WriteString(w, ":\n\n")
		case <-r.Context().Done():
			return
		}
	}
}
