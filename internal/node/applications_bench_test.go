//go:build unix

package node

import (
	"bufio"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/replica/controller"
)

// The benchmarks of this file measure transactions and expiry: make bench-applications.
// Three nodes with three shards, and the clients, run in this process.

func openBenchCluster(b *testing.B) *Dev {
	collectAsServe(b)
	cfg := DevConfig{
		Listen:  "127.0.0.1:0",
		DataDir: b.TempDir(),
		Shards:  3,
		Nodes:   3,
		Tuning:  controller.DefaultTuning(),
	}
	d, err := OpenDev(b.Context(), cfg)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { closeDev(b, d) })
	return d
}

func rawRequestWith(method, path, body string) []byte {
	return fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: bench\r\nContent-Length: %d\r\n\r\n%s",
		method, path, len(body), body)
}

// latencies repeats a request on a new connection while goOn holds, and returns the milliseconds
// that each took.
func latencies(b *testing.B, address string, request []byte, goOn func() bool) (took []float64) {
	conn, err := network.Dial(b.Context(), address)
	if err != nil {
		b.Error(err)
		return nil
	}
	defer conn.Close()
	for reader := bufio.NewReader(conn); goOn(); {
		start := time.Now()
		if err := rawCall(conn, reader, request); err != nil {
			b.Error(err)
			break
		}
		took = append(took, 1e3*time.Since(start).Seconds())
	}
	return took
}

func before(end time.Time) func() bool { return func() bool { return time.Now().Before(end) } }

// BenchmarkTransactionLatency has one client, which sends each kind of request for 200 ms in turn.
func BenchmarkTransactionLatency(b *testing.B) {
	d := openBenchCluster(b)
	waitReady(b, d)
	twoPuts := func(a, b string) []byte {
		return rawRequestWith("POST", "/v1/txn",
			fmt.Sprintf(`{"then":[{"op":"put","key":%q,"value":"v"},{"op":"put","key":%q,"value":"v"}]}`, a, b))
	}
	names := []string{"put", "one-shard", "two-shards"}
	requests := [][]byte{rawRequestWith("PUT", "/v1/kv/a", "v"), twoPuts("a", "other-a"), twoPuts("a", "b")}
	took := make([][]float64, len(requests))
	for b.Loop() {
		for i, request := range requests {
			took[i] = append(took[i],
				latencies(b, d.APIAddress(), request, before(time.Now().Add(200*time.Millisecond)))...)
		}
	}
	b.ReportMetric(0, "ns/op")
	for i, name := range names {
		b.ReportMetric(median(took[i]), name+"-ms")
	}
	b.ReportMetric(median(took[2])/median(took[0]), "two-shards/put")
}

// BenchmarkMassExpiry compares the p99 of puts by 8 clients before a million keys expire at the
// same moment, and until all are gone.
func BenchmarkMassExpiry(b *testing.B) {
	const keys, calm = 1_000_000, 8 * time.Second
	d := openBenchCluster(b)
	waitReady(b, d)
	var without, with, seconds []float64
	for b.Loop() {
		expiry := time.Now().Add(40 * time.Second)
		storeUntil(b, d, keys, expiry)
		if time.Until(expiry) < calm {
			b.Fatal("storing the keys took too long: is the machine busy?")
		}
		putsP99(b, d, before(expiry.Add(-calm))) // snapshots of the new keys end meanwhile
		without = append(without, putsP99(b, d, before(expiry)))
		with = append(with, putsP99(b, d, func() bool { return keysAt(d.Nodes[0]) > 100 }))
		seconds = append(seconds, time.Since(expiry).Seconds())
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(without), "p99-before-ms")
	b.ReportMetric(median(with), "p99-during-ms")
	b.ReportMetric(median(seconds), "expiry-s")
}

func storeUntil(b *testing.B, d *Dev, keys int, expiry time.Time) {
	kv, err := client.New(client.Config{Endpoints: []string{"http://" + d.APIAddress()}})
	if err != nil {
		b.Fatal(err)
	}
	defer kv.Close()
	batch := make([]client.Op, 10_000)
	for first := 0; first < keys; first += len(batch) {
		ttl := max(time.Millisecond, time.Until(expiry))
		for i := range batch {
			batch[i] = client.OpPut(fmt.Sprint("session:", first+i), []byte("v"), client.TTL(ttl))
		}
		results, err := kv.Batch(b.Context(), batch)
		if err != nil ||
			slices.ContainsFunc(results, func(r client.Result) bool { return r.Outcome != wire.Applied }) {
			b.Fatal("not all keys were stored:", err)
		}
	}
}

func keysAt(n *Node) (keys uint64) {
	for _, r := range n.replicas.All() {
		keys += r.Controller().View().Keys()
	}
	return keys
}

func putsP99(b *testing.B, d *Dev, goOn func() bool) float64 {
	took := make([][]float64, 8)
	var clients sync.WaitGroup
	for i := range took {
		clients.Go(func() {
			took[i] = latencies(b, d.APIAddress(), rawRequestWith("PUT", fmt.Sprint("/v1/kv/k", i), "v"), goOn)
		})
	}
	clients.Wait()
	all := slices.Sorted(slices.Values(slices.Concat(took...)))
	if len(all) == 0 {
		b.Fatal("no put was measured")
	}
	return all[len(all)*99/100]
}
