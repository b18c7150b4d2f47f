//go:build unix

package node

import (
	"bufio"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/httpserver"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/wire"
)

// The benchmarks of this file measure transactions, expiry and watches: make bench-applications.
// Three nodes with three shards, and the clients, run in this process.

func openBenchCluster(b *testing.B, cfg DevConfig) *Dev {
	collectAsServe(b)
	cfg.Listen, cfg.DataDir, cfg.Shards, cfg.Nodes, cfg.Tuning = "127.0.0.1:0", b.TempDir(), 3, 3, controller.DefaultTuning()
	d, err := OpenDev(b.Context(), cfg)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { closeDev(b, d) })
	return d
}

func rawRequestWith(method, path, body string) []byte {
	return fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: bench\r\nContent-Length: %d\r\n\r\n%s", method, path, len(body), body)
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
	d := openBenchCluster(b, DevConfig{})
	waitReady(b, d)
	twoPuts := func(a, b string) []byte {
		return rawRequestWith("POST", "/v1/txn", fmt.Sprintf(`{"then":[{"op":"put","key":%q,"value":"v"},{"op":"put","key":%q,"value":"v"}]}`, a, b))
	}
	names := []string{"put", "one-shard", "two-shards"}
	requests := [][]byte{rawRequestWith("PUT", "/v1/kv/a", "v"), twoPuts("a", "other-a"), twoPuts("a", "b")}
	took := make([][]float64, len(requests))
	for b.Loop() {
		for i, request := range requests {
			took[i] = append(took[i], latencies(b, d.APIAddress(), request, before(time.Now().Add(200*time.Millisecond)))...)
		}
	}
	b.ReportMetric(0, "ns/op")
	for i, name := range names {
		b.ReportMetric(quartile(took[i], 2), name+"-ms")
	}
	b.ReportMetric(quartile(took[2], 2)/quartile(took[0], 2), "two-shards/put")
}

// BenchmarkMassExpiry compares the p99 of puts by 8 clients before a million keys expire at the
// same moment, and until all are gone.
func BenchmarkMassExpiry(b *testing.B) {
	const keys, calm = 1_000_000, 8 * time.Second
	d := openBenchCluster(b, DevConfig{})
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
	b.ReportMetric(quartile(without, 2), "p99-before-ms")
	b.ReportMetric(quartile(with, 2), "p99-during-ms")
	b.ReportMetric(quartile(seconds, 2), "expiry-s")
}

func storeUntil(b *testing.B, d *Dev, keys int, expiry time.Time) {
	kv, err := client.New(client.Config{Endpoints: []string{"http://" + d.APIAddress()}})
	if err != nil {
		b.Fatal(err)
	}
	defer kv.Close()
	batch := make([]wire.BatchOperation, 10_000)
	for first := 0; first < keys; first += len(batch) {
		ttl := uint64(max(1, time.Until(expiry).Milliseconds()))
		for i := range batch {
			batch[i] = wire.BatchOperation{Op: "put", Key: fmt.Append(nil, "session:", first+i), Value: []byte("v"), TTL: ttl}
		}
		results, err := kv.Batch(b.Context(), batch)
		if err != nil || slices.ContainsFunc(results, func(r wire.BatchResult) bool { return r.Outcome != wire.Applied }) {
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

// BenchmarkWatchers opens 10,000 watches of a prefix at one node. An iteration is one put, until
// each watcher has read it. The network is in memory, so that no limit of open files counts.
func BenchmarkWatchers(b *testing.B) {
	const watchers = 10_000
	memory := &memnet.Network{}
	d := openBenchCluster(b, DevConfig{Network: memory, Limits: Config{Connections: httpserver.NewConnectionLimiter(maxConnections, nil, nil)}})
	send := func(request []byte) (net.Conn, *bufio.Reader) {
		conn, err := memory.Dial(b.Context(), d.Nodes[0].APIAddress())
		if err == nil {
			b.Cleanup(func() { conn.Close() })
			_, err = conn.Write(request)
		}
		if err != nil {
			b.Fatal(err)
		}
		return conn, bufio.NewReaderSize(conn, 256)
	}
	put := func(value string) {
		conn, reader := send(nil)
		defer conn.Close()
		if err := rawCall(conn, reader, rawRequestWith("PUT", "/v1/kv/settings:a", value)); err != nil {
			b.Fatal(err)
		}
	}
	put("first") // waits for a leader
	idle, streams := heapAndStacks(), make([]*bufio.Reader, watchers)
	for some := range slices.Chunk(streams, 500) { // one by one would take minutes
		for i := range some {
			_, some[i] = send(rawRequestWith("GET", wire.PathWatch+"?prefix=settings:&from=now", ""))
		}
		for _, stream := range some {
			readUntil(b, stream, "event: ready")
		}
	}
	for n := 0; b.Loop(); n++ {
		put(fmt.Sprint("value", n))
		for _, stream := range streams {
			readUntil(b, stream, fmt.Sprintf(`"value%d"`, n))
		}
	}
	b.ReportMetric(float64(heapAndStacks()-idle)/watchers/1024, "KiB/watcher")
}

func readUntil(b *testing.B, stream *bufio.Reader, text string) {
	for {
		line, err := stream.ReadString('\n')
		if err != nil || strings.HasPrefix(line, "event: end") || strings.HasPrefix(line, "HTTP/1.1 4") || strings.HasPrefix(line, "HTTP/1.1 5") {
			b.Fatalf("no %s: %q, %v", text, line, err)
		}
		if strings.Contains(line, text) {
			return
		}
	}
}

func heapAndStacks() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapInuse + m.StackInuse
}
