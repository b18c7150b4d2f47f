package shardrouter_test

import (
	"bufio"
	"bytes"
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

func TestInvalidWritesOfAStreamDoNotReachTheLog(t *testing.T) {
	c := sharedCluster(t)
	key := []byte("streamed-a")
	writes := []replica.ForwardedWrite{
		{Key: key, Value: []byte("valid")},
		{},
		{Key: make([]byte, wire.MaxKeyBytes+1)},
		{Key: key, Condition: 200},
		{Key: key, Condition: store.IfRevision},
		{Key: key, Revision: 1},
		{Key: key, IdempotencyKey: "\x00"},
	}
	var body []byte
	for _, write := range writes {
		body = write.AppendFrame(body)
	}
	results := bufio.NewReader(bytes.NewReader(askPeer(t, c.leader(t, 'a'%3), "POST", replica.PathWrites, body).body))
	for i := range writes {
		if result, err := replica.ReadForwardedResult(results); err != nil || result.SendAlone != (i > 0) {
			t.Errorf("write %d: %+v, %v", i, result, err)
		}
	}
	if got := c.get(t, c.front(), string(key)); string(got.body) != "valid" {
		t.Errorf("the key has %q", got.body)
	}
}

func TestForwardedWriteWaitsForTransaction(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 3, 3)
		key := []byte("forwarded-locked-b")
		locked := store.Transaction{ID: store.TransactionID{24}, Then: []store.Command{{Kind: store.CommandGet, Key: key}}, Keys: [][]byte{key}}
		if _, err := c.leader(t, 'b'%3).Replicas().All()[0].Propose(t.Context(), store.Command{Kind: store.CommandPrepare, Key: key, Transaction: &locked}, kv.FailAtLocks); err != nil {
			t.Fatal(err)
		}
		wantStatus(t, c.put(t, c.front(), string(key), "v"), http.StatusCreated, wire.Applied)
	})
}

// A client that disconnects gives back its place and its memory. If its request to the leader went
// on, nothing would bound the number of such requests.
func TestForwardedWriteEndsWithItsClient(t *testing.T) {
	memnet.Test(t, testForwardedWriteEndsWithItsClient)
}

func testForwardedWriteEndsWithItsClient(t *testing.T) {
	f := newFakeCluster(t, 1, patientRouter)
	f.lead(0)
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	n, ended := f.nodes[0], make(chan struct{})
	n.set(func() {
		n.other = map[string]http.HandlerFunc{replica.PathWrites: func(w http.ResponseWriter, r *http.Request) {
			answerStream(func(*http.Request, replica.ForwardedWrite) []byte {
				disconnect()
				return nil
			})(w, r)
			close(ended)
		}}
	})
	put, _ := http.NewRequestWithContext(ctx, "PUT", f.server.URL+"/v1/kv/x", nil)
	transport, release := transportTo(fakeHost)
	defer release()
	if response, err := transport.RoundTrip(put); err == nil {
		response.Body.Close()
		t.Fatal("answered with", response.Status)
	}
	select {
	case <-ended:
	case <-time.After(replica.WriteStreamIdle / 2):
		t.Error("the request to the leader goes on")
	}
}

func TestWriteIsSentAloneOnlyIfItsStreamDidNotApplyIt(t *testing.T) {
	memnet.Test(t, testWriteIsSentAloneOnlyIfItsStreamDidNotApplyIt)
}

func testWriteIsSentAloneOnlyIfItsStreamDidNotApplyIt(t *testing.T) {
	answer := func(frame []byte) http.HandlerFunc {
		return answerStream(func(*http.Request, replica.ForwardedWrite) []byte { return frame })
	}
	alone := (&replica.ForwardedResult{SendAlone: true}).AppendFrame(nil)
	closed := (&replica.ForwardedResult{Err: wire.Errorf(wire.CodeDraining, "")}).AppendFrame(nil)
	cut := answerStream(func(*http.Request, replica.ForwardedWrite) []byte { panic(http.ErrAbortHandler) })
	for name, c := range map[string]struct {
		stream    http.HandlerFunc
		cutsAlone bool
		alone     int64
		outcome   wire.Outcome
	}{
		"older release":       {refuse(wire.CodeNoSuchPath, ""), false, 1, wire.Applied},
		"closed replica":      {answer(closed), false, 1, wire.Applied},
		"asked for":           {answer(alone), false, 1, wire.Applied},
		"asked for, and lost": {answer(alone), true, 1, wire.Unknown},
		"malformed result":    {answer([]byte{0, 1, 9}), false, 0, wire.Unknown},
		"cut reply":           {cut, false, 0, wire.Unknown},
		"unknown error":       {answer((&replica.ForwardedResult{Err: wire.Errorf("new", "")}).AppendFrame(nil)), false, 0, wire.Unknown},
		"unknown result":      {answer((&replica.ForwardedResult{Code: 250}).AppendFrame(nil)), false, 0, wire.Unknown},
	} {
		f := newFakeCluster(t, 1, patientRouter)
		f.lead(0)
		n := f.nodes[0]
		n.set(func() {
			n.key, n.other = n.accept, map[string]http.HandlerFunc{replica.PathWrites: c.stream}
			if c.cutsAlone {
				n.key = cutConnection
			}
		})
		r, err := (&cluster{}).try(request{method: "PUT", base: f.server.URL, path: "/v1/kv/x", header: map[string]string{wire.HeaderIdempotencyKey: "key"}})
		if err != nil || r.header.Get(wire.HeaderOutcome) != string(c.outcome) || f.writes() != c.alone {
			t.Errorf("%s: sent alone %d times; %d %s, %v", name, f.writes(), r.status, r.body, err)
		}
	}
}

func TestStreamThatBreaksAtOnceDelaysNoWrite(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 1, patientRouter)
		f.lead(0)
		n := f.nodes[0]
		n.set(func() {
			n.key, n.other = n.accept, map[string]http.HandlerFunc{replica.PathWrites: func(w http.ResponseWriter, _ *http.Request) {
				n.set(func() { n.other = nil })
				conn, _, _ := http.NewResponseController(w).Hijack()
				conn.Close()
			}}
		})
		wantStatus(t, f.do(t, "PUT", "/v1/kv/x?ttl=1h", nil), http.StatusOK, wire.Applied) // finds the leader
		began := time.Now()
		wantStatus(t, f.do(t, "PUT", "/v1/kv/x", nil), http.StatusOK, wire.Applied)
		if took := time.Since(began); took > time.Second { // of virtual time
			t.Errorf("it took %v", took)
		}
	})
}

func TestWriteOfAStreamHasAllOfItsTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 1, patientRouter)
		f.lead(0)
		n := f.nodes[0]
		n.set(func() { n.key = n.accept })
		wantStatus(t, f.do(t, "PUT", "/v1/kv/x", nil), http.StatusOK, wire.Applied)
		time.Sleep(replica.WriteStreamIdle - time.Second)
		n.set(func() {
			n.key = func(w http.ResponseWriter, r *http.Request) {
				time.Sleep(8 * time.Second)
				n.accept(w, r)
			}
		})
		wantStatus(t, f.do(t, "PUT", "/v1/kv/x", nil), http.StatusOK, wire.Applied)
	})
}
