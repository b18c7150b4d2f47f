package node

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// virtualCluster is a cluster with two shards for tests under memnet.Test. Its nodes are numbered
// from 0, and keep their addresses when they start again.
type virtualCluster struct {
	t         *testing.T
	network   memnet.Network
	directory string
	hosts     []string
	nodes     []*Node
	errors    syncBuffer // of the logs
	links     links
	change    func(host string, cfg *Config) // nil: no change
}

// newVirtualCluster starts a node on each IP address, and waits until all have joined.
func newVirtualCluster(t *testing.T, security Security, hosts ...string) *virtualCluster {
	return newChangedCluster(t, security, hosts, nil)
}

// newChangedCluster is newVirtualCluster with a change of each node's configuration.
func newChangedCluster(t *testing.T, security Security, hosts []string, change func(host string, cfg *Config)) *virtualCluster {
	c := &virtualCluster{t: t, change: change, directory: memdir.New(t), hosts: hosts, nodes: make([]*Node, len(hosts))}
	t.Cleanup(func() {
		for _, n := range c.nodes {
			if n != nil {
				_ = n.closeNow(context.Background()) // the test has its result
			}
		}
	})
	for i := range hosts {
		c.start(i, security)
	}
	c.nodes[0].initCluster(t.Context())
	for i := range hosts {
		c.awaitJoined(i)
	}
	return c
}

func (c *virtualCluster) start(i int, security Security) {
	c.t.Helper()
	api, err := c.network.Listen(c.t.Context(), c.hosts[i]+":8080")
	c.must(err)
	peers, err := c.network.Listen(c.t.Context(), c.hosts[i]+":7080")
	c.must(err)
	c.must(security.check(api, peers))
	name := fmt.Sprintf("n%d", i+1)
	cfg := Config{
		Cluster: "virtual", Node: name, ShardCount: 2, DataDir: filepath.Join(c.directory, name), MemoryQuota: 64 << 20, Tuning: devTuning(),
		Security: security, Logger: slog.New(slog.NewTextHandler(&c.errors, &slog.HandlerOptions{Level: slog.LevelError})), dial: c.dialFrom(c.hosts[i]),
	}
	for _, host := range c.hosts {
		cfg.Join = append(cfg.Join, host+":7080")
	}
	if c.change != nil {
		c.change(c.hosts[i], &cfg)
	}
	c.nodes[i], err = open(cfg, api, peers)
	c.must(err)
}

// restart stops a node gracefully, and starts it with these settings.
func (c *virtualCluster) restart(i int, security Security) {
	c.t.Helper()
	c.must(c.nodes[i].Close(c.t.Context()))
	c.start(i, security)
	c.awaitJoined(i)
}

func (c *virtualCluster) awaitJoined(i int) {
	c.t.Helper()
	c.waitUntil(i, "joined", c.nodes[i].host.hasJoined.Load)
}

// waitUntil waits for a condition, during which the node must not fail.
func (c *virtualCluster) waitUntil(i int, what string, holds func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); c.keepsRunning(i, 10*time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("n%d has not %s within a minute; the logs say %s", i+1, what, c.errors.String())
		}
	}
}

// keepsRunning fails the test if the node fails within some time.
func (c *virtualCluster) keepsRunning(i int, within time.Duration) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), within)
	defer cancel()
	if err := c.nodes[i].Wait(ctx); err != nil {
		c.t.Fatalf("n%d has failed: %v", i+1, err)
	}
}

// connect returns a client of some nodes, by default of all.
func (c *virtualCluster) connect(config client.Config, hosts ...string) *client.Client {
	c.t.Helper()
	scheme := "http://"
	if config.TLS != nil {
		scheme = "https://"
	}
	if len(hosts) == 0 {
		hosts = c.hosts
	}
	for _, host := range hosts {
		config.Endpoints = append(config.Endpoints, scheme+host+":8080")
	}
	config.Dial, config.AutoIdempotency = c.network.Dial, true
	kv, err := client.New(config)
	c.must(err)
	c.t.Cleanup(func() { _ = kv.Close() })
	return kv
}

func (c *virtualCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// send makes one request over TLS, without the retries of a client. It returns the reply and its
// body.
func (c *virtualCluster) send(config client.Config, method, host, path, body string) (*http.Response, string) {
	c.t.Helper()
	request, err := http.NewRequestWithContext(c.t.Context(), method, "https://"+host+":8080"+path, strings.NewReader(body))
	c.must(err)
	if config.Token != "" {
		request.Header.Set("Authorization", "Bearer "+config.Token)
	}
	transport := http.Transport{
		TLSClientConfig: config.TLS, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return c.network.Dial(ctx, address) },
	}
	response, err := transport.RoundTrip(request)
	c.must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	c.must(err)
	return response, string(text)
}
