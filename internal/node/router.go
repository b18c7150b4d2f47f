package node

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/httpserver"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/shardrouter"
	"github.com/kvorum/kvorum/shardrouter/proxysync"
)

// RouterConfig describes a standalone router: the flags of `kvorum router`. Zero values mean the
// defaults of Config.
type RouterConfig struct {
	Cluster string
	Name    string   // among routers; default: drawn
	Seeds   []string // peer addresses (host:port) of any nodes of the cluster
	Listen  string   // API address, host:port

	AllowedHosts []string // see Config

	// admin socket, path or host:port; "": there is no HAProxy to keep in step
	HAProxySocket string

	MaxValueBytes   int64
	RequestTimeout  time.Duration
	MaxRequests     int64
	MaxRequestBytes int64
	Timing          Timing

	Logger  *slog.Logger
	Metrics []prometheus.Collector // of the process, shown beside the router's own

	Security Security
}

// Router is a running standalone router: the API for any key, and HAProxy's configuration kept up
// to date. Its goroutines start in OpenRouter, and Close waits for them.
type Router struct {
	router  *shardrouter.Router
	server  *httpserver.Server
	address string
	fatal   chan error
	stop    context.CancelFunc
	joined  sync.WaitGroup
	once    sync.Once
	err     error
}

// OpenRouter starts a router. The nodes need not be up yet.
func OpenRouter(ctx context.Context, cfg RouterConfig) (*Router, error) {
	limits := Config{Listen: cfg.Listen, AllowedHosts: cfg.AllowedHosts, MaxValueBytes: cfg.MaxValueBytes, RequestTimeout: cfg.RequestTimeout, MaxRequests: cfg.MaxRequests, MaxRequestBytes: cfg.MaxRequestBytes, Timing: cfg.Timing, Logger: cfg.Logger}.withDefaults()
	if err := errors.Join(checkName("--cluster", cfg.Cluster), checkName("--name", cfg.Name), checkAddress("--listen", cfg.Listen), checkAddressList("--seeds", cfg.Seeds), checkHosts(cfg.AllowedHosts), checkMaxValueBytes(cfg.MaxValueBytes), checkOpenFiles(network.OpenFiles(), 1)); err != nil {
		return nil, err
	}
	if err := errors.Join(required("--cluster", cfg.Cluster), required("--seeds", strings.Join(cfg.Seeds, ",")), limits.Timing.Validate()); err != nil {
		return nil, err
	}
	if cfg.Name == "" {
		cfg.Name = rand.Text()[:8]
	}
	front, err := network.Listen(ctx, cfg.Listen)
	if err != nil {
		return nil, portError("listen", cfg.Listen, err)
	}
	registry := newRegistry(cfg.Metrics)
	protection, err := newProtection(cfg.Security, front, registry)
	if err = errors.Join(err, cfg.Security.check(front, nil)); err != nil {
		return nil, errors.Join(err, front.Close())
	}
	router := shardrouter.New(shardrouter.Config{
		Self: peer.Identity{Cluster: cfg.Cluster, Node: "router-" + cfg.Name}, Seeds: cfg.Seeds,
		MaxValueBytes: limits.MaxValueBytes, MaxRequests: limits.MaxRequests, Budget: limits.Budget, RequestTimeout: limits.RequestTimeout,
		LeaderWait: limits.Timing.LeaderWait, ReadAttempt: limits.Timing.ReadAttempt, AllowedHosts: cfg.AllowedHosts, OwnHosts: limits.ownHosts(),
		Logger: limits.Logger, Registerer: registry, Gatherer: registry, Security: protection.peers, NotReady: protection.notReady, Dial: limits.dial, Access: cfg.Security.access(),
	})
	registerConnections(registry, limits.Connections)
	running, stop := context.WithCancel(context.Background())
	r := &Router{router: router, server: newServer(router.Handler(), limits, limits.Connections, protection.api), address: front.Addr().String(), fatal: make(chan error, 3), stop: stop}
	protection.startReloading(running, limits.Logger)
	r.server.OnShutdown(router.EndWatches)
	r.run(func() error { return router.Run(running) })
	r.run(func() error { return r.server.Serve(front) })
	if cfg.HAProxySocket != "" {
		r.run(func() error { return cfg.haproxySync(router, registry).Run(running) })
	}
	return r, nil
}

func (cfg RouterConfig) haproxySync(router *shardrouter.Router, registry *prometheus.Registry) *proxysync.Sync {
	return proxysync.New(proxysync.Config{
		Socket: proxysync.Socket(cfg.HAProxySocket), Logger: cfg.Logger, Registerer: registry,
	}, router)
}

func (r *Router) run(part func() error) {
	r.joined.Go(func() {
		if err := part(); err != nil && !errors.Is(err, http.ErrServerClosed) {
			r.fatal <- err
		}
	})
}

// SetMaxRequests changes RouterConfig.MaxRequests.
func (r *Router) SetMaxRequests(requests int64) { r.router.SetMaxRequests(maxRequests(requests)) }

// APIAddress is where the router listens.
func (r *Router) APIAddress() string { return r.address }

// Wait returns the error after which the router must end, or nil when ctx ends.
func (r *Router) Wait(ctx context.Context) error {
	select {
	case err := <-r.fatal:
		return err
	case <-ctx.Done():
		return nil
	}
}

// Close ends requests under way, within ctx, and then the rest.
func (r *Router) Close(ctx context.Context) error {
	r.once.Do(func() {
		if err := r.server.Shutdown(ctx); err != nil {
			r.err = r.server.Close()
		}
		r.stop()
		r.joined.Wait()
	})
	return r.err
}
