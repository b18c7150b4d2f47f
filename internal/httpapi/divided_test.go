package httpapi_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

const profiles = 200

func profileKey(n int) string { return fmt.Sprintf("user:%d:profile", n) }

// putProfiles writes all keys with one writer, and with the numbers of this round.
func putProfiles(round int) (batch []client.Op) {
	for n := range profiles {
		batch = append(batch, client.OpPut(profileKey(n), fmt.Append(nil, round),
			client.WriteID(wire.WriteID{Writer: 1, Number: uint64(round*profiles + n + 1)})))
	}
	return batch
}

func storeFirstProfiles(t *testing.T, kv *client.Client) {
	t.Helper()
	if err := storeLikeImport(t.Context(), kv, putProfiles(0)); err != nil {
		t.Fatal(err)
	}
}

// splitBy splits a shard, and waits until that is finished.
func splitBy(t *testing.T, admin *client.Client, shard wire.Shard, by wire.SplitBy) {
	t.Helper()
	reply, err := admin.SplitShardBy(t.Context(), shard, by)
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the split ends", func() error {
		table, err := admin.Table(t.Context())
		if err != nil || !table.HasKeys(reply.NewShard) || len(table.Splits) > 0 {
			return fmt.Errorf("%v, %v", table.Splits, err)
		}
		return nil
	})
}

// storeLikeImport sends a batch until each write is known to be executed.
func storeLikeImport(ctx context.Context, writer *client.Client, left []client.Op) error {
	for ; len(left) > 0; time.Sleep(time.Millisecond) {
		results, err := writer.Batch(ctx, left)
		if err != nil {
			return err
		}
		var again []client.Op
		for i, r := range results {
			if failure, ok := errors.AsType[*client.Error](r.Err); ok && failure.Code != wire.CodeWriteIDPassed {
				again = append(again, left[i])
			}
		}
		left = again
	}
	return nil
}

func TestKeysThatEndAlikeAreSpreadWhileClientsWrite(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const rounds = 30
		c := memoryCluster(t, 1, 3)
		admin := connectInMemory(t, c.front())
		once := request{
			method: http.MethodPut,
			base:   c.front(),
			path:   keyPath("once"),
			header: map[string]string{wire.HeaderIdempotencyKey: "once"},
		}
		first := c.do(t, once)
		storeFirstProfiles(t, admin)
		changes := watch(t, admin, client.WatchOptions{Prefix: "user:", FromNow: true})
		changes.want("ready")
		var writing sync.WaitGroup
		writing.Go(func() {
			for round := 1; round <= rounds; round++ {
				if err := storeLikeImport(t.Context(), admin, putProfiles(round)); err != nil {
					t.Error(err)
				}
				time.Sleep(200 * time.Millisecond)
			}
		})
		writing.Go(func() { wantEachRoundOnce(changes, rounds) })
		for _, shard := range []wire.Shard{0, 0, 1} {
			splitBy(t, admin, shard, wire.BySize)
		}
		writing.Wait()
		c.wantEvenShards(t, admin, 4)
		again := c.do(t, once)
		if again.status != first.status || again.header.Get("ETag") != first.header.Get("ETag") {
			t.Errorf("a repeated write got %d %s", again.status, again.header.Get("ETag"))
		}
		if found, err := admin.Operation(t.Context(), "once"); err != nil || found.Status != first.status {
			t.Errorf("the write is looked up as %+v, %v", found, err)
		}
		c.wantAllProfiles(t)
	})
}

func wantEachRoundOnce(changes *watched, rounds int) {
	seen := map[string]int{}
	for left := rounds * profiles; left > 0; left-- {
		event, err, _ := changes.next()
		if seen[event.Item.Key]++; err != nil || string(event.Item.Value) != fmt.Sprint(seen[event.Item.Key]) {
			changes.t.Errorf("change %d of %s is to %s (%v)",
				seen[event.Item.Key], event.Item.Key, event.Item.Value, err)
			return
		}
	}
}

