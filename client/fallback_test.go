//go:build go1.25

package client

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/internal/pipenet"
	"github.com/kvorum/kvorum/client/wire"
)

// The states of a tableNode.
const (
	nodeUp       int32 = iota
	nodeStopped        // refuses connections
	nodeOff            // does not answer at all
	nodeReplaced       // another cluster has its address
)

// tableNode is a node of a tableCluster.
type tableNode struct {
	address string
	state   atomic.Int32
	calls   atomic.Int32 // requests for keys
}

// tableCluster is a cluster whose nodes serve a slot table that lists them. Its client is
// configured with the first node only.
type tableCluster struct {
	t       *testing.T
	network pipenet.Network
	client  *Client

	mu    sync.Mutex
	nodes []*tableNode
}

func newTableCluster(t *testing.T) (c *tableCluster, configured *tableNode) {
	c = &tableCluster{t: t}
	configured = c.add()
	c.client = connect(t, func(config *Config) {
		config.Dial, config.Timeout, config.Retry = c.dial, 0, RetryPolicy{Max: 100 * time.Millisecond}
	}, "http://"+configured.address)
	return c, configured
}

func (c *tableCluster) all() []*tableNode {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes
}

func (c *tableCluster) add() *tableNode {
	n := new(tableNode)
	n.address = strings.TrimPrefix(c.network.Serve(c.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.serve(n, w, r)
	})), "http://")
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, n)
	return n
}

func (c *tableCluster) serve(n *tableNode, w http.ResponseWriter, r *http.Request) {
	w.Header().Set(wire.HeaderCluster, "own")
	switch n.state.Load() {
	case nodeStopped:
		hangUp(w, r)
	case nodeOff:
		<-r.Context().Done()
		return
	case nodeReplaced:
		w.Header().Set(wire.HeaderCluster, "other")
	}
	if isForTable(r) {
		table := wire.Table{Epoch: 3} // as in the receipts, so that only its age makes the table stale
		for _, node := range c.all() {
			table.Nodes = append(table.Nodes, wire.Node{APIAddress: node.address})
		}
		_ = json.NewEncoder(w).Encode(table)
	} else if !isProbe(r) {
		n.calls.Add(1)
		value("v")(w, r)
	}
}

func (c *tableCluster) dial(ctx context.Context, address string) (net.Conn, error) {
	for _, n := range c.all() {
		switch {
		case n.address == address && n.state.Load() == nodeStopped:
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		case n.address == address && n.state.Load() == nodeOff:
			<-ctx.Done()
			return nil, ctx.Err()
		}
	}
	return c.network.Dial(ctx, address)
}

// readFor reads ten times in each second.
func (c *tableCluster) readFor(d time.Duration) {
	c.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if err := get(c.t.Context(), c.client); err != nil {
			c.t.Fatal(err)
		}
	}
}

func TestLearntNodeIsUsedWhileNoEndpointWorks(t *testing.T) {
	for name, failure := range map[string]int32{"stopped": nodeStopped, "switched off": nodeOff} {
		runInVirtualTime(t, name, func(t *testing.T) {
			c, configured := newTableCluster(t)
			c.readFor(2 * time.Second)
			off, foreign, learnt := c.add(), c.add(), c.add()
			off.state.Store(nodeOff)
			foreign.state.Store(nodeReplaced)
			c.readFor(maxTableAge + time.Second)
			if learnt.calls.Load() > 0 {
				t.Error("a learnt node was used although the endpoint works")
			}

			configured.state.Store(failure)
			start := time.Now()
			if c.readFor(time.Millisecond); time.Since(start) > c.client.config.AttemptTimeout+2*time.Second {
				t.Errorf("the first read took %s", time.Since(start))
			}
			c.readFor(10 * time.Second)
			if learnt.calls.Load() < 90 || foreign.calls.Load() > 0 {
				t.Errorf("%d calls of the own cluster, %d of another", learnt.calls.Load(), foreign.calls.Load())
			}

			configured.state.Store(nodeUp)
			c.readFor(10 * time.Second)
			learnt.calls.Store(0)
			if c.readFor(time.Second); learnt.calls.Load() > 0 {
				t.Error("the client has not returned to its endpoint")
			}
		})
	}
}

// TestUnreachableLearntNodesDoNotProlongAnOutage is the case of a client behind a proxy.
func TestUnreachableLearntNodesDoNotProlongAnOutage(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c, proxy := newTableCluster(t)
		for range 3 {
			c.add().state.Store(nodeOff)
		}
		c.readFor(2 * time.Second)
		proxy.state.Store(nodeStopped)
		time.AfterFunc(time.Second, func() { proxy.state.Store(nodeUp) })
		start := time.Now()
		if err := get(t.Context(), c.client); err != nil || time.Since(start) > 1200*time.Millisecond {
			t.Errorf("%v after %s", err, time.Since(start))
		}
	})
}

func TestTokenIsNotSentToLearntNodesInPlainText(t *testing.T) {
	c := connect(t, func(c *Config) { c.Token = "secret" }, "http://127.0.0.1:1")
	c.routes.table.current.Store(&wire.Table{Nodes: []wire.Node{{APIAddress: "far:1"}, {APIAddress: "127.0.0.1:2"}}})
	if learnt := c.routes.learnt(); len(learnt) != 1 || learnt[0].Host != "127.0.0.1:2" {
		t.Error("the learnt nodes are", learnt)
	}
}
