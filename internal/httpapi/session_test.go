package httpapi_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// sealed is a token for marks that any cluster takes.
func sealed(marks string) string { return sealedFor("", marks) }

func sealedFor(cluster, marks string) string {
	return string(wire.SealSession([]byte(marks), 0, wire.FingerprintOf(cluster)))
}

// unsealed gives the marks of a token.
func unsealed(token string) string {
	marks, _, _ := strings.Cut(token, ".")
	return marks
}

// TestSessionOfOtherDataIsRefused: a token that this cluster cannot have given is refused at once,
// with an error that does not say "try again".
func TestSessionOfOtherDataIsRefused(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	key := keyPath("other-data/a") // shard 1
	c.put(t, c.front(), "other-data/a", "v")
	var running sync.WaitGroup // at the same time: the nodes wait for a second whether the index comes
	refuse := func(q request, token string, says ...string) {
		for _, base := range c.bases() {
			running.Go(func() {
				q := q
				q.base, q.header = base, map[string]string{wire.HeaderSession: sealed(token)}
				r := c.do(t, q)
				wantStatus(t, r, 409, wire.NotApplied)
				for _, text := range append([]string{string(wire.CodeSessionUnknown), "leave it out"}, says...) {
					if q.method != "HEAD" && !strings.Contains(string(r.body), text) {
						t.Errorf("%s %s: %s does not say %q", q.method, q.path, r.body, text)
					}
				}
			})
		}
	}
	for _, consistency := range []string{"linearizable", "stale", "bounded&max_stale=1ns", "bounded&max_stale=1h"} {
		refuse(request{method: "GET", path: key + "?consistency=" + consistency}, "1:1000000000", "index 1000000000 of shard 1")
		refuse(request{method: "GET", path: "/v1/kv?consistency=" + consistency}, "1:1000000000", "index 1000000000 of shard 1")
	}
	refuse(request{method: "HEAD", path: key}, "1:1000000000")
	for _, q := range []request{
		{method: "GET", path: key}, {method: "DELETE", path: key}, {method: "PUT", path: key, body: []byte("w")},
		{method: "GET", path: "/v1/kv"}, {method: "GET", path: "/v1/operations/k"},
		{method: "POST", path: "/v1/batch", body: []byte(`{"op":"delete","key":"other-data/a"}`)},
	} {
		refuse(q, "0:1,3:1", "names shard 3")
	}
	running.Wait()
	r := c.do(t, request{method: "GET", base: c.front(), path: key, header: map[string]string{wire.HeaderSession: sealed("0:1000000000")}})
	if string(r.body) != "v" {
		// another shard's mark is not this one's to judge, and a refused write does nothing
		t.Errorf("%d %s", r.status, r.body)
	}
	newest := c.put(t, c.front(), "other-data/a", "w").header.Get(wire.HeaderIndex)
	for _, base := range c.bases() { // the newest index there is counts as true everywhere
		r := c.do(t, request{method: "GET", base: base, path: key + "?consistency=stale", header: map[string]string{wire.HeaderSession: sealed(fmt.Sprint("1:", newest))}})
		if string(r.body) != "w" {
			t.Errorf("%s: %d %s", base, r.status, r.body)
		}
	}
}

func TestBatchReplyHasSession(t *testing.T) {
	c := sharedCluster(t)
	r := c.do(t, request{method: "POST", base: c.front(), path: "/v1/batch", body: []byte(`{"op":"put","key":"bs/a","value":"v"}` + "\n" + `{"op":"put","key":"bs/b","value":"v"}`), header: map[string]string{wire.HeaderSession: sealed("0:1")}})
	session := r.header.Get(wire.HeaderSession)
	for _, shard := range []string{"0:1", ",1:", ",2:"} {
		if !strings.Contains(session, shard) {
			t.Fatalf("the session is %q", session)
		}
	}
	for _, n := range c.shard(1) {
		got := c.do(t, request{method: "GET", base: c.base(n), path: keyPath("bs/a") + "?consistency=stale", header: map[string]string{wire.HeaderSession: session}})
		if got.status != 200 {
			t.Fatalf("node %s has not seen the batch: %d", n.Controller().Node(), got.status)
		}
	}
}
