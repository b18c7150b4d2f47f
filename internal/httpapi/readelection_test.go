package httpapi_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestReadDuringElectionWaitsForNewLeader: the leader stops without handing its role over. A
// linearizable read at another node waits until the others have elected a leader, and is answered
// by its term. A stale read does not wait.
func TestReadDuringElectionWaitsForNewLeader(t *testing.T) {
	memnet.Test(t, testReadDuringElectionWaitsForNewLeader)
}

func testReadDuringElectionWaitsForNewLeader(t *testing.T) {
	c := memoryCluster(t, 1, 3)
	leader, survivor := c.leader(t, 0), c.follower(t, 0)
	written := c.put(t, c.base(survivor), "k", "v")
	c.get(t, c.base(survivor), "k") // the survivor has applied the write
	given, cancel := context.WithCancel(t.Context())
	cancel() // no time to hand over
	_ = leader.Close(given)

	if r := c.do(t, request{
		method: "GET",
		base:   c.base(survivor),
		path:   "/v1/kv/k?consistency=stale",
	}); r.status != 200 || term(t, r) != term(t, written) {
		t.Errorf("stale read: %d %s, %v; want an answer before the election", r.status, r.body, r.header)
	}
	r := c.get(t, c.base(survivor), "k")
	wantStatus(t, r, 200, wire.Applied)
	if string(r.body) != "v" {
		t.Errorf("read %q", r.body)
	}
	before, after := term(t, written), term(t, r)
	if after <= before {
		t.Errorf("the read was confirmed in term %d, the write was applied in term %d", after, before)
	}
}

// TestGetOfABatchIsForTheNextLeader: the leader begins a batch, and cannot confirm its read.
func TestGetOfABatchIsForTheNextLeader(t *testing.T) {
	memnet.Test(t, testGetOfABatchIsForTheNextLeader)
}

func testGetOfABatchIsForTheNextLeader(t *testing.T) {
	c := memoryCluster(t, 1, 3)
	leader := c.leader(t, 0)
	given, cancel := context.WithCancel(t.Context())
	cancel()
	for _, n := range c.nodes() {
		if n != leader {
			_ = n.Close(given)
		}
	}
	results, err := leader.Replicas().All()[0].ExecuteBatch(t.Context(), []*kv.Request{
		{Operation: kv.Get, Key: []byte("k")},
	}, kv.BatchOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer results.Close()
	if _, err := results.Next(); !kv.IsForAnotherReplica(err) {
		t.Errorf("the router would not repeat the get after %+v", err)
	}
}

func term(t *testing.T, r reply) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(r.header.Get(wire.HeaderTerm), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
