package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// DevConfig describes a whole cluster in one process, on loopback addresses.
type DevConfig struct {
	Listen       string // API address of the router in front of the nodes, host:port
	DataDir      string
	Shards       int // number of shards of a new cluster
	Nodes        int
	Replicas     uint32 // see Config
	SlotFunction store.SlotFunction
	Tuning       controller.Tuning // see Config
	// Limits holds settings for all nodes. OpenDev sets their names, addresses and directories
	// itself, and uses these fields: MaxValueBytes, MemoryQuota (for the whole process),
	// IdempotencyBytes, AllowedHosts, RequestTimeout, MaxRequests, MaxRequestBytes, Budget,
	// Connections, DrainTime, ReplaceAfter, Splits, Timing, Metrics, Network and Security.
	Limits  Config
	Logger  *slog.Logger
	Version string
}

// Network is where nodes and routers listen and dial. Its methods are like the
// functions of package network.
type Network interface {
	Listen(ctx context.Context, address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

type sockets struct{ *network.Dialer }

// orSockets returns the real network if on is nil.
func orSockets(on Network) Network {
	if on == nil {
		return sockets{network.NewDialer()}
	}
	return on
}

func (sockets) Listen(ctx context.Context, address string) (net.Listener, error) {
	return network.Listen(ctx, address)
}

// Dev is a cluster in one process: nodes that communicate over a network, and a router in front.
type Dev struct {
	Nodes    []*Node
	router   *Router
	once     sync.Once
	closeErr error
}

// OpenDev starts the cluster. The same DataDir may be opened again on other ports.
func OpenDev(ctx context.Context, cfg DevConfig) (*Dev, error) {
	if cfg.Shards < 1 || cfg.Shards > store.MaxShards || cfg.Nodes < 1 || cfg.Nodes > 9 {
		return nil, fmt.Errorf("%d shards on %d nodes: give 1-%d shards and 1-9 nodes",
			cfg.Shards, cfg.Nodes, store.MaxShards)
	}
	storage := Config{DataDir: cfg.DataDir, SlotFunction: cfg.SlotFunction, Tuning: cfg.Tuning}
	if err := errors.Join(checkAddress("--listen", cfg.Listen), storage.checkStorage(),
		cfg.Limits.Timing.withDefaults().Validate()); err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	cfg.Limits.Network = orSockets(cfg.Limits.Network)
	nodes := cfg.Nodes + 1 // and the router
	if err := errors.Join(checkHosts(cfg.Limits.AllowedHosts), checkMaxValueBytes(cfg.Limits.MaxValueBytes),
		checkOpenFiles(network.OpenFiles(), nodes)); err != nil {
		return nil, err
	}
	// Listen before anything is written to disk, because most failed starts fail here.
	front, err := cfg.Limits.Network.Listen(ctx, cfg.Listen)
	if err != nil {
		return nil, portError("listen", cfg.Listen, err)
	}
	if !isLoopback(front.Addr()) && !cfg.Limits.Security.Insecure {
		return nil, errors.Join(fmt.Errorf(
			"--listen %s: whoever reaches this address could read and change everything; allow it with --insecure",
			front.Addr()), front.Close())
	}
	if err := claimDevDirectory(cfg.DataDir, devSize{cfg.Shards, cfg.Nodes}); err != nil {
		return nil, errors.Join(err, front.Close())
	}
	if cfg.Limits.Budget == nil {
		// All nodes share one budget, because they share the process.
		cfg.Limits.Budget = newBudget(cfg.Limits.MaxRequestBytes)
	}
	if cfg.Limits.Connections == nil {
		cfg.Limits.Connections = newConnectionLimiter(network.OpenFiles(), nodes, cfg.Limits.Budget, cfg.Logger)
	}
	d := &Dev{}
	if err := d.openNodes(ctx, cfg); err != nil {
		return nil, errors.Join(err, front.Close(), d.Close(ctx))
	}
	d.openRouter(cfg, front)
	return d, nil
}

// devListeners holds the sockets of one node, opened before any node starts, so that all know all
// addresses.
type devListeners struct{ api, peers net.Listener }

// openNodes starts the nodes. Like nodes of 'kvorum serve', they either form a new cluster or
// resume their existing cluster.
func (d *Dev) openNodes(ctx context.Context, cfg DevConfig) error {
	var listeners []devListeners // the listeners that no node has taken over yet
	defer func() {
		for _, l := range listeners {
			l.close()
		}
	}()
	addresses := map[string]wire.Member{}
	var join []string
	for i := range cfg.Nodes {
		l, err := listenTwoOn(ctx, cfg.Limits.Network)
		if err != nil {
			return err
		}
		listeners = append(listeners, l)
		name := fmt.Sprintf("n%d", i+1)
		addresses[name] = wire.Member{ID: name, PeerAddress: l.peers.Addr().String(), APIAddress: l.api.Addr().String()}
		join = append(join, addresses[name].PeerAddress)
	}
	for i, address := range join {
		node := cfg.nodeConfig(fmt.Sprintf("n%d", i+1))
		node.Join, node.Addresses, node.AdvertisePeer = join, addresses, address
		own := listeners[0]
		listeners = listeners[1:]
		n, err := open(node, own.api, own.peers)
		if err != nil {
			return err
		}
		d.Nodes = append(d.Nodes, n)
	}
	return nil
}

func (l devListeners) close() { _ = errors.Join(l.api.Close(), l.peers.Close()) }

func listenTwoOn(ctx context.Context, on Network) (devListeners, error) {
	api, err := on.Listen(ctx, "127.0.0.1:0")
	if err != nil {
		return devListeners{}, err
	}
	peers, err := on.Listen(ctx, "127.0.0.1:0")
	if err != nil {
		return devListeners{}, errors.Join(err, api.Close())
	}
	return devListeners{api, peers}, nil
}

func (cfg DevConfig) nodeConfig(name string) Config {
	node := cfg.Limits
	node.Cluster, node.Node, node.ShardCount, node.SlotFunction = "dev", name, uint32(cfg.Shards), cfg.SlotFunction
	node.DataDir, node.Replicas = filepath.Join(cfg.DataDir, name), cfg.Replicas
	node.Tuning, node.Logger, node.Version = cfg.Tuning, cfg.Logger, cfg.Version
	node.Metrics = nil         // process metrics are exported only once, by the router
	nodes := uint64(cfg.Nodes) // the nodes divide the memory of the process
	if node.MemoryQuota > 0 {
		node.MemoryQuota = max(node.MemoryQuota/nodes, 1)
	}
	return node.withMemory(PlanMemory(AvailableMemory()), nodes)
}

func (d *Dev) openRouter(cfg DevConfig, front net.Listener) {
	limits := cfg.Limits.withDefaults()
	limits.Listen, limits.Security = cfg.Listen, Security{}
	gatherers := prometheus.Gatherers{}
	registry := prometheus.NewRegistry()
	registry.MustRegister(cfg.Limits.Metrics...)
	gatherers = append(gatherers, withLabel(registry, "node", "router"))
	for _, n := range d.Nodes {
		gatherers = append(gatherers, withLabel(n.registry, "node", n.cfg.Node))
	}
	stack := limits.stackConfig(peer.Identity{Cluster: "dev", Node: "router-dev"}, registry, &protection{})
	stack.Router.Seeds = d.Nodes[0].cfg.Join
	stack.Router.Addresses = d.Nodes[0].cfg.Addresses
	stack.Router.ShardCount = uint32(cfg.Shards)
	stack.health.needsAll = true
	stack.API.Gatherer = gatherers
	stack.API.HostsEverywhere = true // check Host on all addresses: a container's port may be published on loopback
	d.router = startRouter(limits, stack, front, &protection{})
	d.router.tasks.loop(d.Nodes[0].InitCluster)
}

// APIAddress is where the router in front listens.
func (d *Dev) APIAddress() string { return d.router.address }

// SetMaxRequests changes Config.MaxRequests, of each node and of the router in front.
func (d *Dev) SetMaxRequests(requests int64) {
	d.router.SetMaxRequests(requests)
	for _, n := range d.Nodes {
		n.SetMaxRequests(requests)
	}
}

// Wait returns the first fatal error of any node, or nil when ctx ends.
func (d *Dev) Wait(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make(chan error, len(d.Nodes))
	for _, n := range d.Nodes {
		go func() { errs <- n.Wait(ctx) }()
	}
	for range d.Nodes {
		if err := <-errs; err != nil {
			return err
		}
	}
	return nil
}

// Close stops the router, and then all nodes concurrently. It does not transfer leadership, because
// no node remains that could take over.
func (d *Dev) Close(ctx context.Context) error {
	d.once.Do(func() { d.closeErr = d.close(ctx) })
	return d.closeErr
}

func (d *Dev) close(ctx context.Context) error {
	var err error
	if d.router != nil {
		err = d.router.Close(ctx)
	}
	return errors.Join(await.AllJoined(d.Nodes, func(n *Node) error { return n.CloseNow(ctx) }), err)
}
