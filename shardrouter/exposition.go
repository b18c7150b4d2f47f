package shardrouter

import (
	"io"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/wire"
)

// serveMetrics replies with the metrics for Prometheus. It takes memory from the budget but does
// not count in the limiter: metrics are needed most when the limiter refuses requests.
func (r *Router) serveMetrics(w http.ResponseWriter, req *http.Request) {
	start := time.Now()
	r.ids.Name(w, req)
	err := httpio.Allow(w, req, http.MethodGet)
	if err == nil && !r.cfg.Access.PublicMetrics {
		err = callerOf(req.Context()).mayAdminister()
	}
	if err == nil {
		err = r.expose(w, req)
	}
	if err != nil {
		r.fail(w, req, "metrics", err, start)
	}
}

func (r *Router) expose(w http.ResponseWriter, req *http.Request) error {
	if r.cfg.Gatherer == nil {
		return wire.Errorf(wire.CodeNoSuchPath, "this node was built without metrics")
	}
	held := r.cfg.Budget.Holder()
	defer held.Close()
	if err := httpio.TakeMemory(held, scrapeBytes); err != nil {
		return err
	}
	families, err := r.cfg.Gatherer.Gather()
	if err != nil { // before the reply begins, so that it can be one of ours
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