func (c *cluster) wantEvenShards(t *testing.T, admin *client.Client, shards int) {
	t.Helper()
	keys := map[string]int{}
	table, _ := admin.Table(t.Context())
	for n := range profiles {
		shard := c.get(t, c.front(), profileKey(n)).header.Get(wire.HeaderShard)
		if byTable, _ := wire.ShardOf(&table, profileKey(n)); shard != fmt.Sprint(byTable) {
			t.Fatalf("shard %s answers for %s, and the table names %d", shard, profileKey(n), byTable)
		}
		if keys[shard]++; keys[shard] > profiles/shards*11/10 {
			t.Fatalf("the shards have %v keys and more", keys)
		}
	}
}

// wantAllProfiles checks the requests that read all shards. It deletes the keys.
func (c *cluster) wantAllProfiles(t *testing.T) {
	t.Helper()
	listed, _ := c.list(t, c.front(), "prefix=user:&limit=1000")
	saved, _ := readArchive(t, c.do(t, request{method: http.MethodGet, base: c.front(), path: "/v1/backup"}).body)
	deleted := c.do(t, request{method: http.MethodDelete, base: c.front(), path: "/v1/kv?prefix=user:"})
	if len(listed) != profiles || len(saved) != profiles+1 ||
		!strings.Contains(string(deleted.body), fmt.Sprint(`"deleted":`, profiles)) {
		t.Errorf("%d keys are listed, %d are in a backup, and a delete says %s", len(listed), len(saved), deleted.body)
	}
}

func TestSplitByLoadSeparatesBusyKeys(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 1, 3)
		admin := connectInMemory(t, c.front())
		storeFirstProfiles(t, admin)
		ctx, cancel := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		defer clients.Wait()
		defer cancel()
		keepBusy := func(call func()) {
			clients.Go(func() {
				for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
					call()
				}
			})
		}
		wantRefusal := func(reason string) {
			_, err := admin.SplitShardBy(ctx, 0, wire.ByLoad)
			if !errors.Is(err, client.ErrConflict) || !strings.Contains(err.Error(), reason) {
				t.Fatalf("got %v, want %q", err, reason)
			}
		}
		wantRefusal("nothing to divide")
		keepBusy(func() { _, _ = admin.Put(ctx, profileKey(1), nil) })
		wantRefusal(`100 % of it is in bucket`)
		atFollower := connectInMemory(t, c.base(c.follower(t, 0)))
		keepBusy(func() { _, _ = atFollower.Get(ctx, profileKey(2)) })
		splitBy(t, admin, 0, wire.ByLoad)
		if c.get(t, c.front(), profileKey(1)).header.Get(
			wire.HeaderShard) == c.get(t, c.front(), profileKey(2)).header.Get(wire.HeaderShard) {
			t.Error("one shard still has both keys")
		}
	})
}

// A router with an old table sends a batch to the old owner.
func TestOldOwnerOfADividedSlotExecutesItsPartOfASequence(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 1, 1)
		admin := connectInMemory(t, c.front())
		storeFirstProfiles(t, admin)
		splitBy(t, admin, 0, wire.BySize)
		var requests []*kv.Request
		for n := range profiles {
			requests = append(requests, &kv.Request{
				Operation: kv.Put,
				Key:       []byte(profileKey(n)),
				Retry:     kv.Retry{WriteID: wire.WriteID{Writer: 2, Number: uint64(n + 1)}},
			})
		}
		parent := c.nodes()[0].Replicas().Get(0)
		results, err := parent.ExecuteBatch(t.Context(), requests, kv.BatchOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer results.Close()
		moved := store.AllBuckets().Without(parent.Controller().View().Buckets())
		for _, req := range requests {
			reply, err := results.Next()
			hasMoved := moved.Has(store.BucketOf(req.Key))
			if hasMoved != (err != nil) || reply.Code != "" || (hasMoved && wire.AsError(err).Moved != moved.String()) {
				t.Fatalf("%s got %q, %#v; the new shard has %v", req.Key, reply.Code, err, moved)
			}
		}
	})
}
