//go:build unix

package node

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/wire"
)

// costTurn is short, so that what else the machine does slows down both clusters of a pair alike.
const costTurn = 500 * time.Millisecond

// BenchmarkSecurityCost loads two clusters of three nodes in turn: make bench-security. One has TLS
// between nodes, TLS with clients and a token; the other has none of them. An iteration is a pair
// of turns, and cost-% is the median of the throughput lost in the pairs. The clients run in the
// same process, so their TLS counts, too.
func BenchmarkSecurityCost(b *testing.B) {
	collectAsServe(b)
	sides := [2]*costSide{newCostSide(b, nil), newCostSide(b, []access.Secret{access.NewSecret()})}
	for _, method := range []string{http.MethodPut, http.MethodGet} {
		b.Run(method, func(b *testing.B) {
			var costs []float64
			var rates, cpus [2][]float64
			for pair := 0; b.Loop(); pair++ {
				for _, i := range []int{pair % 2, 1 - pair%2} {
					rate, cpu := sides[i].turn(b, method)
					rates[i], cpus[i] = append(rates[i], rate), append(cpus[i], cpu)
				}
				costs = append(costs, 100*(1-rates[1][pair]/rates[0][pair]))
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(quartile(costs, 2), "cost-%")
			for i, name := range []string{"insecure", "secure"} {
				b.ReportMetric(quartile(rates[i], 2), name+"-ops/s")
				b.ReportMetric(quartile(cpus[i], 2), name+"-cpu-µs/op")
			}
			b.Logf("half of the pairs cost between %.1f and %.1f %%", quartile(costs, 1), quartile(costs, 3))
		})
	}
}

func quartile(values []float64, which int) float64 {
	return slices.Sorted(slices.Values(values))[len(values)*which/4]
}

// costSide is a cluster with connections of clients, spread over its nodes.
type costSide struct {
	conns  []net.Conn
	header string
}

func newCostSide(b *testing.B, secrets []access.Secret) *costSide {
	c, side := newSecuredCluster(b, 3, Security{Secrets: secrets}), &costSide{}
	var certificate certificateFunc
	var token wire.CreatedToken
	if secrets != nil {
		var err error
		if token, err = c.client.CreateToken(b.Context(), "app", wire.Permissions{Write: []string{"app:"}}); err != nil {
			b.Fatal(err)
		}
		certificate, side.header = access.NewAuthority(secrets[0]).Sign, "Authorization: Bearer "+token.Secret+"\r\n"
	}
	for _, n := range c.nodes {
		address := serveAgain(b, n, certificate)
		for range 22 {
			conn, err := network.Dial(b.Context(), address)
			if err != nil {
				b.Fatal(err)
			}
			if certificate != nil {
				conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
			}
			b.Cleanup(func() { conn.Close() })
			request, reader := side.request(http.MethodPut, len(side.conns)), bufio.NewReader(conn)
			c.eventually("a first write", func(wire.PlacementPlan) bool { return rawCall(conn, reader, request) == nil })
			side.conns = append(side.conns, conn)
		}
	}
	// Two leaders on one node share its disk: the clusters must not differ in this.
	c.eventually("leaders on two nodes", func(wire.PlacementPlan) bool {
		leading := map[string]bool{}
		for name, n := range c.nodes {
			for _, r := range n.replicas.All() {
				if r.Controller().Leading() {
					leading[name] = true
				}
			}
		}
		return len(leading) == 2
	})
	return side
}

// serveAgain opens a second port for clients: on loopback a node does not use TLS by itself.
func serveAgain(b *testing.B, n *Node, certificate certificateFunc) (address string) {
	l, err := network.Listen(b.Context(), "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	server := newServer(n.stack.API, n.cfg, n.cfg.Connections, certificate)
	go func() { _ = server.Serve(l) }()
	b.Cleanup(func() { server.Close() })
	return l.Addr().String()
}

func (s *costSide) request(method string, key int) []byte {
	head := fmt.Appendf(nil, "%s /v1/kv/app:%d HTTP/1.1\r\nHost: bench\r\n%s", method, key, s.header)
	if method == http.MethodPut {
		return fmt.Appendf(head, "Content-Length: 100\r\n\r\n%0100d", key)
	}
	return append(head, "\r\n"...)
}

// turn returns operations a second, and microseconds of CPU time for each.
func (s *costSide) turn(b *testing.B, method string) (rate, cpu float64) {
	var done atomic.Int64
	var clients sync.WaitGroup
	began, before := time.Now(), cpuTime(b)
	for key, conn := range s.conns {
		clients.Go(func() {
			request, reader := s.request(method, key), bufio.NewReader(conn)
			for time.Since(began) < costTurn {
				if err := rawCall(conn, reader, request); err != nil {
					b.Error(err)
					return
				}
				done.Add(1)
			}
		})
	}
	clients.Wait()
	operations := float64(done.Load())
	return operations / time.Since(began).Seconds(), float64((cpuTime(b) - before).Microseconds()) / operations
}
