package rpc

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/peer"
)

// ClientConfig holds the identity and the settings with which a Client calls other nodes.
type ClientConfig struct {
	Self peer.Identity
	// IsNode is true for a node, and false for a standalone router. A node makes no calls until it
	// knows its cluster's id (see AdoptCluster). A standalone router joins the cluster to which
	// most of its Seeds belong. Seeds are peer addresses.
	IsNode   bool
	Seeds    []string
	Security *peer.Security // nil: no TLS
	Dial     peer.DialFunc  // default: network.Dial
	Logger   *slog.Logger
	// Nodes returns a new slice with the nodes of the cluster and their current addresses. If it is
	// nil, no connection is relayed around a broken link.
	Nodes func() []wire.Member

	Budget        *budget.Budget // limits the memory for streamed replies
	MaxValueBytes int64          // largest value that this node takes
}

// Client implements kv.Peers. It keeps the connections to other nodes.
type Client struct {
	dialer     dialer
	transports [poolCount]*http.Transport
	watches    remoteWatches
	streams    keyStreams
	endChecks  context.CancelFunc // ends the checks of detours

	budget        *budget.Budget
	maxValueBytes int64
}

// NewClient returns a client without connections.
func NewClient(cfg ClientConfig) *Client {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	c := &Client{dialer: dialer{cfg: cfg}, budget: cfg.Budget, maxValueBytes: cfg.MaxValueBytes}
	c.dialer.detours = &detours{
		self: cfg.Self.Node, nodes: cfg.Nodes, reaches: c.dialer.reaches, reconnect: c.reconnect,
		started: time.Now(), links: map[string]*link{},
	}
	c.dialer.detours.ctx, c.endChecks = context.WithCancel(context.Background())
	c.streams.open = endpoint.openStream
	c.dialer.adopt(cfg.Self.ClusterID)
	for pool := range c.transports {
		c.transports[pool] = newTransport(&c.dialer)
	}
	return c
}

// Close closes the idle connections, and each key stream after its last request.
func (c *Client) Close() {
	c.endChecks()
	c.reconnect()
}

// reconnect makes later requests use new connections. It disturbs no running request.
func (c *Client) reconnect() {
	c.streams.close()
	for _, transport := range c.transports {
		transport.CloseIdleConnections()
	}
}

// RelayedNodes returns the sorted names of the nodes that are reached only through a third node.
func (c *Client) RelayedNodes() []string { return c.dialer.detours.relayed() }

// ClusterID returns the id of the cluster, or "" if it is not known yet.
func (c *Client) ClusterID() string { return c.dialer.clusterID() }

// AdoptCluster sets the id of the cluster, unless it is already known. It returns false if the
// client already belongs to a different cluster.
func (c *Client) AdoptCluster(id string) bool { return c.dialer.adopt(id) }

// Replica returns the replica of a shard at another node.
func (c *Client) Replica(shard wire.Shard, node, address string) kv.Target {
	e := endpoint{client: c, shard: shard, node: node, address: address}
	return kv.Target{Shard: shard, Node: node, Address: address, Replica: replicaClient{e}, Admin: adminClient{e}}
}

// Node returns a client for the node at a peer address. If name is "", it accepts whichever node
// answers at that address.
func (c *Client) Node(name, address string) kv.Node {
	return nodeClient{endpoint{client: c, node: name, address: address, isNode: true}}
}

// The client ends of kv.Replica, kv.ReplicaAdmin and kv.Node.
type (
	replicaClient struct{ endpoint }
	adminClient   struct{ endpoint }
	nodeClient    struct{ endpoint }
)

// endpoint is where a call goes.
type endpoint struct {
	client  *Client
	node    string
	address string
	shard   wire.Shard
	isNode  bool // the call is for the node itself, not for its replica of the shard
}

func (e endpoint) String() string { return kv.Target{Node: e.node, Address: e.address}.String() }

// lost is the error of a call that may have arrived, and got no usable reply.
func (e endpoint) lost(err error) error {
	return &kv.TransportError{To: e.String(), Sent: true, Err: err}
}

// unsent is the error of a call of which no byte has left this node.
func (e endpoint) unsent(err error) error { return &kv.TransportError{To: e.String(), Err: err} }
