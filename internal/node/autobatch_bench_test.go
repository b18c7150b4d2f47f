//go:build unix

package node

import (
	"context"
	"crypto/rand"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/replica/controller"
)

// BenchmarkSharedClient loads one shard on three nodes through one client, with 10,000 keys and
// random values of 256 bytes. All run in this process. An iteration is one put or get.
func BenchmarkSharedClient(b *testing.B) {
	collectAsServe(b)
	ctx := b.Context()
	dev, err := OpenDev(ctx, DevConfig{
		Listen:  "127.0.0.1:0",
		DataDir: b.TempDir(),
		Shards:  1,
		Nodes:   3,
		Tuning:  controller.DefaultTuning(),
		Version: "test",
	})
	if err != nil {
		b.Fatal(err)
	}
	defer dev.Close(context.Background())
	const keys, batchSize = 10_000, 128
	value := make([]byte, 256)
	_, _ = rand.Read(value)
	key := func(i int) string { return "key:" + strconv.Itoa(i*7919%keys) }
	connect := func(address string, alone bool) *client.Client {
		kv, err := client.New(client.Config{
			Endpoints:        []string{"http://" + address},
			DisableAutoBatch: alone,
			MaxConnections:   256,
		})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { kv.Close() })
		return kv
	}
	batch := func(kv *client.Client, first, size int) error {
		operations := make([]client.Op, size)
		for i := range operations {
			operations[i] = client.OpPut(key(first+i), value)
		}
		results, err := kv.Batch(ctx, operations)
		for i := range results {
			if results[i].Err != nil {
				return results[i].Err
			}
		}
		return err
	}
	if err := batch(connect(dev.APIAddress(), true), 0, keys); err != nil {
		b.Fatal(err)
	}
	byLeading := map[bool]string{}
	for _, n := range dev.Nodes {
		byLeading[n.replicas.All()[0].Leads()] = n.APIAddress()
	}
	leader := connect(byLeading[true], false)
	b.Run("batch", load(16, batchSize, func(i int) error { return batch(leader, i, batchSize) }))
	for name, kv := range map[string]*client.Client{
		"leader":   leader,
		"follower": connect(byLeading[false], false),
		"alone":    connect(byLeading[true], true),
	} {
		b.Run("put-"+name, load(256, 1, func(i int) error {
			_, err := kv.Put(ctx, key(i), value)
			return err
		}))
		b.Run("get-"+name, load(256, 1, func(i int) error {
			_, err := kv.Get(ctx, key(i))
			return err
		}))
	}
	// All small writes are forwarded in the key stream, so these should cost about the same.
	forwarder := connect(byLeading[false], true)
	b.Run("forwarded-put", load(256, 1, func(i int) error {
		_, err := forwarder.Put(ctx, key(i), value)
		return err
	}))
	b.Run("forwarded-ttl", load(256, 1, func(i int) error {
		_, err := forwarder.Put(ctx, key(i), value, client.TTL(time.Hour))
		return err
	}))
	b.Run("forwarded-increment", load(256, 1, func(i int) error {
		_, _, err := forwarder.Increment(ctx, "sum:"+key(i), 1)
		return err
	}))
}

// load is a benchmark in which each call does so many operations.
func load(callers, operations int, call func(i int) error) func(*testing.B) {
	return func(b *testing.B) {
		var begun atomic.Int64
		var running sync.WaitGroup
		before := cpuTime(b)
		for range callers {
			running.Go(func() {
				for begun.Load() < int64(b.N) {
					if err := call(int(begun.Add(int64(operations)))); err != nil {
						b.Error(err)
						return
					}
				}
			})
		}
		running.Wait()
		b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "ops/s")
		b.ReportMetric(float64((cpuTime(b)-before).Microseconds())/float64(b.N), "cpu-µs/op")
	}
}
