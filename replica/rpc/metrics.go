package rpc

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/httpio"
)

// metrics counts the requests that this replica has executed for other nodes. Requests that clients
// send to this node are counted by the HTTP API instead.
type metrics struct {
	unregister func()
	operations *prometheus.CounterVec
	seconds    *prometheus.HistogramVec
}

func newMetrics(registerer prometheus.Registerer, limiter *httpio.Limiter) *metrics {
	m := &metrics{
		operations: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kvorum_peer_operations_total", Help: "Requests from other nodes, by outcome.",
		}, []string{"operation", "outcome", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "kvorum_peer_operation_seconds",
			Help:    "Time from the first byte of a request of another node to its reply.",
			Buckets: httpio.LatencyBuckets(),
		}, []string{"operation"}),
	}
	all := []prometheus.Collector{m.operations, m.seconds,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kvorum_peer_requests_in_flight",
			Help: "Requests of other nodes in flight.",
		},
			func() float64 { return float64(limiter.Requests()) })}
	registerer.MustRegister(all...)
	m.unregister = func() {
		for _, c := range all {
			registerer.Unregister(c)
		}
	}
	return m
}

func (m *metrics) observe(operation, outcome, code string, start time.Time) {
	m.operations.WithLabelValues(operation, outcome, code).Inc()
	m.seconds.WithLabelValues(operation).Observe(time.Since(start).Seconds())
}
