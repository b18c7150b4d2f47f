package shardrouter

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// metrics count how requests were routed.
type metrics struct {
	forwarded *prometheus.CounterVec
	waits     prometheus.Counter
}

func newMetrics(registerer prometheus.Registerer, dir *Directory) *metrics {
	m := &metrics{
		forwarded: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kvorum_forwards_total",
			Help: "Requests for keys sent to other nodes: answered, refused (not applied), unsent, lost (no reply).",
		}, []string{"result"}),
		waits: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kvorum_router_waits_total", Help: "Requests that had to wait for their shard to have a leader.",
		}),
	}
	registerer.MustRegister(m.forwarded, m.waits)
	gauge := func(name, help string, value func() float64) {
		registerer.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	gauge("kvorum_table_epoch", "Epoch of the slot table that this node uses, or 0 if it has none yet.",
		func() float64 { return float64(dir.Routing().Table.Epoch) })
	gauge("kvorum_table_version", "Version of the slot table that this node uses, or 0 if it has none yet.",
		func() float64 { return float64(dir.Routing().Table.Version) })
	return m
}

// countForward counts an attempt at another node that ended with err.
func (m *metrics) countForward(err error) {
	result := "answered"
	//nolint:errorlint // replicas return these errors unwrapped, and this is a hot path
	switch failed := err.(type) {
	case *kv.TransportError:
		result = "unsent"
		if failed.Sent {
			result = "lost"
		}
	case *wire.Error:
		if failed.Outcome() == wire.NotApplied {
			result = "refused"
		}
	}
	m.forwarded.WithLabelValues(result).Inc()
}
