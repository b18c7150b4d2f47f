package httpapi_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// The rule: a write is sent again only after proof that it had no effect.

func TestLostReplyOfAWriteIsUnknownAndNotRepeated(t *testing.T) {
	memnet.Test(t, testLostReplyOfAWriteIsUnknownAndNotRepeated)
}

func testLostReplyOfAWriteIsUnknownAndNotRepeated(t *testing.T) {
	for _, c := range []struct {
		method string
		header map[string]string
	}{
		{"PUT", nil},
		{"DELETE", nil},
		{"PUT", map[string]string{wire.HeaderIdempotencyKey: "key"}},
		{"DELETE", map[string]string{wire.HeaderIdempotencyKey: "key"}},
	} {
		f := newFakeCluster(t, 3, nil)
		f.lead(0)
		for _, n := range f.nodes {
			n.set(func() { n.key = n.accept })
		}
		wantApplied := f.do(t, c.method, "/v1/kv/x", c.header) // a connection to use again
		if wantApplied.header.Get(wire.HeaderOutcome) != "applied" {
			t.Fatalf("%d %s", wantApplied.status, wantApplied.body)
		}
		f.nodes[0].set(func() { f.nodes[0].key = cutConnection })
		r := f.do(t, c.method, "/v1/kv/x", c.header)
		wantStatus(t, r, 504, wire.Unknown)
		if f.writes() != 2 {
			t.Fatalf("%s %v: sent %d times, want once and once", c.method, c.header, f.writes())
		}
	}
}

// TestWriteToSilentLeaderIsUnknown: the leader takes the write and does not answer. The outcome is
// unknown when the request's time is over, and no other replica gets the write.
func TestWriteToSilentLeaderIsUnknown(t *testing.T) {
	memnet.Test(t, testWriteToSilentLeaderIsUnknown)
}

func testWriteToSilentLeaderIsUnknown(t *testing.T) {
	f := newFakeCluster(t, 3, nil)
	f.lead(0)
	release := make(chan struct{})
	defer close(release)
	f.nodes[0].set(func() { f.nodes[0].key = func(http.ResponseWriter, *http.Request) { <-release } })
	f.nodes[1].set(func() { f.nodes[1].key = f.nodes[1].accept })
	start := time.Now()
	wantStatus(t, f.do(t, "PUT", "/v1/kv/x", nil), 504, wire.Unknown)
	if took := time.Since(start); took < 1900*time.Millisecond {
		t.Fatalf("gave up after %v", took)
	}
	if f.writes() != 1 {
		t.Fatalf("sent %d times", f.writes())
	}
	// A read goes elsewhere.
	f.nodes[2].set(func() { f.nodes[2].key = f.nodes[2].accept })
	wantStatus(t, f.do(t, "GET", "/v1/kv/x", nil), 200, wire.Applied)
}

// TestSilentReplicaIsAskedLast: a replica that does not answer delays one read, not every read.
func TestSilentReplicaIsAskedLast(t *testing.T) { memnet.Test(t, testSilentReplicaIsAskedLast) }

func testSilentReplicaIsAskedLast(t *testing.T) {
	f := newFakeCluster(t, 3, nil)
	release := make(chan struct{})
	defer close(release)
	f.nodes[0].set(func() { f.nodes[0].key = func(http.ResponseWriter, *http.Request) { <-release } })
	f.nodes[1].set(func() { f.nodes[1].key = f.nodes[1].accept })
	f.nodes[2].set(func() { f.nodes[2].key = f.nodes[2].accept })
	for range 12 {
		wantStatus(t, f.do(t, "GET", "/v1/kv/x", nil), 200, wire.Applied)
		wantStatus(t, f.do(t, "GET", "/v1/kv/x?consistency=stale", nil), 200, wire.Applied)
	}
	if asked := f.nodes[0].reads.Load(); asked != 1 {
		t.Fatalf("the silent replica was asked %d times", asked)
	}
}

