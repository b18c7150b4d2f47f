package shardrouter

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// metrics count what clients asked of this node.
type metrics struct {
	operations *prometheus.CounterVec
	seconds    *prometheus.HistogramVec
	forwarded  *prometheus.CounterVec
	waits      prometheus.Counter
	watches    prometheus.Gauge

	// The frequent ones, looked up once: by operation of a key.
	answered [kv.Operations]prometheus.Counter
	took     [kv.Operations]prometheus.Observer
}

func newMetrics(registerer prometheus.Registerer, r *Router) *metrics {
	m := &metrics{
		operations: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kvorum_operations_total", Help: "Requests of clients, by what became of them.",
		}, []string{"operation", "outcome", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "kvorum_operation_seconds", Help: "Time from a client's request to the beginning of its reply.", Buckets: httpio.LatencyBuckets(),
		}, []string{"operation"}),
		forwarded: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kvorum_forwards_total", Help: "Requests for keys sent to other nodes: answered, refused (not applied), unsent, lost (no reply).",
		}, []string{"result"}),
		waits: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kvorum_router_waits_total", Help: "Requests that had to wait for their shard to have a leader.",
		}),
	}
	m.watches = prometheus.NewGauge(prometheus.GaugeOpts{Name: "kvorum_watches", Help: "Clients that watch keys."})
	registerer.MustRegister(m.operations, m.seconds, m.forwarded, m.waits, m.watches)
	gauge := func(name, help string, value func() float64) {
		registerer.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	gauge("kvorum_server_ready", "1 if /v1/health/ready answers 200.", r.readiness.gauge)
	gauge("kvorum_requests_in_flight", "Requests of clients in flight.", func() float64 { return float64(r.limiter.Requests()) })
	gauge("kvorum_request_bytes", "Memory that clients make this process hold: requests, replies, connections.", func() float64 { return float64(r.cfg.Budget.Used()) })
	gauge("kvorum_request_bytes_limit", "Most of kvorum_request_bytes; what would exceed it gets 429.", func() float64 { return float64(r.cfg.Budget.Limit()) })
	gauge("kvorum_table_epoch", "Epoch of the slot table that this node goes by; 0: not known yet.", func() float64 { return float64(r.routing().table.Epoch) })
	gauge("kvorum_table_version", "Version of the slot table that this node goes by; 0: not known yet.", func() float64 { return float64(r.routing().table.Version) })
	for op := range m.answered {
		name := kv.Operation(op).String()
		m.answered[op] = m.operations.WithLabelValues(name, string(wire.Applied), "ok")
		m.took[op] = m.seconds.WithLabelValues(name)
	}
	return m
}

// countKey counts a request for a key.
func (m *metrics) countKey(op kv.Operation, outcome wire.Outcome, code wire.Code, start time.Time) {
	if code == "" && outcome == wire.Applied {
		m.answered[op].Inc()
	} else {
		m.operations.WithLabelValues(op.String(), string(outcome), httpio.CodeLabel(code)).Inc()
	}
	m.took[op].Observe(time.Since(start).Seconds())
}

// countOther counts any other request.
func (m *metrics) countOther(operation string, err error, start time.Time) {
	outcome, code := wire.Applied, wire.Code("")
	if err != nil {
		failed := wire.AsError(err)
		outcome, code = failed.Outcome(), failed.Code
	}
	m.operations.WithLabelValues(operation, string(outcome), httpio.CodeLabel(code)).Inc()
	m.seconds.WithLabelValues(operation).Observe(time.Since(start).Seconds())
}

// countForward counts an attempt at another node that ended with err.
func (m *metrics) countForward(err error) {
	result := "answered"
	switch failed := err.(type) {
	case *transportError:
		result = "unsent"
		if failed.sent {
			result = "lost"
		}
	case *wire.Error:
		if failed.Outcome() == wire.NotApplied {
			result = "refused"
		}
	}
	m.forwarded.WithLabelValues(result).Inc()
}
