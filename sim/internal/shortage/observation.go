package shortage

import (
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Call names something that the modest application or the operator does again and again.
type Call string

// The calls of the modest application.
const (
	// Overwrite replaces a value by another value of the same size, so it needs no memory.
	Overwrite Call = "overwrite"
	// Renewal is a transaction that compares a key and renews its expiry, as the locks of the
	// clients for Python and JavaScript do. It needs no memory either.
	Renewal Call = "renewal"
	// Addition stores a new key, and deletes the key at once.
	Addition Call = "addition"
	// Watch is a watch that reads each event at once. It is reported only if it ends with a gap.
	Watch Call = "watch"
)

// The calls of the operator.
const (
	Readiness Call = "readiness" // asks a node whether it is ready, as a load balancer does
	Status    Call = "status"    // asks for the findings from which 'kvorum cluster status' gets its exit code
	Scrape    Call = "scrape"    // reads the metrics of a node
)

// Observation is the result of one call.
type Observation struct {
	Call  Call          `json:"call"`
	Node  string        `json:"node,omitempty"` // the node that was asked; "" if the client chose it
	Shard int           `json:"shard"`          // for a write, the first owner of its key
	Took  time.Duration `json:"took"`
	// Error is "" if the call succeeded. A call of Status fails if the cluster is not healthy.
	Error string    `json:"error,omitempty"`
	Code  wire.Code `json:"code,omitempty"`
	// Samples are the results of Scrape.
	Samples []Sample `json:"samples,omitempty"`
}

// Sample is one value of a metric.
type Sample struct {
	Name   string  `json:"name"`
	Labels string  `json:"labels,omitempty"` // as in the text format of Prometheus, without the braces
	Value  float64 `json:"value"`
}

// record makes a call, and reports o with its result.
func record(report func(Observation), o Observation, call func() error) {
	began := time.Now()
	err := call()
	o.Took = time.Since(began)
	if err != nil {
		o.Error, o.Code = err.Error(), codeOf(err)
	}
	report(o)
}
