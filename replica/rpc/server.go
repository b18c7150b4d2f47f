package rpc

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/mux"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

// ServerConfig describes the server end of a node. All fields are required.
type ServerConfig struct {
	Routing kv.NodeRouting
	Manager kv.NodeManager

	MaxValueBytes  int64
	RequestTimeout time.Duration
	MaxRequests    int64          // the limit of requests in flight per replica; further requests are refused
	Budget         *budget.Budget // for the bodies of requests
	Registerer     prometheus.Registerer
}

// Server answers the calls of other nodes. A request with the header Kvorum-Shard is for the node's
// replica of that shard. Others are for the node itself.
type Server struct {
	node http.Handler

	mu       sync.RWMutex
	cfg      ServerConfig
	replicas map[wire.Shard]*replicaServer
}

// NewServer returns a server without replicas.
func NewServer(cfg ServerConfig) *Server {
	return &Server{cfg: cfg, node: nodeRoutes(cfg), replicas: map[wire.Shard]*replicaServer{}}
}

// Add starts serving a replica. The server must not already serve a replica of the same shard.
func (s *Server) Add(local kv.Target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replicas[local.Shard] = newReplicaServer(local, s.cfg)
}

// Remove stops serving the replica of a shard, and unregisters its metrics. Calls in flight
// continue, but open key streams refuse further requests.
func (s *Server) Remove(shard wire.Shard) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if served := s.replicas[shard]; served != nil {
		served.isRemoved.Store(true)
		served.metrics.unregister()
		delete(s.replicas, shard)
	}
}

// SetMaxRequests changes ServerConfig.MaxRequests.
func (s *Server) SetMaxRequests(n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cfg.MaxRequests = n
	for _, served := range s.replicas {
		served.limiter.SetLimit(n)
	}
}

func (s *Server) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	named := req.Header[wire.HeaderShard]
	if len(named) == 0 {
		s.node.ServeHTTP(w, req)
		return
	}
	shard, err := strconv.ParseUint(named[0], 10, 32)
	if err != nil {
		httpio.Fail(w, wire.Invalid("%s: %s is not a shard number", wire.HeaderShard, kv.Quote(named[0])))
		return
	}
	s.mu.RLock()
	served := s.replicas[wire.Shard(shard)]
	s.mu.RUnlock()
	if served == nil {
		httpio.Fail(w, wire.Errorf(wire.CodeMisdirected, "this node has no replica of shard %d", shard))
		return
	}
	served.mux.ServeHTTP(w, req)
}

// newMux returns an HTTP router that answers unknown paths and methods with errors whose outcome is
// "not applied".
func newMux() *mux.Router {
	m := mux.NewRouter().UseEncodedPath().SkipClean(true)
	refuse := func(code wire.Code) http.HandlerFunc {
		return func(w http.ResponseWriter, req *http.Request) {
			httpio.Fail(w, wire.Errorf(code, "nodes have no call %s", kv.Quote(req.Method+" "+req.URL.Path)))
		}
	}
	m.NotFoundHandler, m.MethodNotAllowedHandler = refuse(wire.CodeNoSuchPath), refuse(wire.CodeMethodNotAllowed)
	return m
}

// replicaServer answers the calls to one replica.
type replicaServer struct {
	replica kv.Replica
	admin   kv.ReplicaAdmin
	shard   wire.Shard
	cfg     ServerConfig
	limiter *httpio.Limiter
	metrics *metrics
	mux     *mux.Router

	isRemoved atomic.Bool
}

func newReplicaServer(local kv.Target, cfg ServerConfig) *replicaServer {
	s := &replicaServer{
		replica: local.Replica, admin: local.Admin, shard: local.Shard,
		cfg: cfg, limiter: httpio.NewLimiter(cfg.MaxRequests), mux: newMux(),
	}
	s.metrics = newMetrics(prometheus.WrapRegistererWith(prometheus.Labels{"shard": fmt.Sprint(s.shard)},
		cfg.Registerer), s.limiter)
	s.keyRoutes() // register the busiest routes first, because mux tries the routes in order
	s.adminRoutes()
	s.proposeRoutes()
	s.operationsRoute()
	s.backupRoutes()
	s.rowRoutes()
	s.mux.Path(pathWatch).Methods(http.MethodPost).HandlerFunc(s.serveWatch)
	return s
}

// handle adds a route whose calls count against the request limit, and appear in the metrics under
// the label operation. If serve returns an error, that error is sent as the reply. So serve must
// return nil once it has begun to write a reply.
func (s *replicaServer) handle(method, path, operation string, serve func(http.ResponseWriter, *http.Request) error) {
	s.mux.Path(path).Methods(method).HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		start := time.Now()
		err := s.limiter.Enter()
		if err == nil {
			defer s.limiter.Leave()
			err = serve(w, req)
		}
		s.finish(w, operation, start, err)
	})
}

// finish counts a call and sends its error, if any.
func (s *replicaServer) finish(w http.ResponseWriter, operation string, start time.Time, err error) {
	if err == nil {
		s.metrics.observe(operation, string(wire.Applied), "ok", start)
		return
	}
	failed := wire.AsError(err)
	s.metrics.observe(operation, string(failed.Outcome()), string(failed.Code), start)
	httpio.Fail(w, failed)
}

// bounded returns the request's context, limited by the request timeout.
func (s *replicaServer) bounded(req *http.Request) (context.Context, context.CancelFunc) {
	return context.WithTimeout(req.Context(), s.cfg.RequestTimeout)
}

// handleGet adds a route without arguments and with a JSON reply.
func handleGet[Out any](s *replicaServer, path, operation string, do func(context.Context) (Out, error)) {
	s.handle(http.MethodGet, path, operation, func(w http.ResponseWriter, req *http.Request) error {
		ctx, cancel := s.bounded(req)
		defer cancel()
		out, err := do(ctx)
		return httpio.ReplyJSON(w, out, err)
	})
}

// handlePost adds a route with a JSON body of at most httpio.MaxJSONBytes and a JSON reply.
func handlePost[In, Out any](s *replicaServer, path, operation string, do func(context.Context, In) (Out, error)) {
	s.handle(http.MethodPost, path, operation, func(w http.ResponseWriter, req *http.Request) error {
		var in In
		if err := httpio.ReadJSON(w, req, s.cfg.Budget, &in); err != nil {
			return err
		}
		ctx, cancel := s.bounded(req)
		defer cancel()
		out, err := do(ctx, in)
		return httpio.ReplyJSON(w, out, err)
	})
}

// handleChange is handlePost for a call that has no result.
func handleChange[In any](s *replicaServer, path, operation string, do func(context.Context, In) error) {
	handlePost(s, path, operation, func(ctx context.Context, in In) (struct{}, error) {
		return struct{}{}, do(ctx, in)
	})
}
