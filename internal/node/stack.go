package node

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/backup"
	"github.com/kvorum/kvorum/internal/history"
	"github.com/kvorum/kvorum/internal/httpapi"
	"github.com/kvorum/kvorum/internal/httpserver"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/manager"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/symptoms"
	"github.com/kvorum/kvorum/replica/rpc"
	"github.com/kvorum/kvorum/shardrouter"
)

// StackConfig describes a Stack.
type StackConfig struct {
	Router shardrouter.Config // NewStack adds Cluster, Node and Peers
	Peers  rpc.ClientConfig   // needs only Self, Security and Dial
	Auth   auth.Config
	// API needs only the settings that are specific to it. NewStack adds the services, and the
	// settings that it shares with Router.
	API    httpapi.Config
	Logger *slog.Logger // nil: none

	health       healthConfig
	host         manager.Host  // nil: a standalone router
	replaceAfter time.Duration // 0: DefaultReplaceAfter
	splits       SplitLimits   // unused in a standalone router
}

// Stack holds all layers that serve clients. It is used in a node, in a standalone router, and in
// the router of a Dev.
type Stack struct {
	API     *httpapi.Server
	Service kv.Service // with permission checks
	Router  *shardrouter.Router

	peers    *rpc.Client
	auth     *auth.Authorizer
	manager  *manager.Manager
	health   *health
	history  history.Recorder
	symptoms *symptoms.Recorder
}

// NewStack connects the layers: HTTP, permissions, routing. It starts no goroutines.
func NewStack(cfg StackConfig) *Stack {
	s := &Stack{symptoms: symptoms.New()}
	routing := cfg.Router.WithDefaults()
	logger := cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	maxValueBytes := cmp.Or(cfg.API.MaxValueBytes, wire.MaxValueBytes)
	peers := cfg.Peers
	peers.IsNode, peers.Seeds = routing.Local != nil, routing.Seeds
	peers.Budget, peers.MaxValueBytes, peers.Logger = routing.Budget, maxValueBytes, logger
	peers.Nodes = s.nodes
	s.peers = rpc.NewClient(peers)
	routing.Cluster, routing.Node, routing.Peers = peers.Self.Cluster, peers.Self.Node, s.peers

	health := &health{healthConfig: cfg.health, node: routing.Node, started: time.Now()}
	s.health = health
	s.Router = shardrouter.New(routing)
	s.auth = auth.New(cfg.Auth, s.Router.TokenStore(), logger)
	s.Service = s.auth.Wrap(s.Router)
	s.manager = manager.New(manager.Config{
		Directory:      s.Router.Directory(),
		Shards:         s.Router.Shards(),
		Leaders:        s.Router.Leaders(),
		Host:           cfg.host,
		Node:           routing.Node,
		NotReady:       health.ofServer,
		History:        s.history.Samples,
		Symptoms:       s.reportSymptoms,
		NoteBackup:     s.symptoms.NoteBackupElsewhere,
		Splits:         cfg.splits,
		Logger:         logger,
		RequestTimeout: routing.RequestTimeout,
		LeaderWait:     routing.LeaderWait,
		ReplaceAfter:   cmp.Or(cfg.replaceAfter, DefaultReplaceAfter),
	})
	health.dir, health.auth, health.shardStatus = s.Router.Directory(), s.auth, s.manager.Status.Shard

	api := cfg.API
	api.Service, api.Auth, api.Cluster, api.Health = s.Service, s.auth, s.Router.Directory(), health
	api.Backup = &backup.Coordinator{
		Shards:         s.Router.Shards(),
		Directory:      s.Router.Directory(),
		RequestTimeout: routing.RequestTimeout,
		ReadAttempt:    routing.ReadAttempt,
	}
	api.Manager, api.Observe = s.manager, s.history.Observe
	api.Node, api.Symptoms = routing.Node, s.symptoms
	routing.Registerer.MustRegister(s.symptoms, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kvorum_relayed_nodes", Help: "Nodes that this server reaches only through a third node.",
	}, func() float64 { return float64(len(s.peers.RelayedNodes())) }))
	api.RequestTimeout, api.MaxValueBytes, api.MaxRequests = routing.RequestTimeout, maxValueBytes,
		maxRequests(api.MaxRequests)
	api.Budget, api.Registerer, api.Logger = routing.Budget, routing.Registerer, logger
	if api.Gatherer == nil {
		api.Gatherer, _ = api.Registerer.(prometheus.Gatherer)
	}
	s.API = httpapi.New(api)
	return s
}

// Run does the background work until ctx ends, and waits for its goroutines to exit.
func (s *Stack) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	loops.Go(func() { s.auth.Run(ctx) })
	loops.Go(func() { s.manager.Run(ctx) })
	loops.Go(func() { s.Router.Run(ctx) })
	loops.Go(func() { s.history.Run(ctx, s.dataBytes) })
	loops.Wait()
	s.peers.Close()
	return nil
}

// nodes returns the nodes of the slot table, with their current addresses.
func (s *Stack) nodes() (all []wire.Member) {
	dir := s.Router.Directory()
	for _, n := range dir.Routing().Table.Nodes {
		member, _ := dir.Member(n.Name)
		all = append(all, member)
	}
	return all
}

func (s *Stack) reportSymptoms() wire.Symptoms {
	report := s.symptoms.Report()
	report.Server, report.RelayedNodes = s.health.node, s.peers.RelayedNodes()
	return report
}

// dataBytes returns the size of the local data as the memory quota counts it. It is 0 in a router.
func (s *Stack) dataBytes() (sum uint64) {
	for _, local := range s.health.locals() {
		sum += local.Controller().View().DataBytes()
	}
	return sum
}

// stackConfig has the settings that are the same for serve, router and dev.
func (c Config) stackConfig(self peer.Identity, registry *prometheus.Registry, tls *protection) StackConfig {
	return StackConfig{
		Router: shardrouter.Config{
			Zone: c.Zone, Seeds: c.Join, Addresses: c.Addresses, ShardCount: c.ShardCount, SlotFunction: c.SlotFunction,
			RequestTimeout: c.RequestTimeout, LeaderWait: c.Timing.LeaderWait, ReadAttempt: c.Timing.ReadAttempt,
			Budget: c.Budget, Registerer: registry,
		},
		Peers:  rpc.ClientConfig{Self: self, Security: tls.peers, Dial: c.Network.Dial},
		Logger: c.Logger,
		Auth:   c.Security.authConfig(),
		API: httpapi.Config{
			MaxValueBytes: c.MaxValueBytes,
			MaxRequests:   c.MaxRequests,
			AllowedHosts:  c.AllowedHosts,
			OwnHosts:      c.ownHosts(),
		},
		health: healthConfig{notReady: tls.notReady},
	}
}

// newServer makes the HTTP server for clients.
func (s *Stack) newServer(cfg Config, certificate certificateFunc) *httpserver.Server {
	server := newServer(s.API, cfg, cfg.Connections, certificate)
	server.OnShutdown(s.API.EndStreams)
	return server
}
