package node_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// awaitStoredTable waits until each node has stored a slot table that has all nodes.
func (c *cluster) awaitStoredTable() {
	c.t.Helper()
	c.eventually("all nodes in all stored tables", func(wire.PlacementPlan) bool {
		for _, n := range c.Running() {
			if table := n.Member().Table(); table == nil || len(table.Nodes) < len(c.Running()) {
				return false
			}
		}
		return true
	})
}

// move gives the new peer address and --join of node i, from all old addresses and as many unused
// ones.
type move func(i int, old, unused []string) (address string, join []string)

func TestAllNodesMoveToNewAddresses(t *testing.T) {
	for name, to := range map[string]move{
		"all know all":       func(i int, _, unused []string) (string, []string) { return unused[i], unused },
		"all know the first": func(i int, _, unused []string) (string, []string) { return unused[i], unused[:1] },
		"each knows the next": func(i int, _, unused []string) (string, []string) {
			return unused[i], unused[i+1 : min(i+2, len(unused))]
		},
		"exchanged": func(i int, old, _ []string) (string, []string) { return old[(i+1)%len(old)], old },
		"only the last stays": func(i int, old, unused []string) (string, []string) {
			if i == len(old)-1 {
				return old[i], old
			}
			return unused[i], old
		},
	} {
		t.Run(name, func(t *testing.T) { memnet.Test(t, func(t *testing.T) { testAllNodesMove(t, to) }) })
	}
}

func testAllNodesMove(t *testing.T, to move) {
	c := newCluster(t, inMemory(7, node.Config{})) // one has no replica
	if _, err := c.client.Put(t.Context(), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	c.awaitStoredTable()
	old, unused := c.Config.Join, []string{}
	for i, n := range c.Nodes {
		n.Stop()
		unused = append(unused, fmt.Sprintf("127.0.1.%d:7080", i+1))
	}
	for i, n := range c.Nodes {
		n.NewPorts()
		n.Config.PeerListen, n.Config.Join = to(i, old, unused)
		n.Start()
	}
	c.use("n1")
	c.eventually("the new addresses in the slot table", func(wire.PlacementPlan) bool {
		table, err := c.client.Table(t.Context())
		for _, n := range table.Nodes {
			if n.PeerAddress != c.Node(n.Name).PeerAddress() {
				return false
			}
		}
		return err == nil
	})
	if item, err := c.client.Get(t.Context(), "k"); err != nil || string(item.Value) != "v" {
		t.Errorf("got %q, %v", item.Value, err)
	}
}

// TestMovedNodesThatGiveTheirOldAddresses: so do nodes that listen on all interfaces. The others
// must use the host from which they are called.
func TestMovedNodesThatGiveTheirOldAddresses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(0, node.Config{}))
		for range 3 {
			c.Add()
		}
		startAll := func(host string, join ...string) {
			for i, n := range c.Nodes {
				n.Config.Listen, n.Config.PeerListen = "127.0.0.1:0", fmt.Sprintf("%s:708%d", host, i+1)
				n.Config.Join, n.Config.AdvertisePeer = join, fmt.Sprintf("127.0.1.1:708%d", i+1)
				n.Start()
			}
			c.Node("n1").InitCluster(t.Context())
			c.use("n1")
		}
		startAll("127.0.1.1", "127.0.1.1:7081", "127.0.1.1:7082", "127.0.1.1:7083")
		c.setOwner("kept").awaitStoredTable()
		for _, n := range c.Nodes {
			n.Stop()
		}
		startAll("127.0.0.1", "127.0.0.1:7081")
		for _, n := range c.Nodes {
			c.use(n.Name())
			c.wantOwner(c.client, "kept")
		}
	})
}

// TestSecondNodeOfANameWaitsDuringARestart: if it took the place of the first, the shards would
// lose the votes of that one.
func TestSecondNodeOfANameWaitsDuringARestart(t *testing.T) {
	memnet.Test(t, testSecondNodeOfANameWaitsDuringARestart)
}

