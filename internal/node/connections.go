package node

import (
	"fmt"
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpserver"
	"github.com/kvorum/kvorum/internal/peer"
)

// newServer creates an HTTP server for clients or for other nodes. The limiter bounds its
// connections; the server for other nodes passes nil and has no bound.
func newServer(
	handler http.Handler, cfg Config, limiter *httpserver.ConnectionLimiter, certificate certificateFunc,
) *httpserver.Server {
	return httpserver.New(httpserver.Options{
		Handler:       handler,
		ErrorLog:      newServerLog(cfg.Logger),
		HeaderTimeout: cfg.Timing.ReadHeaderTimeout,
		BodyTimeout:   cfg.Timing.ReadTimeout, // handlers bound their work by RequestTimeout
		IdleTimeout:   cfg.Timing.IdleTimeout,
		Limiter:       limiter,
		Certificate:   certificate,
	})
}

const (
	filesOfNode    = 64     // reserved per node for its log, snapshots, listeners and Raft connections
	minConnections = 32     // a server with fewer connections would be useless
	maxConnections = 16_000 // enough for 10,000 watches from a single address
	// A request needs the client's connection and a connection to the node that it is forwarded to.
	filesPerRequest = 2
)

// checkOpenFiles returns an error if the limit of open files (0: unknown) is too low for this
// number of nodes in the process.
func checkOpenFiles(limit uint64, nodes int) error {
	if need := uint64(nodes*filesOfNode + minConnections*filesPerRequest); limit != 0 && limit < need {
		return fmt.Errorf("this process may have %d files and connections open at once, and needs %d or more, "+
			"better 4096: raise the limit "+
			"(ulimit -n 4096 in the shell that starts it, LimitNOFILE=4096 in a systemd unit, --ulimit nofile=4096 "+
			"for docker run)", limit, need)
	}
	return nil
}

// newConnectionLimiter creates the limiter for client connections. files is the process's limit on
// open files, or 0 if that is unknown, and must have passed checkOpenFiles. The connection limit
// leaves enough files for the given number of nodes in this process, and lets connections use at
// most half of the memory budget.
func newConnectionLimiter(
	files uint64, nodes int, memory *budget.Budget, log *slog.Logger,
) *httpserver.ConnectionLimiter {
	connections := min(maxConnections, memory.Limit()/2/httpserver.ConnectionMemory)
	if files != 0 {
		connections = min(connections, (int64(files)-int64(nodes*filesOfNode))/filesPerRequest)
	}
	return httpserver.NewConnectionLimiter(int(max(connections, minConnections)), memory, log)
}

// registerConnections registers the metrics of clients' connections.
func registerConnections(registerer prometheus.Registerer, limiter *httpserver.ConnectionLimiter) {
	gauge := func(name, help string, value func() int) {
		registerer.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			return float64(value())
		}))
	}
	counter := func(name, help string, value func(httpserver.Counts) uint64) {
		registerer.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help},
			func() float64 { return float64(value(limiter.Counts())) }))
	}
	gauge("kvorum_client_connections", "Open connections of clients, and streams of HTTP/2.",
		func() int { return limiter.Counts().Open })
	gauge("kvorum_client_connections_limit", "Upper limit of kvorum_client_connections. At the limit, "+
		"idle connections are closed to make space for new ones.", limiter.Limit)
	counter("kvorum_client_connections_evicted_total",
		"Connections of idle or slow clients that were closed to make space for new ones.",
		func(c httpserver.Counts) uint64 { return c.Evicted })
	counter("kvorum_client_connections_refused_total",
		"Connections of clients that got 503 because all others had a request under way.",
		func(c httpserver.Counts) uint64 { return c.Refused })
}

func registerPeerPort(registerer prometheus.Registerer, port *peer.Server) {
	registerer.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "kvorum_peer_connections_refused_total",
		Help: "Connections to the peer port that were refused. The log says why.",
	}, func() float64 { return float64(port.Refused()) }))
}
