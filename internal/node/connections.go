package node

import (
	"fmt"
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpserver"
)

// newServer makes the HTTP server for clients, whose connections limiter bounds, or for other nodes
// (nil: no bound).
func newServer(handler http.Handler, cfg Config, limiter *httpserver.ConnectionLimiter, certificate certificateFunc) *httpserver.Server {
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
	filesOfNode    = 64     // log, snapshots, listeners and connections of raft
	minConnections = 32     // fewer connections are of no use
	maxConnections = 16_000 // space for 10,000 watches that come from one address
	// the client's connection, and one to the node that the request is forwarded to
	filesPerRequest = 2
)

// checkOpenFiles returns an error if the limit of open files (0: unknown) is too low for this
// number of nodes in the process.
func checkOpenFiles(limit uint64, nodes int) error {
	if need := uint64(nodes*filesOfNode + minConnections*filesPerRequest); limit != 0 && limit < need {
		return fmt.Errorf("this process may have %d files and connections open at once, and needs %d or more, better 4096: raise the limit "+
			"(ulimit -n 4096 in the shell that starts it, LimitNOFILE=4096 in a systemd unit, --ulimit nofile=4096 for docker run)", limit, need)
	}
	return nil
}

// newConnectionLimiter bounds the connections of clients. It leaves the files that the nodes in
// this process need, given their limit (0: unknown), and half of the memory budget. The limit must
// have passed checkOpenFiles.
func newConnectionLimiter(files uint64, nodes int, memory *budget.Budget, log *slog.Logger) *httpserver.ConnectionLimiter {
	connections := min(maxConnections, memory.Limit()/2/httpserver.ConnectionMemory)
	if files != 0 {
		connections = min(connections, (int64(files)-int64(nodes*filesOfNode))/filesPerRequest)
	}
	return httpserver.NewConnectionLimiter(int(max(connections, minConnections)), memory, log)
}

// registerConnections registers the metrics of clients' connections.
func registerConnections(registerer prometheus.Registerer, limiter *httpserver.ConnectionLimiter) {
	gauge := func(name, help string, value func() int) {
		registerer.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(value()) }))
	}
	counter := func(name, help string, value func(httpserver.Counts) uint64) {
		registerer.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value(limiter.Counts())) }))
	}
	gauge("kvorum_client_connections", "Open connections of clients.", func() int { return limiter.Counts().Open })
	gauge("kvorum_client_connections_limit", "Most of kvorum_client_connections: then idle ones make space for new ones.", limiter.Limit)
	counter("kvorum_client_connections_evicted_total", "Connections of idle or slow clients that were closed to make space for new ones.", func(c httpserver.Counts) uint64 { return c.Evicted })
	counter("kvorum_client_connections_refused_total", "Connections of clients that got 503 because all others had a request under way.", func(c httpserver.Counts) uint64 { return c.Refused })
}
