package httpapi

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

// metrics count what clients asked of this node.
type metrics struct {
	operations *prometheus.CounterVec
	seconds    *prometheus.HistogramVec
	watches    prometheus.Gauge
	observe    func(time.Duration) // see Config.Observe

	// The metrics of the most frequent requests, indexed by key operation. They are looked up once,
	// to keep label lookups off the hot path.
	answered [kv.Operations]prometheus.Counter
	took     [kv.Operations]prometheus.Observer
}

func newMetrics(cfg Config, limiter *httpio.Limiter) *metrics {
	m := &metrics{
		observe: cfg.Observe,
		operations: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kvorum_operations_total", Help: "Requests of clients, by what became of them.",
		}, []string{"operation", "outcome", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "kvorum_operation_seconds",
			Help:    "Time from a client's request to the beginning of its reply.",
			Buckets: httpio.LatencyBuckets(),
		}, []string{"operation"}),
	}
	m.watches = prometheus.NewGauge(prometheus.GaugeOpts{Name: "kvorum_watches", Help: "Clients that watch keys."})
	cfg.Registerer.MustRegister(m.operations, m.seconds, m.watches)
	gauge := func(name, help string, value func() float64) {
		cfg.Registerer.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	gauge("kvorum_server_ready", "1 if /v1/health/ready answers 200.", func() float64 {
		if len(cfg.Health.NotReady(context.Background())) > 0 { // each call to another node has its own timeout
			return 0
		}
		return 1
	})
	gauge("kvorum_requests_in_flight", "Requests of clients in flight.", func() float64 {
		return float64(limiter.Requests())
	})
	gauge("kvorum_request_bytes", "Memory that clients make this process hold: requests, replies, connections.",
		func() float64 { return float64(cfg.Budget.Used()) })
	gauge("kvorum_request_bytes_limit", "Upper limit of kvorum_request_bytes. A request that would exceed it gets 429.",
		func() float64 { return float64(cfg.Budget.Limit()) })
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
	took := time.Since(start)
	m.took[op].Observe(took.Seconds())
	m.observe(took)
}

// countOther counts any other request.
func (m *metrics) countOther(operation string, err error, start time.Time) {
	outcome, code := wire.Applied, wire.Code("")
	if err != nil {
		failed := wire.AsError(err)
		outcome, code = failed.Outcome(), failed.Code
	}
	m.operations.WithLabelValues(operation, string(outcome), httpio.CodeLabel(code)).Inc()
	took := time.Since(start)
	m.seconds.WithLabelValues(operation).Observe(took.Seconds())
	switch operation {
	case "key", "transaction", "list", "delete-prefix":
		m.observe(took)
	case "batch":
		if err != nil { // otherwise its handler has counted each operation
			m.observe(took)
		}
	}
}

// metricsHandler replies with the metrics for Prometheus.
type metricsHandler struct {
	gatherer prometheus.Gatherer
	budget   *budget.Budget
}

func (h metricsHandler) serve(w http.ResponseWriter, req *http.Request) error {
	if h.gatherer == nil {
		return wire.Errorf(wire.CodeNoSuchPath, "this node was built without metrics")
	}
	held := h.budget.Holder()
	defer held.Close()
	if err := httpio.TakeMemory(held, scrapeBytes); err != nil {
		return err
	}
	families, err := h.gatherer.Gather()
	if err != nil { // gather before the reply begins, so that a failure gets a normal problem body
		return wire.Errorf(wire.CodeInternal, "the metrics could not be gathered: %v", err)
	}
	gathered := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return families, nil })
	w.Header()[wire.HeaderOutcome] = []string{string(wire.Applied)}
	w.Header()["Vary"] = []string{"Accept, Accept-Encoding"}
	// an error means that the client has disconnected
	_ = httpio.SendBody(w, -1, func(out io.Writer) error {
		promhttp.HandlerFor(gathered, promhttp.HandlerOpts{}).ServeHTTP(bodyTo{w, out}, req)
		return nil
	})
	return nil
}

// scrapeBytes is about how much memory the gathered metrics need until they are sent.
const scrapeBytes = 256 << 10

// bodyTo is a ResponseWriter that writes the body to out.
type bodyTo struct {
	http.ResponseWriter
	out io.Writer
}

func (b bodyTo) Write(p []byte) (int, error) { return b.out.Write(p) }