func testSecondNodeOfANameWaitsDuringARestart(t *testing.T) {
	refused := make(chan struct{}, 1)
	c := newCluster(t, inMemory(3, node.Config{
		Logger: loggerThatSignals("another node of this name is running", refused),
	}))
	c.awaitStoredTable()
	disk := c.Node("n3").Member().Disk()
	second := c.Add()
	second.Config.Node = "n3"
	second.Start()
	select {
	case <-refused:
	case <-time.After(time.Minute):
		t.Fatal("the second node did not notice the first")
	}
	c.Node("n3").Stop()
	c.eventually("n3 to be silent for longer than the second waits for an answer", func(plan wire.PlacementPlan) bool {
		if table, err := c.client.Table(t.Context()); err == nil && table.Nodes[2].Disk != disk {
			t.Fatal("the second node has taken the name")
		}
		return len(plan.Nodes) == 3 && plan.Nodes[2].UnreachableSeconds >= 4
	})
	c.Node("n3").Start()
	c.replicasOn("n3", 2)
}

// TestOldDirectoryOfMovedNodeIsRefused: its own slot table does not know of the move.
func TestOldDirectoryOfMovedNodeIsRefused(t *testing.T) {
	memnet.Test(t, testOldDirectoryOfMovedNodeIsRefused)
}

func testOldDirectoryOfMovedNodeIsRefused(t *testing.T) {
	c := newCluster(t, inMemory(3, node.Config{}))
	c.replicasOn("n3", 2)
	c.awaitStoredTable()
	c.Node("n3").Stop()
	moved := c.Add()
	c.must(os.CopyFS(moved.Config.DataDir, os.DirFS(c.Node("n3").Config.DataDir)))
	moved.Config.Node, moved.Config.Join = "n3", []string{moved.Config.PeerListen}
	moved.Start()
	c.eventually("the new address in the slot table", func(wire.PlacementPlan) bool {
		table, err := c.client.Table(t.Context())
		return err == nil && table.Nodes[2].PeerAddress == moved.PeerAddress()
	})
	c.Node("n3").Start()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := c.Node("n3").Wait(ctx); err == nil || !strings.Contains(err.Error(), "this data directory is a copy") {
		t.Errorf("the old node ended with %v", err)
	}
}

// TestAdministrationRefusesUnknownParameters: a parameter such as dry_run must not be ignored.
func TestAdministrationRefusesUnknownParameters(t *testing.T) {
	t.Parallel()
	c := newCluster(t, testcluster.Options{Nodes: 1})
	c.awaitStoredTable()
	for _, call := range []string{
		"POST /v1/cluster/init", "POST /v1/cluster/nodes/n1/drain", "DELETE /v1/cluster/nodes/n1",
		"POST /v1/cluster/shards/0/split", "POST /v1/tokens", "DELETE /v1/tokens/t",
	} {
		method, path, _ := strings.Cut(call, " ")
		request, err := http.NewRequestWithContext(t.Context(), method,
			"http://"+c.Node("n1").APIAddress()+path+"?dry_run=true", nil)
		if err != nil {
			t.Fatal(err)
		}
		reply, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(reply.Body)
		if reply.Body.Close(); reply.StatusCode != http.StatusBadRequest || !strings.Contains(string(body), "dry_run") {
			t.Errorf("%s: %d %s", call, reply.StatusCode, body)
		}
	}
}

func TestNameAndValueLimitAreChecked(t *testing.T) {
	for want, cfg := range map[string]node.Config{
		"contains ~":            {Node: "n4~x"},
		"may be at most 16 MiB": {Node: "n1", MaxValueBytes: wire.HighestMaxValueBytes + 1},
	} {
		cfg.Cluster, cfg.DataDir, cfg.Listen, cfg.PeerListen = "c", memdir.New(t), "127.0.0.1:0", "127.0.0.1:0"
		if _, err := node.Open(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// loggerThatSignals sends to seen, if there is space, when a line contains text.
func loggerThatSignals(text string, seen chan<- struct{}) *slog.Logger {
	return slog.New(slog.NewTextHandler(signallingWriter{text, seen}, nil))
}

type signallingWriter struct {
	text string
	seen chan<- struct{}
}

func (w signallingWriter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), w.text) {
		select {
		case w.seen <- struct{}{}:
		default:
		}
	}
	return len(line), nil
}
