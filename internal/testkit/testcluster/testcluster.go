// Package testcluster runs a cluster of real nodes inside a test: on sockets, or in virtual time on
// a network in memory. Tests can stop, restart and add nodes, add routers, and disturb the links
// between them. Applications use kvorumtest instead.
package testcluster

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// Options describe a cluster.
type Options struct {
	// Nodes is the number of nodes that create the cluster. With 0, the test starts all nodes.
	Nodes int
	// Network is for a test under memnet.Test; nil: sockets. Clusters may share a network.
	Network *memnet.Network
	// FirstHost is the IP address of n1 in Network; default: 127.0.0.1. Further nodes and routers
	// get the addresses after it. Outside loopback, nodes with a secret speak TLS to clients.
	FirstHost string
	// Shaper, if not nil, limits the links between the hosts of Network.
	Shaper *memnet.Shaper
	// Config is the initial Cluster.Config. The defaults are the cluster "test", two shards,
	// node.TemporaryTuning, and a logger that writes errors to Cluster.Errors.
	Config node.Config
	// Change, if not nil, adapts the configuration of each node. n1 has the index 0.
	Change func(index int, config *node.Config)
}

// Cluster is a cluster that ends with its test. Only the test's goroutine may change it.
type Cluster struct {
	Nodes []*Node // n1, n2 and so on, also those that are stopped
	// Config is the template for nodes that are added. Its Join has the first nodes, and its
	// DataDir has a directory for each node.
	Config node.Config
	Links  Links
	Errors Buffer // what the default logger has written

	t        testing.TB
	options  Options
	nextHost netip.Addr
}

// New starts a cluster, and waits until all its nodes are ready.
func New(t testing.TB, options Options) *Cluster {
	t.Helper()
	c := &Cluster{t: t, options: options, Config: options.Config}
	c.nextHost = netip.MustParseAddr(cmp.Or(options.FirstHost, "127.0.0.1"))
	c.Config.Cluster, c.Config.Version = cmp.Or(c.Config.Cluster, "test"), "test"
	c.Config.ShardCount = cmp.Or(c.Config.ShardCount, 2)
	c.Config.Tuning = cmp.Or(c.Config.Tuning, node.TemporaryTuning())
	c.Config.DataDir = memdir.New(t)
	if c.Config.Logger == nil {
		c.Config.Logger = slog.New(slog.NewTextHandler(&c.Errors, &slog.HandlerOptions{Level: slog.LevelError}))
	}
	t.Cleanup(func() {
		for _, n := range c.Nodes {
			n.Stop()
		}
	})
	var join []string
	for range options.Nodes {
		join = append(join, c.Add().Config.PeerListen)
	}
	c.Config.Join = join
	for _, n := range c.Nodes {
		n.Config.Join = join
		n.Start()
	}
	if options.Nodes > 0 {
		c.Nodes[0].InitCluster(t.Context())
	}
	for _, n := range c.Nodes {
		c.awaitReady(n.AwaitReady)
	}
	return c
}

// Add adds the next node. The test may change the node's Config, and then starts it.
func (c *Cluster) Add() *Node {
	c.t.Helper()
	n := &Node{Config: c.Config, machine: c.newMachine()}
	n.Config.Node, n.Config.Network = fmt.Sprint("n", len(c.Nodes)+1), n.machine
	n.Config.DataDir = filepath.Join(c.Config.DataDir, n.Config.Node)
	n.NewPorts()
	if c.options.Change != nil {
		c.options.Change(len(c.Nodes), &n.Config)
	}
	c.Nodes = append(c.Nodes, n)
	return n
}

// Node returns the first node of a name.
func (c *Cluster) Node(name string) *Node {
	i := slices.IndexFunc(c.Nodes, func(n *Node) bool { return n.Config.Node == name })
	if i < 0 {
		c.t.Fatalf("the cluster has no node %s", name)
	}
	return c.Nodes[i]
}

// Running returns the nodes that were started and not stopped.
func (c *Cluster) Running() []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return !n.isRunning.Load() })
}

// Connect returns a client of some nodes, by default of all that run.
func (c *Cluster) Connect(config client.Config, nodes ...*Node) *client.Client {
	c.t.Helper()
	scheme := "http://"
	if config.TLS != nil {
		scheme = "https://"
	}
	if len(nodes) == 0 {
		nodes = c.Running()
	}
	for _, n := range nodes {
		config.Endpoints = append(config.Endpoints, scheme+n.APIAddress())
	}
	config.Dial = c.Dial
	return Connect(c.t, config)
}

func (c *Cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// Start runs a cluster of one node with two shards until the test ends, and returns the URL of a
// router in front of it.
func Start(t testing.TB) string {
	t.Helper()
	return "http://" + New(t, Options{Nodes: 1}).AddReadyRouter().APIAddress()
}

// StartInMemory is Start for a test under memnet.Test, where keys expire only while the test waits.
// It returns the Endpoints and the Dial that a client needs.
func StartInMemory(t testing.TB) client.Config {
	t.Helper()
	c := New(t, Options{Nodes: 1, Network: new(memnet.Network)})
	return client.Config{Endpoints: []string{"http://" + c.AddReadyRouter().APIAddress()}, Dial: c.Dial}
}

// Connect returns a client that is closed when the test ends.
func Connect(t testing.TB, config client.Config) *client.Client {
	t.Helper()
	c, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}
