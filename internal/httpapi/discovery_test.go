package httpapi_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/shardrouter"
)

// runRouter runs a standalone router of the fake cluster until the test ends, and checks that Run
// returns.
func runRouter(t *testing.T, cfg shardrouter.Config) string {
	t.Helper()
	_, base := startRouter(t, cfg)
	return base
}

func startRouter(t *testing.T, cfg shardrouter.Config) (*shardrouter.Router, string) {
	t.Helper()
	r := fakeStack(cfg)
	server := fakeNetwork.Serve(t, fakeHost, r.API)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		select {
		case err := <-ended:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(10 * time.Second):
			t.Error("Run does not end")
		}
	})
	return r.Router, server.URL
}

func fakeTable(version uint64, owner func(slot int) wire.Shard, shards map[wire.Shard][]wire.Member) wire.Table {
	table := wire.Table{
		Cluster:      "fake",
		Epoch:        1,
		Version:      version,
		SlotFunction: "last-byte",
		ShardCount:   2,
		Slots:        make([]wire.Shard, 256),
		Shards:       shards,
	}
	for slot := range table.Slots {
		table.Slots[slot] = owner(slot)
	}
	return table
}

func member(n *fakeNode) wire.Member { return wire.Member{ID: n.id, PeerAddress: n.address} }

func half(slot int) wire.Shard { return wire.Shard(slot % 2) }

func writeThrough(t *testing.T, base, path string) (reply, error) {
	t.Helper()
	return (&cluster{}).try(request{method: "PUT", base: base, path: path, body: []byte("v")})
}

// TestWithoutTableRepliesAreNotReady: no node can be reached, so nobody knows which shard a key
// belongs to.
func TestWithoutTableRepliesAreNotReady(t *testing.T) {
	memnet.Test(t, testWithoutTableRepliesAreNotReady)
}

func testWithoutTableRepliesAreNotReady(t *testing.T) {
	base := runRouter(t, shardrouter.Config{Seeds: []string{"127.0.0.1:1"}})
	spec := loadDescription(t)
	for _, q := range []request{
		{method: "PUT", base: base, path: "/v1/kv/x", body: []byte("v")},
		{method: "GET", base: base, path: "/v1/kv/x"},
		{method: "GET", base: base, path: "/v1/kv"},
		{method: "GET", base: base, path: "/v1/operations/x"},
		{method: "POST", base: base, path: "/v1/batch", body: []byte(`{"op":"get","key":"x"}`)},
		{method: "GET", base: base, path: "/v1/health/ready"},
	} {
		r, err := (&cluster{}).try(q)
		if err != nil {
			t.Fatal(err)
		}
		spec.check(t, q, r)
		wantStatus(t, r, 503, wire.NotApplied)
		if p := problemIn(t, r); p.Code != wire.CodeNotReady {
			t.Errorf("%s %s: %+v", q.method, q.path, p)
		}
	}
}

// TestWriteFollowsMovedSlot: the router's table is out of date. The old owner refuses the write,
// and the new table has the new owner.
func TestWriteFollowsMovedSlot(t *testing.T) { memnet.Test(t, testWriteFollowsMovedSlot) }

func testWriteFollowsMovedSlot(t *testing.T) {
	zero, one := newFakeNode(t, "s0n0", 0), newFakeNode(t, "s1n0", 1)
	shards := map[wire.Shard][]wire.Member{0: {member(zero)}, 1: {member(one)}}
	for _, n := range []*fakeNode{zero, one} {
		n.set(func() { n.role, n.key, n.table = "leader", n.accept, fakeTable(1, half, shards) })
	}
	base := runRouter(t, shardrouter.Config{Seeds: []string{zero.address}, LeaderWait: 300 * time.Millisecond})
	eventually(t, "shard 1 answers for a", func() error {
		if r, err := writeThrough(t, base, "/v1/kv/a"); err != nil || r.header.Get(wire.HeaderNode) != "s1n0" {
			return fmt.Errorf("%d %v", r.status, err)
		}
		return nil
	})
	one.set(func() { one.key = refuse(wire.CodeMisdirected, "") })
	moved := fakeTable(2, func(slot int) wire.Shard { return 0 }, shards)
	moved.Epoch = 2
	zero.set(func() { zero.table = moved })
	one.set(func() { one.table = moved })
	eventually(t, "shard 0 answers for a", func() error {
		if r, err := writeThrough(t, base, "/v1/kv/a"); err != nil || r.header.Get(wire.HeaderNode) != "s0n0" {
			return fmt.Errorf("%d %s %v", r.status, r.body, err)
		}
		return nil
	})
}
