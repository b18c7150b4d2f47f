package trial

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
)

// fakeSystem is a system that only has ways and endpoints.
type fakeSystem struct {
	system
	url string
}

func (e fakeSystem) endpoints() ([]string, bool) { return []string{e.url}, true }

func (e fakeSystem) watchEndpoints() []string { return []string{e.url} }

func (e fakeSystem) ways() map[string][]string {
	return map[string][]string{ThroughHAProxy: {e.url}}
}

// TestProgressDoesNotCountProbes checks that the progress messages count the same writes as the
// result, without those of the probes.
func TestProgressDoesNotCountProbes(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	var seen struct {
		sync.Mutex
		clients, probes int
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen.Lock()
		defer seen.Unlock()
		if strings.Contains(r.URL.Path, "/h0") {
			seen.probes++
		} else if r.Method == http.MethodPut {
			seen.clients++
		}
		if seen.clients >= 20 && seen.probes >= 20 {
			stop()
		}
		w.Header().Set(wire.HeaderOutcome, string(wire.Applied))
		w.Header().Set("ETag", `"1"`)
		if r.Method != http.MethodPut {
			// An empty reply would make the client retry.
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()
	rec := NewRecorder()
	c := Config{Seed: 1, Shards: 1, Rate: 200, Clients: 4, Through: ThroughHAProxy}
	clients := newClients(c, fakeSystem{url: server.URL}, rec)
	clients.run(ctx)
	clients.finishing.Wait()
	r := newResult(c)
	r.measure(c, rec.History(), clients)
	probes := -r.Writes
	for _, o := range rec.History().Operations {
		if acknowledgedWrite(&o) {
			probes++
		}
	}
	if told := int(clients.written.Load()); told != r.Writes || told == 0 || probes == 0 {
		t.Errorf("told of %d writes; the result has %d, and %d of probes; applied in all: %d",
			told, r.Writes, probes, r.Operations[lin.Applied])
	}
}

// TestUnexpectedRepliesAreFindings checks that a refusal without a good reason is reported, because
// these clients only send valid requests.
func TestUnexpectedRepliesAreFindings(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(wire.HeaderOutcome, string(wire.NotApplied))
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"type":"about:blank","title":"no","status":400,"code":%q,"outcome":"not-applied",`+
			`"detail":"no such letters"}`, wire.CodeInvalidRequest)
		if r.Method == http.MethodPut {
			stop()
		}
	}))
	defer server.Close()
	clients := newClients(Config{Seed: 1, Shards: 1, Rate: 200, Clients: 4, Through: ThroughHAProxy},
		fakeSystem{url: server.URL}, NewRecorder())
	clients.run(ctx)
	clients.finishing.Wait()
	told := clients.unexpectedReplies()
	if len(told) == 0 || len(told) > maxUnexpected || !strings.Contains(told[0], "no such letters") {
		t.Errorf("told: %q", told)
	}
}
