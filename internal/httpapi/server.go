package httpapi

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/backup"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/manager"
	"github.com/kvorum/kvorum/internal/symptoms"
)

// Config describes a Server. Only the fields for host names and Gatherer are optional.
type Config struct {
	Service kv.Service // wrapped by Auth
	Backup  *backup.Coordinator
	Auth    *auth.Authorizer
	Manager *manager.Manager
	Cluster Cluster
	Health  Health

	Node string

	RequestTimeout time.Duration  // time limit for one request, until its reply begins
	MaxValueBytes  int64          // largest value
	MaxRequests    int64          // limit on requests in flight; further requests get 429
	Budget         *budget.Budget // limits the memory held for clients; requests beyond it get 429

	// AllowedHosts are host names, given by the operator, under which clients may reach the server
	// and whose web pages may send requests; see CheckHostNames. OwnHosts are names that the server
	// is known to have, with or without ports.
	AllowedHosts, OwnHosts []string
	// HostsEverywhere makes the server check the Host header of requests to all its addresses, not
	// only of those to loopback. Setting AllowedHosts has the same effect.
	HostsEverywhere bool

	Registerer prometheus.Registerer
	Gatherer   prometheus.Gatherer      // behind /metrics
	Observe    func(took time.Duration) // is called for each operation on keys
	Symptoms   *symptoms.Recorder
	Logger     *slog.Logger
}

// Cluster says which cluster a server belongs to, and which shards it has.
type Cluster interface {
	// ClusterID is "" while the cluster is not known. After that it does not change.
	ClusterID() string
	Routing() *kv.Routing
}

// Server is the http.Handler of the public API.
type Server struct {
	cfg     Config
	mux     http.Handler
	hosts   hostRule
	origins originRule
	cluster clusterRule
	limiter *httpio.Limiter
	ids     *httpio.RequestIDs
	metrics *metrics
	record  requestRecord
	bodies  jsonBodies
	audit   auditLog

	stopping context.Context // cancelled by EndStreams
	stop     context.CancelFunc
}

// New returns a server and registers its metrics.
func New(cfg Config) *Server {
	s := &Server{
		cfg:     cfg,
		hosts:   newHostRule(cfg.AllowedHosts, cfg.OwnHosts, cfg.HostsEverywhere),
		cluster: clusterRule{cluster: cfg.Cluster},
		limiter: httpio.NewLimiter(cfg.MaxRequests),
		ids:     httpio.NewRequestIDs(),
		bodies:  jsonBodies{cfg.Auth, cfg.Budget},
		audit:   auditLog{cfg.Auth, cfg.Logger},
	}
	// The caller has validated the names with CheckHostNames. An invalid name would allow no
	// origin.
	s.origins, _ = newOriginRule(cfg.AllowedHosts)
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.metrics, s.record = newMetrics(cfg, s.limiter), requestRecord{cfg.Symptoms, cfg.Cluster}
	s.mux = s.newMux(s.routes())
	return s
}

// SetMaxRequests changes Config.MaxRequests.
func (s *Server) SetMaxRequests(n int64) { s.limiter.SetLimit(n) }

// EndStreams ends all watches and other endless replies, including any that start later.
func (s *Server) EndStreams() { s.stop() }
