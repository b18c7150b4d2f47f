package shardrouter_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/memnet"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

func TestInvalidWritesOfAGroupDoNotReachTheLog(t *testing.T) {
	c := sharedCluster(t)
	key := []byte("grouped-a")
	writes := []replica.ForwardedWrite{
		{Key: key, Value: []byte("valid")},
		{},
		{Key: make([]byte, wire.MaxKeyBytes+1)},
		{Key: key, Condition: 200},
		{Key: key, Condition: store.IfRevision},
		{Key: key, Revision: 1},
		{Key: key, IdempotencyKey: "\x00"},
	}
	body, _ := json.Marshal(writes)
	r := askPeer(t, c.leader(t, 'a'%3), "POST", replica.PathWrites, body)
	var results []replica.ForwardedResult
	if err := json.Unmarshal(r.body, &results); err != nil || len(results) != len(writes) {
		t.Fatalf("%s: %v", r.body, err)
	}
	for i, result := range results {
		if result.SendAlone != (i > 0) {
			t.Errorf("write %d: %+v", i, result)
		}
	}
	if got := c.get(t, c.front(), string(key)); string(got.body) != "valid" {
		t.Errorf("the key has %q", got.body)
	}
}

func TestForwardedWriteWaitsForTransaction(t *testing.T) {
	c := sharedCluster(t)
	key := []byte("forwarded-locked-b")
	locked := store.Transaction{ID: store.TransactionID{24}, Then: []store.Command{{Kind: store.CommandGet, Key: key}}, Keys: [][]byte{key}}
	if _, err := c.leader(t, 'b'%3).Replicas().All()[0].Transact(t.Context(), store.Command{Kind: store.CommandPrepare, Key: key, Transaction: &locked}, false); err != nil {
		t.Fatal(err)
	}
	wantStatus(t, c.put(t, c.front(), string(key), "v"), http.StatusCreated, wire.Applied)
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
		n.other = map[string]http.HandlerFunc{replica.PathWrites: func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			disconnect()
			<-r.Context().Done()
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
	case <-time.After(20 * time.Second):
		t.Error("the request to the leader goes on")
	}
}

func TestWriteIsSentAloneOnlyIfItsGroupDidNotApplyIt(t *testing.T) {
	memnet.Test(t, testWriteIsSentAloneOnlyIfItsGroupDidNotApplyIt)
}

func testWriteIsSentAloneOnlyIfItsGroupDidNotApplyIt(t *testing.T) {
	answer := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(text)) }
	}
	for name, c := range map[string]struct {
		group     http.HandlerFunc
		cutsAlone bool
		alone     int64
		outcome   wire.Outcome
	}{
		"older release":       {refuse(wire.CodeNoSuchPath, ""), false, 1, wire.Applied},
		"asked for":           {answer(`[{"alone":true}]`), false, 1, wire.Applied},
		"asked for, and lost": {answer(`[{"alone":true}]`), true, 1, wire.Unknown},
		"too few results":     {answer(`[]`), false, 0, wire.Unknown},
		"cut reply":           {answer(`[{"alone":true`), false, 0, wire.Unknown},
		"unknown error":       {answer(`[{"error":{"Code":"new"}}]`), false, 0, wire.Unknown},
		"unknown result":      {answer(`[{"c":250}]`), false, 0, wire.Unknown},
	} {
		f := newFakeCluster(t, 1, patientRouter)
		f.lead(0)
		n := f.nodes[0]
		n.set(func() {
			n.key, n.other = n.accept, map[string]http.HandlerFunc{replica.PathWrites: c.group}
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
