// Package embedded runs a kvorum node inside your program.
//
// The node is a cluster of its own, like that of `kvorum serve --data DIR`: writes are durable, but
// not replicated. To grow later, stop your program, run `kvorum serve --data DIR --name embedded`,
// and let other nodes join.
//
// A process may have several nodes. They leave its signals, its standard log and its garbage
// collector alone. For tests there is [github.com/kvorum/kvorum/kvorumtest].
package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/node"
)

const (
	freePort     = "127.0.0.1:0"
	closeTimeout = time.Minute
)

// Config describes a node. The zero value is a private node with temporary data.
type Config struct {
	// DataDir keeps the data from one start to the next. It is created if it is missing, and takes
	// about 70 MiB when empty. Default: a temporary directory, which Close removes.
	DataDir string
	// Listen is a loopback address, such as 127.0.0.1:8080, for the HTTP API and the console.
	// Every program on this machine may then read and change everything. Port 0 is any free one.
	// Default: a free port that accepts only Node.Client.
	Listen string
	// MemoryQuota limits the data in memory, in bytes. Puts beyond it are refused. Default: about a
	// quarter of the memory that the process may use.
	MemoryQuota uint64
	// Logger gets the node's log. Default: none.
	Logger *slog.Logger
}

// Node is a running node. It is safe for concurrent use.
type Node struct {
	node      *node.Node
	client    *client.Client
	closed    atomic.Bool
	temporary string // the directory that Close removes, or ""
}

// Start starts a node, and returns when it is ready. ctx limits only the start: the node runs until
// Close. Start fails if the address or the directory is in use, or the data is damaged.
func Start(ctx context.Context, config Config) (*Node, error) {
	n := new(Node)
	if err := n.start(ctx, config); err != nil {
		return nil, nodeError{errors.Join(err, n.Close())}
	}
	return n, nil
}

func (n *Node) start(ctx context.Context, config Config) (err error) {
	server := node.Config{
		Cluster: "kvorum", Node: "embedded", ShardCount: 3, Listen: cmp.Or(config.Listen, freePort), PeerListen: freePort,
		DataDir: config.DataDir, MemoryQuota: config.MemoryQuota, Logger: config.Logger,
		DrainTime: time.Nanosecond, // no load balancer has to notice the stop
	}
	if !client.IsProtected("http://" + server.Listen) {
		return fmt.Errorf("Config.Listen is %q: give a loopback address such as 127.0.0.1:8080; for other machines run 'kvorum serve'", config.Listen)
	}
	var token string
	if config.Listen == "" {
		secret := access.NewSecret()
		server.Security.Secrets, token = []access.Secret{secret}, secret.AdminToken()
	}
	if config.DataDir == "" {
		if n.temporary, err = os.MkdirTemp("", "kvorum-embedded-"); err != nil {
			return fmt.Errorf("no temporary directory: %w; set Config.DataDir", err)
		}
		server.DataDir, server.Tuning = n.temporary, node.TemporaryTuning()
	}
	if n.node, err = node.Open(ctx, server); err != nil {
		return err
	}
	if n.client, err = client.New(client.Config{Endpoints: []string{n.URL()}, Token: token, Dial: n.dial, AutoIdempotency: true}); err != nil {
		return err
	}
	return n.node.AwaitReady(ctx)
}

func (n *Node) dial(ctx context.Context, address string) (net.Conn, error) {
	if n.closed.Load() {
		return nil, client.ErrClosed
	}
	return network.Dial(ctx, address)
}

// Client returns the node's client, which has client.Config.AutoIdempotency. After Close its calls
// and watches end with client.ErrClosed.
func (n *Node) Client() *client.Client { return n.client }

// URL is http://HOST:PORT, for other clients. They need Config.Listen.
func (n *Node) URL() string { return "http://" + n.node.APIAddress() }

// Wait returns nil when ctx ends, or an error with which `kvorum serve` would exit. Then call
// Close. Only one call gets the error.
func (n *Node) Wait(ctx context.Context) error {
	if err := n.node.Wait(ctx); err != nil {
		return nodeError{err}
	}
	return nil
}

// Close gives requests in flight 4 s to end, and stops the node. It may be called again.
// Acknowledged writes in Config.DataDir are safe without it.
func (n *Node) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	n.closed.Store(true)
	var errs []error
	if n.client != nil {
		errs = append(errs, n.client.Close())
	}
	if n.node != nil {
		errs = append(errs, n.node.Close(ctx))
	}
	return errors.Join(append(errs, os.RemoveAll(n.temporary))...)
}
