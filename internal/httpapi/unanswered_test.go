package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/shardrouter"
	"github.com/kvorum/kvorum/store"
)

// TestUnansweredManagementRequestIsUnknown: a snapshot or transfer that was sent and not answered
// may have been carried out.
func TestUnansweredManagementRequestIsUnknown(t *testing.T) {
	memnet.Test(t, testUnansweredManagementRequestIsUnknown)
}

func testUnansweredManagementRequestIsUnknown(t *testing.T) {
	zero, one := newFakeNode(t, "s0n0", 0), newFakeNode(t, "s0n1", 0)
	shards := map[wire.Shard][]wire.Member{0: {member(zero), member(one)}}
	for _, n := range []*fakeNode{zero, one} {
		n.set(func() { n.table = fakeTable(1, func(int) wire.Shard { return 0 }, shards) })
	}
	zero.set(func() { zero.role = "leader" })
	c := &cluster{spec: loadDescription(t)}
	base := runRouter(t, shardrouter.Config{
		Seeds:      []string{zero.address, one.address},
		LeaderWait: 300 * time.Millisecond,
	})
	post := func(what string) reply {
		return c.do(t, request{method: "POST", base: base, path: "/v1/cluster/shards/0/" + what})
	}
	eventually(t, "the table is known", func() error {
		if r := post("snapshot"); r.status == http.StatusNotFound || problemIn(t, r).Code != wire.CodeUnreachable {
			return fmt.Errorf("%d %s", r.status, r.body)
		}
		return nil
	})
	wantStatus(t, post("snapshot"), 503, wire.NotApplied) // all refused
	lost := map[string]http.HandlerFunc{"/v1/shard/snapshot": cutConnection, "/v1/shard/transfer-leader": cutConnection}
	zero.set(func() { zero.other = lost })
	wantStatus(t, post("snapshot"), 504, wire.Unknown)
	wantStatus(t, post("transfer-leader"), 504, wire.Unknown)
}

// TestOperationLookUpNeedsAllShards: one shard knows the key, and another one, which cannot be
// asked, may know it, too.
func TestOperationLookUpNeedsAllShards(t *testing.T) {
	memnet.Test(t, testOperationLookUpNeedsAllShards)
}

func testOperationLookUpNeedsAllShards(t *testing.T) {
	zero, one := newFakeNode(t, "s0n0", 0), newFakeNode(t, "s1n0", 1)
	shards := map[wire.Shard][]wire.Member{0: {member(zero)}, 1: {member(one)}}
	for _, n := range []*fakeNode{zero, one} {
		n.set(func() {
			n.role, n.table = "leader", fakeTable(1, half, shards)
			n.other = map[string]http.HandlerFunc{"/v1/shard/operations": func(w http.ResponseWriter, r *http.Request) {
				row := store.IdempotencyRow{
					Slot:   store.Slot(n.shard),
					Result: store.Result{Code: store.Created, Revision: 1},
				}
				receipt := wire.Receipt{
					Node:        "n",
					Shard:       n.shard,
					Epoch:       1,
					Term:        1,
					Index:       1,
					Consistency: wire.Linearizable,
					AtLeader:    true,
				}
				_ = json.NewEncoder(w).Encode(map[string][]kv.OperationRecord{
					"Found": {{IdempotencyRow: row, Receipt: receipt}},
				})
			}}
		})
	}
	c := &cluster{spec: loadDescription(t)}
	base := runRouter(t, shardrouter.Config{Seeds: []string{zero.address}, LeaderWait: 300 * time.Millisecond})
	look := func(query string) reply {
		return c.do(t, request{method: "GET", base: base, path: "/v1/operations/twice" + query})
	}
	eventually(t, "both shards answer", func() error {
		if r := look(""); r.status != http.StatusConflict {
			return fmt.Errorf("%d %s", r.status, r.body)
		}
		return nil
	})
	one.set(func() { one.other = nil })
	wantStatus(t, look(""), 503, wire.NotApplied)
	wantStatus(t, look("?slot=0"), 200, wire.Applied)
	wantStatus(t, look("?slot=1"), 503, wire.NotApplied)
}
