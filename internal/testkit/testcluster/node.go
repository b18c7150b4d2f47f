package testcluster

import (
	"cmp"
	"context"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/node"
)

// patience limits each wait. It is long, because a busy machine must not fail a test.
const patience = time.Minute

// Node is a node of a Cluster. It outlasts restarts.
type Node struct {
	*node.Node // of the latest Start
	*machine
	Config node.Config // for the next Start

	isRunning, hasFailed atomic.Bool
}

// NewPorts gives the node other ports for its next Start.
func (n *Node) NewPorts() {
	n.cluster.t.Helper()
	n.release()
	n.Config.Listen, n.Config.PeerListen = n.reserve(), n.reserve()
}

// Start opens the node, and waits for nothing. In memory a node keeps its ports. With sockets it
// gets new ports for each start, because another test may have taken the old ones.
func (n *Node) Start() {
	n.cluster.t.Helper()
	if n.cluster.options.Network == nil && len(n.reserved) == 0 {
		n.NewPorts()
	}
	opened, err := node.Open(n.cluster.t.Context(), n.Config)
	n.release()
	n.cluster.must(err)
	n.Node = opened
	n.isRunning.Store(true)
	n.hasFailed.Store(false)
}

// Stop closes the node at once, if it runs.
func (n *Node) Stop() {
	n.release()
	if !n.isRunning.Swap(false) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := n.CloseNow(ctx); err != nil && !n.hasFailed.Load() {
		n.cluster.t.Errorf("close %s: %v", n.Name(), err)
	}
}

// Close stops the node gracefully, at the latest when ctx ends.
func (n *Node) Close(ctx context.Context) error {
	n.isRunning.Store(false)
	return n.Node.Close(ctx)
}

// Wait is like node.Node.Wait. If it returns an error, Stop does not expect a clean close.
func (n *Node) Wait(ctx context.Context) error {
	err := n.Node.Wait(ctx)
	if err != nil {
		n.hasFailed.Store(true)
	}
	return err
}

// Wipe stops the node, and deletes its data directory.
func (n *Node) Wipe() {
	n.cluster.t.Helper()
	n.Stop()
	n.cluster.must(os.RemoveAll(n.Config.DataDir))
}

// Await waits for a condition, during which the node must not fail. what continues the sentence
// "n1 has not".
func (n *Node) Await(what string, holds func() bool) {
	t := n.cluster.t
	t.Helper()
	for deadline := time.Now().Add(patience); !holds(); n.KeepsRunning(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s has not %s within a minute; the logs say %s", n.Name(), what, n.cluster.Errors.String())
		}
	}
}

// KeepsRunning fails the test if the node fails within some time.
func (n *Node) KeepsRunning(within time.Duration) {
	t := n.cluster.t
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	if err := n.Wait(ctx); err != nil {
		t.Fatalf("%s has failed: %v", n.Name(), err)
	}
}

// Router is a standalone router of a Cluster.
type Router struct {
	*node.Router
	*machine
}

// AddRouter starts a router, and waits for nothing. By default its seeds are the first nodes.
func (c *Cluster) AddRouter(config node.RouterConfig) Router {
	c.t.Helper()
	m := c.newMachine()
	config.Cluster, config.Listen, config.Network = c.Config.Cluster, m.Host+":0", m
	config.Logger = cmp.Or(config.Logger, c.Config.Logger)
	if config.Seeds == nil {
		config.Seeds = c.Config.Join
	}
	router, err := node.OpenRouter(c.t.Context(), config)
	c.must(err)
	c.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := router.Close(ctx); err != nil {
			c.t.Errorf("close the router: %v", err)
		}
	})
	return Router{router, m}
}

// AddReadyRouter starts a router with the security of the nodes, and waits until it is ready.
func (c *Cluster) AddReadyRouter() Router {
	c.t.Helper()
	router := c.AddRouter(node.RouterConfig{Security: c.Config.Security})
	c.awaitReady(router.AwaitReady)
	return router
}

func (c *Cluster) awaitReady(await func(context.Context) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	if err := await(ctx); err != nil {
		c.t.Fatal("starting the cluster:", err)
	}
}

// Buffer collects a log. It is safe for concurrent use.
type Buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write implements io.Writer.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// String returns all that was written.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
