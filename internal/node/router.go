package node

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/httpserver"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/shardrouter/proxysync"
)

// RouterConfig describes a standalone router: the flags of `kvorum router`. Zero values mean the
// defaults of Config.
type RouterConfig struct {
	Cluster string
	Name    string   // distinguishes this router from others; default: a random name
	Seeds   []string // peer addresses (host:port) of any nodes of the cluster
	Listen  string   // API address, host:port
	Zone    string   // reads prefer replicas in this zone; "" means no preference

	AllowedHosts []string // see Config

	// HAProxySocket is the admin socket of the HAProxy that the router keeps up to date, as a path
	// or host:port. It is "" if there is no HAProxy.
	HAProxySocket string

	MaxValueBytes   int64
	RequestTimeout  time.Duration
	MaxRequests     int64
	MaxRequestBytes int64
	Timing          Timing

	Logger  *slog.Logger
	Metrics []prometheus.Collector // metrics of the process, exported together with the router's own

	Security Security
	Network  Network // default: sockets
}

// Router is a running standalone router. It serves the API for all keys, and keeps HAProxy's
// configuration up to date. Its goroutines start in OpenRouter, and Close waits for them.
type Router struct {
	stack   *Stack
	server  *httpserver.Server
	address string
	tasks   *tasks
	once    sync.Once
	err     error
}

// OpenRouter starts a router. The nodes need not be up yet.
func OpenRouter(ctx context.Context, cfg RouterConfig) (*Router, error) {
	limits := Config{
		Listen:          cfg.Listen,
		Zone:            cfg.Zone,
		AllowedHosts:    cfg.AllowedHosts,
		MaxValueBytes:   cfg.MaxValueBytes,
		RequestTimeout:  cfg.RequestTimeout,
		MaxRequests:     cfg.MaxRequests,
		MaxRequestBytes: cfg.MaxRequestBytes,
		Timing:          cfg.Timing,
		Logger:          cfg.Logger,
		Security:        cfg.Security,
		Network:         cfg.Network,
	}.withDefaults()
	if err := errors.Join(checkName("--cluster", cfg.Cluster), checkName("--name", cfg.Name),
		checkAddress("--listen", cfg.Listen), checkAddressList("--seeds", cfg.Seeds), checkHosts(cfg.AllowedHosts),
		checkMaxValueBytes(cfg.MaxValueBytes), checkOpenFiles(network.OpenFiles(), 1)); err != nil {
		return nil, err
	}
	if err := errors.Join(required("--cluster", cfg.Cluster), required("--seeds", strings.Join(cfg.Seeds, ",")),
		limits.Timing.Validate()); err != nil {
		return nil, err
	}
	if cfg.Name == "" {
		cfg.Name = rand.Text()[:8]
	}
	front, err := limits.Network.Listen(ctx, cfg.Listen)
	if err != nil {
		return nil, portError("listen", cfg.Listen, err)
	}
	registry := newRegistry(cfg.Metrics)
	protection, err := newProtection(cfg.Security, front, registry)
	if err = errors.Join(err, cfg.Security.check(front, nil)); err != nil {
		return nil, errors.Join(err, front.Close())
	}
	stack := limits.stackConfig(peer.Identity{Cluster: cfg.Cluster, Node: "router-" + cfg.Name}, registry, protection)
	stack.Router.Seeds = cfg.Seeds
	r := startRouter(limits, stack, front, protection)
	if cfg.HAProxySocket != "" {
		haproxy := proxysync.Config{
			Socket:     proxysync.Socket(cfg.HAProxySocket),
			Zone:       cfg.Zone,
			Logger:     cfg.Logger,
			Registerer: registry,
		}
		r.tasks.start(proxysync.New(haproxy, r.stack.Router.Directory(), r.stack.Router.Leaders()).Run)
	}
	return r, nil
}

func startRouter(cfg Config, stack StackConfig, front net.Listener, tls *protection) *Router {
	r := &Router{stack: NewStack(stack), address: front.Addr().String(), tasks: newTasks()}
	r.server = r.stack.newServer(cfg, tls.api)
	registerConnections(stack.Router.Registerer, cfg.Connections)
	tls.startReloading(r.tasks.ctx, cfg.Logger)
	r.tasks.start(r.stack.Run)
	r.tasks.start(func(context.Context) error { return r.server.Serve(front) })
	return r
}

// SetMaxRequests changes RouterConfig.MaxRequests.
func (r *Router) SetMaxRequests(requests int64) { r.stack.API.SetMaxRequests(maxRequests(requests)) }

// APIAddress is where the router listens.
func (r *Router) APIAddress() string { return r.address }

// Wait returns the router's first fatal error, or nil when ctx ends.
func (r *Router) Wait(ctx context.Context) error { return r.tasks.wait(ctx) }

// Close waits for the requests in progress to finish, at most until ctx ends, and then stops the
// router.
func (r *Router) Close(ctx context.Context) error {
	r.once.Do(func() {
		if err := r.server.Shutdown(ctx); err != nil {
			r.err = r.server.Close()
		}
		r.tasks.cancel()
		r.tasks.running.Wait()
	})
	return r.err
}
