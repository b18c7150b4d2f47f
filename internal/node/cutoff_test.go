package node

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestCutOffNodesRefuseTokensAfterAMinute cuts off two of four nodes. One has a replica of shard 0,
// whose table gets old. The other has none, and still reaches that replica.
func TestCutOffNodesRefuseTokensAfterAMinute(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		strict := withSecrets(secret)
		strict.StrictRevocation = true
		c := newVirtualCluster(t, strict, append(threeMachines, "192.0.2.4")...)
		admin := client.Config{Token: secret.AdminToken(), TLS: trusting(t, secret)}
		app := client.Config{Token: c.createToken(admin), TLS: admin.TLS}
		c.waitUntil(0, "given a replica to the fourth node", c.isBalanced)
		with := slices.IndexFunc(c.nodes, func(n *Node) bool { return n.replicas.Get(0) != nil })
		without := slices.IndexFunc(c.nodes, func(n *Node) bool { return n.replicas.Get(0) == nil })
		minority := []string{c.hosts[with], c.hosts[without]}
		expect := func(when string, config client.Config, want wire.Code) {
			t.Helper()
			for _, host := range minority {
				if got := c.fetchTable(config, host); got != want {
					t.Errorf("%s, %s: got %q, want %q", when, host, got, want)
				}
			}
		}

		accept := func() bool { return c.fetchTable(app, minority[0]) == "" && c.fetchTable(app, minority[1]) == "" }
		c.waitUntil(with, "accepted the token", accept)
		c.links.cutOff(minority...)
		time.Sleep(54 * time.Second) // the last confirmation may be 5 s older than the cut
		expect("before the minute is over", app, "")
		time.Sleep(6 * time.Second)
		expect("after a minute", app, wire.CodeNotReady)
		expect("with the secret", admin, "")
		time.Sleep(15 * time.Second) // longer than one attempt to confirm
		expect("later", app, wire.CodeNotReady)

		c.links.cutOff()
		c.waitUntil(with, "accepted the token again", accept)
	})
}

// isBalanced reports whether each node has a replica, and each of the two shards has three.
func (c *virtualCluster) isBalanced() bool {
	replicas := 0
	for _, n := range c.nodes {
		if len(n.replicas.All()) == 0 {
			return false
		}
		replicas += len(n.replicas.All())
	}
	return replicas == 2*3
}

// fetchTable returns the code of the refusal, or "". The call needs a token, but no other node.
func (c *virtualCluster) fetchTable(config client.Config, host string) wire.Code {
	c.t.Helper()
	_, body := c.send(config, "GET", host, "/v1/cluster/table", "")
	var problem wire.Problem
	c.must(json.Unmarshal([]byte(body), &problem))
	return problem.Code
}

// links are the connections between the nodes of a virtualCluster.
type links struct {
	mu       sync.Mutex
	minority []string // hosts that reach only each other
	all      []link
	slow     atomic.Value // host that sends with a delay on the connections that it has opened
	hanging  atomic.Value // host whose connections stay open, and carry no more requests
}

type link struct {
	from, to string // hosts
	conn     net.Conn
}

// cutOff separates these hosts from all others, and ends an earlier cut. Clients reach all hosts.
func (l *links) cutOff(hosts ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.minority = hosts
	for _, link := range l.all {
		if l.isCut(link.from, link.to) {
			link.conn.Close()
		}
	}
}

func (l *links) isCut(from, to string) bool {
	return slices.Contains(l.minority, from) != slices.Contains(l.minority, to)
}

func (c *virtualCluster) dialFrom(from string) peer.DialFunc {
	return func(ctx context.Context, address string) (net.Conn, error) {
		to, _, _ := strings.Cut(address, ":")
		c.links.mu.Lock()
		defer c.links.mu.Unlock()
		if c.links.isCut(from, to) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.EHOSTUNREACH}
		}
		conn, err := c.network.Dial(ctx, address)
		if err != nil {
			return nil, err
		}
		c.links.all = append(c.links.all, link{from, to, conn})
		return delayedConn{conn, from, to, &c.links}, nil
	}
}

type delayedConn struct {
	net.Conn
	from, to string
	links    *links
}

func (c delayedConn) Write(p []byte) (int, error) {
	if host := c.links.hanging.Load(); host == c.from || host == c.to {
		return len(p), nil
	}
	if c.links.slow.Load() != c.from {
		return c.Conn.Write(p)
	}
	time.Sleep(40 * time.Millisecond)
	_, _ = c.Conn.Write(p) // the bytes have left: the sender cannot know that nobody reads them
	return len(p), nil
}
