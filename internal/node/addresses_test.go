package node

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// awaitStoredTable waits until each node has stored a slot table that has all nodes.
func (c *growingCluster) awaitStoredTable() {
	c.t.Helper()
	c.eventually("all nodes in all stored tables", func(wire.PlacementPlan) bool {
		for _, n := range c.nodes {
			if table := n.member.Table(); table == nil || len(table.Nodes) < len(c.nodes) {
				return false
			}
		}
		return true
	})
}

// stopAndKeepPorts stops a node, and returns a function that starts it on the same ports. It is for
// clusters in memory, where no other test can take them.
func (c *growingCluster) stopAndKeepPorts(name string) (start func()) {
	api, peers := c.nodes[name].apiAddress, c.nodes[name].peerAddr
	c.stop(name)
	return func() {
		c.t.Helper()
		var l devListeners
		var err error
		if l.api, err = c.network.Listen(c.t.Context(), api); err == nil {
			l.peers, err = c.network.Listen(c.t.Context(), peers)
		}
		if err != nil {
			c.t.Fatal(err)
		}
		c.startOn(name, l)
	}
}

// openSecond opens another node of a name, with its own data directory and on new ports.
func (c *growingCluster) openSecond(name, directory string) *Node {
	c.t.Helper()
	other := *c
	other.directory, other.nodes = directory, map[string]*Node{}
	other.start(name)
	c.t.Cleanup(func() { other.stop(name) })
	return other.nodes[name]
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
	names := []string{"n1", "n2", "n3", "n4", "n5", "n6", "n7"} // one has no replica
	c := newMemoryCluster(t, len(names))
	if _, err := c.client.Put(t.Context(), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	c.awaitStoredTable()
	old, unused := c.join, []string{}
	for i, name := range names {
		c.stop(name)
		unused = append(unused, fmt.Sprintf("127.0.1.%d:7080", i+1))
	}
	listeners := map[string]devListeners{}
	for i, name := range names {
		address, join := to(i, old, unused)
		peers, err := c.network.Listen(t.Context(), address)
		api, apiErr := c.network.Listen(t.Context(), "127.0.0.1:0")
		if err != nil || apiErr != nil {
			t.Fatal(err, apiErr)
		}
		listeners[name], c.join = devListeners{api, peers}, join
		c.startOn(name, listeners[name])
	}
	c.connect("n1")
	c.eventually("the new addresses in the slot table", func(wire.PlacementPlan) bool {
		table, err := c.client.Table(t.Context())
		for _, n := range table.Nodes {
			if n.PeerAddress != listeners[n.Name].peers.Addr().String() {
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
		c := newMemoryCluster(t, 0)
		startAll := func(host string, join ...string) {
			for i := 1; i <= 3; i++ {
				peers, err := c.network.Listen(t.Context(), fmt.Sprintf("%s:708%d", host, i))
				api, apiErr := c.network.Listen(t.Context(), "127.0.0.1:0")
				if err != nil || apiErr != nil {
					t.Fatal(err, apiErr)
				}
				c.join, c.advertise = join, fmt.Sprintf("127.0.1.1:708%d", i)
				c.startOn(fmt.Sprint("n", i), devListeners{api, peers})
			}
			c.nodes["n1"].initCluster(t.Context())
			c.connect("n1")
		}
		startAll("127.0.1.1", "127.0.1.1:7081", "127.0.1.1:7082", "127.0.1.1:7083")
		c.setOwner("kept").awaitStoredTable()
		for name := range c.nodes {
			c.stop(name)
		}
		startAll("127.0.0.1", "127.0.0.1:7081")
		for name := range c.nodes {
			c.connect(name)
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
	c := (&growingCluster{t: t, network: new(memnet.Network), log: loggerThatSignals("another node of this name is running", refused)}).begin(3)
	c.awaitStoredTable()
	disk := c.nodes["n3"].member.Disk()
	c.openSecond("n3", memdir.New(t))
	select {
	case <-refused:
	case <-time.After(time.Minute):
		t.Fatal("the second node did not notice the first")
	}
	start := c.stopAndKeepPorts("n3")
	c.eventually("n3 to be silent for longer than the second waits for an answer", func(plan wire.PlacementPlan) bool {
		if table, err := c.client.Table(t.Context()); err == nil && table.Nodes[2].Disk != disk {
			t.Fatal("the second node has taken the name")
		}
		return len(plan.Nodes) == 3 && plan.Nodes[2].UnreachableSeconds >= 4
	})
	start()
	c.replicasOn("n3", 2)
}

// TestOldDirectoryOfMovedNodeIsRefused: its own slot table does not know of the move.
func TestOldDirectoryOfMovedNodeIsRefused(t *testing.T) {
	memnet.Test(t, testOldDirectoryOfMovedNodeIsRefused)
}

func testOldDirectoryOfMovedNodeIsRefused(t *testing.T) {
	c := newClusterInMemory(t, 3, 0)
	c.awaitStoredTable()
	start, directory := c.stopAndKeepPorts("n3"), memdir.New(t)
	if err := os.CopyFS(filepath.Join(directory, "n3"), os.DirFS(filepath.Join(c.directory, "n3"))); err != nil {
		t.Fatal(err)
	}
	l, err := listenTwoOn(t.Context(), c.network)
	if err != nil {
		t.Fatal(err)
	}
	moved := *c
	moved.directory, moved.nodes, moved.join = directory, map[string]*Node{}, []string{l.peers.Addr().String()}
	moved.startOn("n3", l)
	defer moved.stop("n3")
	c.eventually("the new address in the slot table", func(wire.PlacementPlan) bool {
		table, err := c.client.Table(t.Context())
		return err == nil && table.Nodes[2].PeerAddress == moved.join[0]
	})
	start()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := c.nodes["n3"].Wait(ctx); err == nil || !strings.Contains(err.Error(), "this data directory is a copy") {
		t.Errorf("the old node ended with %v", err)
	}
}

// TestAdministrationRefusesUnknownParameters: a parameter such as dry_run must not be ignored.
func TestAdministrationRefusesUnknownParameters(t *testing.T) {
	t.Parallel()
	c := newGrowingCluster(t, 1)
	c.awaitStoredTable()
	for _, call := range []string{
		"POST /v1/cluster/init", "POST /v1/cluster/nodes/n1/drain", "DELETE /v1/cluster/nodes/n1", "POST /v1/cluster/shards/0/split", "POST /v1/tokens", "DELETE /v1/tokens/t",
	} {
		method, path, _ := strings.Cut(call, " ")
		request, err := http.NewRequestWithContext(t.Context(), method, "http://"+c.nodes["n1"].APIAddress()+path+"?dry_run=true", nil)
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
	for want, cfg := range map[string]Config{
		"contains ~":            {Node: "n4~x"},
		"may be at most 16 MiB": {Node: "n1", MaxValueBytes: wire.HighestMaxValueBytes + 1},
	} {
		cfg.Cluster, cfg.DataDir, cfg.Listen, cfg.PeerListen = "c", memdir.New(t), "127.0.0.1:0", "127.0.0.1:0"
		if _, err := Open(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), want) {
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
