package httpio

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
)

// LatencyBuckets go from 50 µs to about 13 s, each twice the one before.
func LatencyBuckets() []float64 { return prometheus.ExponentialBuckets(50e-6, 2, 19) }

// CodeLabel is the value of the metrics' label "code": the problem code, or "ok".
func CodeLabel(code wire.Code) string {
	if code == "" {
		return "ok"
	}
	return string(code)
}