func TestRequestsToUnreachableShardAreNotApplied(t *testing.T) {
	memnet.Test(t, testRequestsToUnreachableShardAreNotApplied)
}

func testRequestsToUnreachableShardAreNotApplied(t *testing.T) {
	f := newFakeCluster(t, 3, nil)
	f.lead(0)
	f.nodes[0].set(func() { f.nodes[0].key = f.nodes[0].accept })
	wantStatus(t, f.do(t, "PUT", "/v1/kv/x", nil), 200, wire.Applied)
	for _, n := range f.nodes {
		n.stop()
	}
	time.Sleep(time.Second) // of virtual time: the router sees that its stream has ended
	for _, method := range []string{"PUT", "DELETE", "GET"} {
		r := f.do(t, method, "/v1/kv/x", nil)
		wantStatus(t, r, 503, wire.NotApplied)
		if p := problemIn(t, r); p.Code != wire.CodeUnreachable && p.Code != wire.CodeNoLeader {
			t.Fatalf("%s: %+v", method, p)
		}
	}
}

// TestLeadersAnswerIsFinal: the client gets what the leader says, and no other replica is asked.
func TestLeadersAnswerIsFinal(t *testing.T) { memnet.Test(t, testLeadersAnswerIsFinal) }

func testLeadersAnswerIsFinal(t *testing.T) {
	for _, code := range []wire.Code{
		wire.CodePreconditionFailed, wire.CodeOverloaded, wire.CodeIdempotencyMismatch, wire.CodeMemoryQuota,
		wire.CodeDiskFull, wire.CodeUnknownOutcome,
	} {
		f := newFakeCluster(t, 3, nil)
		f.lead(1)
		for i, n := range f.nodes {
			n.set(func() {
				n.key = n.accept
				if i == 1 {
					n.key = func(w http.ResponseWriter, r *http.Request) {
						n.accept(w, r)
						refuse(code, "")(w, r)
					}
				}
			})
		}
		q := request{method: "PUT", base: f.server.URL, path: "/v1/kv/x", body: []byte("v")}
		r, err := (&cluster{}).try(q)
		if err != nil {
			t.Fatal(err)
		}
		row := wire.Codes[code]
		wantStatus(t, r, row.Status, row.Outcome)
		if f.writes() != 1 || problemIn(t, r).Code != code {
			t.Fatalf("%s: sent %d times, answered %s", code, f.writes(), r.body)
		}
	}
}

func TestReadTriesAllReplicas(t *testing.T) { memnet.Test(t, testReadTriesAllReplicas) }

func testReadTriesAllReplicas(t *testing.T) {
	f := newFakeCluster(t, 3, nil)
	f.lead(0)
	f.nodes[0].set(func() { f.nodes[0].key = cutConnection })
	f.nodes[1].set(func() { f.nodes[1].key = refuse(wire.CodeReadTimeout, "") })
	f.nodes[2].set(func() { f.nodes[2].key = f.nodes[2].accept })
	for range 5 {
		r := f.do(t, "GET", "/v1/kv/x", nil)
		wantStatus(t, r, 200, wire.Applied)
		if string(r.body) != "value" {
			t.Fatalf("read %q", r.body)
		}
	}
}

// TestCutValueIsNotTakenForWhole: the replica disconnects in the middle of a value.
func TestCutValueIsNotTakenForWhole(t *testing.T) { memnet.Test(t, testCutValueIsNotTakenForWhole) }

func testCutValueIsNotTakenForWhole(t *testing.T) {
	f := newFakeCluster(t, 1, nil)
	f.nodes[0].set(func() {
		f.nodes[0].key = func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", "100000")
			_, _ = w.Write(make([]byte, 50000))
		}
	})
	r, err := (&cluster{}).try(request{method: "GET", base: f.server.URL, path: "/v1/kv/x"})
	if err == nil {
		t.Fatalf("a cut value came as %d with %d bytes", r.status, len(r.body))
	}
}
