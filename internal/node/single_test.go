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
)

// openSingle opens the only node of a cluster, or one that waits for the others in Config.Join.
func openSingle(t *testing.T, on Network, cfg Config) *Node {
	t.Helper()
	l, err := listenTwoOn(t.Context(), on)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Cluster, cfg.Node, cfg.ShardCount, cfg.DataDir, cfg.Tuning = "single", "a", 1, memdir.New(t), devTuning()
	n, err := open(cfg, l.api, l.peers)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := n.closeNow(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return n
}

// ask sends a request on a connection of its own.
func (n *Node) ask(t *testing.T, method, path, body string) (status int, text string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.APIAddress()+path, strings.NewReader(body))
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
