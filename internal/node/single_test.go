package node

import (
	"context"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// openSingle opens the only node of a cluster, or one that waits for the others in Config.Join.
func openSingle(t *testing.T, cfg Config) *Node {
	t.Helper()
	cfg.Listen, cfg.PeerListen = "127.0.0.1:0", "127.0.0.1:0"
	cfg.Cluster, cfg.Node, cfg.ShardCount, cfg.DataDir, cfg.Tuning = "single", "a", 1, memdir.New(t), devTuning()
	n, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := n.CloseNow(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return n
}

// ask sends a request on a connection of its own.
func (n *Node) ask(t *testing.T, method, path, body string) (status int, text string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.APIAddress()+path,
		strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	content, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatal(err)
	}
	return reply.StatusCode, string(content)
}

// metric reads one metric without labels as an operator does.
func (n *Node) metric(t *testing.T, name string) float64 {
	t.Helper()
	_, text := n.ask(t, http.MethodGet, "/metrics", "")
	for line := range strings.Lines(text) {
		if value, found := strings.CutPrefix(line, name+" "); found {
			number, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err != nil {
				t.Fatal(err)
			}
			return number
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

// dialNode opens a connection whose reads and writes end after a while.
func dialNode(t *testing.T, n *Node) net.Conn {
	t.Helper()
	c, err := network.Dial(t.Context(), n.APIAddress())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return c
}

// openAlone opens a node that creates a cluster of its own, and waits for it.
func openAlone(t *testing.T, cfg Config) *Node {
	t.Helper()
	n := openSingle(t, cfg)
	waitUntil(t, "the cluster", n.host.hasJoined.Load)
	return n
}

// waitUntil returns when a condition holds, and fails the test if that takes a minute.
func waitUntil(t *testing.T, what string, holds func() bool) {
	t.Helper()
	next := time.Tick(10 * time.Millisecond)
	for end := time.Now().Add(time.Minute); !holds(); <-next {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// TestDataDirectoryHasOneProcess: also that of a node without replicas, which has no log to lock.
func TestDataDirectoryHasOneProcess(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := openAlone(t, Config{Network: new(memnet.Network)})
		made, _ := n.member.Replica(0)
		if err := n.host.drop(t.Context(), made); err != nil {
			t.Fatal(err)
		}
		second, err := Open(t.Context(), n.cfg)
		if err == nil || !strings.Contains(err.Error(), "in use by another process") {
			t.Errorf("opened twice: %v, %v", second != nil, err)
		}
	})
}
