// Package embedded runs a kvorum node inside your program.
//
// The node forms a single-node cluster, like `kvorum serve --data DIR`. Writes are durable, but not
// replicated. To grow the cluster later, stop your program, run `kvorum serve --data DIR --name
// embedded`, and let other nodes join.
//
// A process may run several nodes. A node does not change the process's signal handling, standard
// logger or garbage collector settings. For tests, use [github.com/kvorum/kvorum/kvorumtest].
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
	// Listen is a loopback address, such as 127.0.0.1:8080, for the HTTP API and the console. If it
	// is set, every program on this machine may read and change all data. Port 0 selects a free
	// port. By default the node listens on a free port and accepts only the client that Node.Client
	// returns.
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
		Cluster:     "kvorum",
		Node:        "embedded",
		ShardCount:  3,
		Listen:      cmp.Or(config.Listen, freePort),
		PeerListen:  freePort,
		DataDir:     config.DataDir,
		MemoryQuota: config.MemoryQuota,
		Logger:      config.Logger,
		DrainTime:   time.Nanosecond, // there is no load balancer that needs time to notice the shutdown
	}
	if !client.IsProtected("http://" + server.Listen) {
		return fmt.Errorf("Config.Listen is %q: give a loopback address such as 127.0.0.1:8080; "+
			"for other machines run 'kvorum serve'", config.Listen)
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
	n.client, err = client.New(client.Config{
		Endpoints: []string{n.URL()},
		Token:     token,
		Dial:      n.dial,
	})
	if err != nil {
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

// Client returns a client of the node. After Close, its
// calls and watches fail with client.ErrClosed.
func (n *Node) Client() *client.Client { return n.client }

// URL returns the node's address as http://HOST:PORT. Other clients can use it only if
// Config.Listen is set.
func (n *Node) URL() string { return "http://" + n.node.APIAddress() }

// Wait blocks until ctx ends or the node fails. It returns nil in the first case, and otherwise the
// error with which `kvorum serve` would exit. Only one call of Wait gets that error. Call Close
// afterwards.
func (n *Node) Wait(ctx context.Context) error {
	if err := n.node.Wait(ctx); err != nil {
		return nodeError{err}
	}
	return nil
}

// Close gives requests in flight 4 s to finish, and stops the node. It may be called more than
// once. Acknowledged writes are durable in Config.DataDir even if Close is never called.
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
