package httpapi_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/shardrouter"
)

// runRefusingShards runs a router of two shards that answer all kinds of writes with a code.
func runRefusingShards(t *testing.T, code wire.Code) (base string) {
	zero, one := newFakeNode(t, "s0n0", 0), newFakeNode(t, "s1n0", 1)
	table := fakeTable(4, half, map[wire.Shard][]wire.Member{0: {member(zero)}, 1: {member(one)}})
	for _, n := range []*fakeNode{zero, one} {
		n.set(func() {
			n.role, n.table, n.key = "leader", table, refuse(code, "")
			n.other = map[string]http.HandlerFunc{
				pathTransaction:           n.key,
				"/v1/shard/delete-prefix": n.key,
				"/v1/shard/batch":         n.key,
			}
		})
	}
	base = runRouter(t, shardrouter.Config{Seeds: []string{zero.address}, LeaderWait: 5 * time.Second})
	eventually(t, "the table is known", func() error {
		r, err := writeThrough(t, base, "/v1/kv/a")
		if err != nil || strings.Contains(string(r.body), string(wire.CodeNotReady)) {
			return fmt.Errorf("%s %v", r.body, err)
		}
		return nil
	})
	return base
}

func TestRefusedRepetitionIsUnknown(t *testing.T) {
	for _, code := range []wire.Code{
		wire.CodeMemoryQuota, wire.CodeDiskFull, wire.CodeOverloaded, wire.CodeNoLeader, wire.CodeLocked,
	} {
		memnet.Run(t, string(code), func(t *testing.T) {
			base := runRefusingShards(t, code)
			for key, want := range map[string]wire.Outcome{"": wire.NotApplied, "i": wire.Unknown} {
				header, line := map[string]string{}, `{"op":"delete","key":"b"}`
				if key != "" {
					header["Idempotency-Key"], line = key, `{"op":"delete","key":"b","idempotency_key":"i"}`
				}
				for _, q := range []request{
					{method: "PUT", path: "/v1/kv/b", header: header},
					{method: "POST", path: "/v1/kv/b/increment", header: header},
					{method: "POST", path: "/v1/txn", header: header, body: []byte(incrementBoth)},
					{method: "POST", path: "/v1/batch", body: []byte(line)},
					{method: "POST", path: "/v1/batch?auto=true", body: []byte(line)},
				} {
					q.base = base
					r, err := (&cluster{}).try(q)
					hasHeader := r.status == http.StatusOK || r.header.Get(wire.HeaderOutcome) == string(want)
					if err != nil || !hasHeader ||
						!strings.Contains(string(r.body), `"code":"`+string(code)+`","outcome":"`+string(want)) {
						t.Errorf("%s with key %q: %d %s %v", q.path, key, r.status, r.body, err)
					}
				}
			}
		})
	}
}

func TestClientKnowsWhichIdempotencyKeysAreNew(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		base := runRefusingShards(t, wire.CodeMemoryQuota)
		for _, endpoint := range []string{base, "http://127.0.0.1:1"} { // nobody listens at the second
			kv, err := client.New(client.Config{
				Endpoints: []string{endpoint},
				Dial:      fakeNetwork.Dial,
				Retry:     client.RetryPolicy{MaxAttempts: 2},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer kv.Close()
			check := func(want wire.Outcome, key string, options ...client.Option) {
				t.Helper()
				deletion := client.OpDelete("b")
				if key != "" {
					deletion = client.OpDelete("b", client.IdempotencyKey(key))
				}
				results, _ := kv.Batch(t.Context(), []client.Op{deletion}, options...)
				if key != "" {
					options = append(options, client.IdempotencyKey(key))
				}
				_, put := kv.Put(t.Context(), "b", nil, options...)
				_, txn := kv.Transact(t.Context(), client.Transaction{
					Then: []client.Op{client.OpDelete("b")},
				}, options...)
				if client.OutcomeOf(put) != want || client.OutcomeOf(txn) != want || results[0].Outcome != want ||
					errors.Is(put, client.ErrStorageFull) != (endpoint == base) {
					t.Errorf("want %s: %v; %v; batch: %s", want, put, txn, results[0].Outcome)
				}
			}
			check(wire.NotApplied, "")
			check(wire.Unknown, "i")
			check(wire.NotApplied, "i", client.OnlyThisCall())
		}
	})
}

// The shard has split, but the slot table does not say so, as when shard 0 has no majority.
func TestRepeatedTransactionIsUnknownDuringASplit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		base := runRefusingShards(t, wire.CodeSlotMoved)
		r, _ := (&cluster{}).transact(t, base, incrementBoth, "Idempotency-Key", "i")
		wantStatus(t, r, http.StatusServiceUnavailable, wire.Unknown)
	})
}

func TestDeleteByPrefixDoesNotSkipMovedSlots(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r, err := (&cluster{}).try(request{
			method: "DELETE",
			base:   runRefusingShards(t, wire.CodeSlotMoved),
			path:   "/v1/kv?prefix=p",
		})
		if err != nil || !strings.Contains(string(r.body), "not all keys could be deleted") {
			t.Errorf("%d %s, %v", r.status, r.body, err)
		}
	})
}
