//go:build integration

package jepsenlite

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// BenchmarkWatchersOverSockets opens 10,000 watches of a prefix at one of three real nodes, or as
// many as that node takes: this depends on its limit of open files, and on the number of addresses
// that the clients have. An iteration is one put, until each watcher has read it.
func BenchmarkWatchersOverSockets(b *testing.B) {
	for _, addresses := range []int{1, 250} {
		b.Run(fmt.Sprint("addresses=", addresses), func(b *testing.B) { measureWatchers(b, addresses) })
	}
}

func measureWatchers(b *testing.B, addresses int) {
	const mib = 1 << 20
	nodes := startBenchCluster(b).Nodes
	idle := residentBytes(b, nodes[0])
	streams := openWatches(b, nodes[0], addresses)
	most := residentBytes(b, nodes[0])
	var took []time.Duration
	for b.Loop() {
		value, start := fmt.Sprint("value", len(took)), time.Now()
		// The watched node may have no connection left for the put.
		if reply, err := nodes[1].Put(b.Context(), "settings:a", value); err != nil || reply.Status >= 300 {
			b.Fatal(reply, err)
		}
		for _, stream := range streams {
			readUntil(b, stream, `"`+value+`"`)
		}
		took = append(took, time.Since(start))
		most = max(most, residentBytes(b, nodes[0]))
	}
	slices.Sort(took)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(len(streams)), "watchers")
	b.ReportMetric(idle/mib, "idle-MiB")
	b.ReportMetric(most/mib, "resident-MiB")
	b.ReportMetric((most-idle)/float64(len(streams))/1024, "KiB/watcher")
	b.ReportMetric(took[len(took)/2].Seconds(), "median-s")
	b.ReportMetric(took[len(took)-1].Seconds(), "longest-s")
}

// startBenchCluster starts three nodes with three shards and the default timeouts.
func startBenchCluster(b *testing.B) *cluster.Cluster {
	c, err := cluster.New(cluster.Options{Binary: binary, Dir: b.TempDir()})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := c.Close(); err != nil {
			b.Error(err)
		}
	})
	if err := c.Start(b.Context()); err != nil {
		b.Fatal(err)
	}
	return c
}

func residentBytes(b *testing.B, n *cluster.Node) float64 {
	memory, _, err := n.Resources()
	if err != nil {
		b.Fatal(err)
	}
	return float64(memory)
}

// openWatches returns when all watches that the node has taken are ready.
func openWatches(b *testing.B, n *cluster.Node, addresses int) (streams []*bufio.Reader) {
	// One by one would take minutes, and all at once would be too many requests under way.
	const wanted, atOnce = 10_000, 250
	for refused := false; !refused && len(streams) < wanted; {
		var asked []*bufio.Reader
		for i := range atOnce {
			asked = append(asked, askForWatch(b, n, net.IPv4(127, 0, 0, byte(2+i%addresses))))
		}
		for _, connection := range asked {
			// A full node answers 503, or closes a new connection to make space for the next one.
			reply, err := http.ReadResponse(connection, nil)
			if err != nil || reply.StatusCode == http.StatusServiceUnavailable {
				refused = true
				continue
			}
			if reply.StatusCode != http.StatusOK {
				b.Fatalf("after %d watches: %s", len(streams), reply.Status)
			}
			stream := bufio.NewReaderSize(reply.Body, 256)
			readUntil(b, stream, "event: "+wire.EventReady)
			streams = append(streams, stream)
		}
	}
	return streams
}

func askForWatch(b *testing.B, n *cluster.Node, from net.IP) *bufio.Reader {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}
	conn, err := dialer.DialContext(b.Context(), "tcp", n.API)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { conn.Close() })
	// If the node has closed the connection, the read of the reply fails too.
	_, _ = fmt.Fprintf(conn, "GET %s?prefix=settings:&from=now HTTP/1.1\r\nHost: %s\r\n\r\n", wire.PathWatch, n.API)
	return bufio.NewReaderSize(conn, 512)
}

func readUntil(b *testing.B, stream *bufio.Reader, text string) {
	for {
		line, err := stream.ReadString('\n')
		if err != nil || strings.HasPrefix(line, "event: "+wire.EventEnd) {
			b.Fatalf("no %s: %q, %v", text, line, err)
		}
		if strings.Contains(line, text) {
			return
		}
	}
}
