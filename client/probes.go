package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// probeStagger is how long the prober waits for one endpoint before it also probes the next. The
// value is the delay between connection attempts in RFC 8305 (Happy Eyeballs).
const probeStagger = 250 * time.Millisecond

// prober finds out which endpoints are working. At most one probe runs for each endpoint, and all
// calls share its result.
type prober struct {
	// ask sends one probe and returns the HTTP status, or 0 without a reply. It must have its own
	// timeout.
	ask func(context.Context, *url.URL) (status int)
	ctx context.Context // ends all probes

	mu sync.Mutex // guards the fields below and the results of probes
	// replied holds, for each host:port, the time of the last reply that showed the endpoint to be
	// working.
	replied map[string]time.Time
	running map[string]*probe // by host:port
	news    chan struct{}     // closed and replaced when a probe ends
}

type probe struct {
	began  time.Time
	ended  bool
	status int
}

func newProber(ctx context.Context, ask func(context.Context, *url.URL) int) *prober {
	return &prober{
		ask:     ask,
		ctx:     ctx,
		replied: map[string]time.Time{},
		running: map[string]*probe{},
		news:    make(chan struct{}),
	}
}

// serves reports whether an HTTP status shows that an endpoint is working. A 4xx status counts as
// working, because a token or a proxy may forbid health checks.
func serves(status int) bool { return status != 0 && status < http.StatusInternalServerError }

func (p *prober) noteReply(endpoint *url.URL, status int) {
	if serves(status) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.replied[endpoint.Host] = time.Now()
	}
}

// lastReply returns the time of the last reply that showed the endpoint to be working. It returns
// the zero time if there has been no such reply since the last call of forget.
func (p *prober) lastReply(endpoint *url.URL) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.replied[endpoint.Host]
}

func (p *prober) forget(endpoint *url.URL) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.replied, endpoint.Host)
}

// best probes the endpoints in order. It returns the index of the first endpoint that is ready or,
// if none is ready, of an endpoint that replied at all. It also returns that endpoint's HTTP
// status. Both results are 0 if no endpoint replies, or when ctx ends.
func (p *prober) best(ctx context.Context, endpoints []*url.URL) (index, status int) {
	return p.bestWithStagger(ctx, endpoints, probeStagger)
}

// bestWithStagger is like best, and probes the next endpoint after the given time without a reply.
func (p *prober) bestWithStagger(
	ctx context.Context, endpoints []*url.URL, stagger time.Duration,
) (index, status int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	probes := []*probe{p.start(endpoints[0])}
	for ctx.Err() == nil {
		if ready := slices.IndexFunc(probes, func(q *probe) bool { return serves(q.status) }); ready >= 0 {
			return ready, probes[ready].status
		}
		replied := slices.IndexFunc(probes, func(q *probe) bool { return q.status != 0 })
		last := probes[len(probes)-1]
		switch left := stagger - time.Since(last.began); {
		case !last.ended && left > 0:
			p.awaitNews(ctx, time.After(left))
		case len(probes) < len(endpoints):
			probes = append(probes, p.start(endpoints[len(probes)]))
		case replied >= 0 || probes[0].ended:
			index = max(replied, 0)
			return index, probes[index].status
		default:
			p.awaitNews(ctx, nil)
		}
	}
	return 0, 0
}

// awaitNews waits until a probe ends, ctx ends or the timeout fires. The caller holds mu, which is
// released during the wait.
func (p *prober) awaitNews(ctx context.Context, timeout <-chan time.Time) {
	news := p.news
	p.mu.Unlock()
	defer p.mu.Lock()
	select {
	case <-news:
	case <-timeout:
	case <-ctx.Done():
	}
}

// start returns the running probe of an endpoint, or a new one. The caller holds mu.
func (p *prober) start(endpoint *url.URL) *probe {
	if running := p.running[endpoint.Host]; running != nil {
		return running
	}
	started := &probe{began: time.Now()}
	p.running[endpoint.Host] = started
	go func() {
		status := p.ask(p.ctx, endpoint)
		p.noteReply(endpoint, status)
		p.mu.Lock()
		defer p.mu.Unlock()
		started.ended, started.status = true, status
		delete(p.running, endpoint.Host)
		close(p.news)
		p.news = make(chan struct{})
	}()
	return started
}

// askReady sends a readiness check. It returns the HTTP status, or 0 without a reply, and the id of
// the cluster that has replied.
func (s *sender) askReady(ctx context.Context, endpoint *url.URL) (status int, cluster string) {
	ctx, cancel := context.WithTimeout(ctx, min(s.config.ConnectTimeout, s.config.AttemptTimeout))
	defer cancel()
	response, _, err := s.roundTrip(ctx, &request{method: http.MethodGet, path: "/v1/health/ready"}, endpoint, nil)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxProblem) // drain the body so that the connection can be reused
	return response.StatusCode, response.Header.Get(wire.HeaderCluster)
}

// probeEndpoint returns the HTTP status of an endpoint's readiness check, or 0 without a reply.
func (s *sender) probeEndpoint(ctx context.Context, endpoint *url.URL) (status int) {
	status, _ = s.askReady(ctx, endpoint)
	return status
}

// probeLearntNode is like probeEndpoint, but ignores a reply that does not come from the client's
// cluster, because another program may have taken over the node's address.
func (s *sender) probeLearntNode(ctx context.Context, node *url.URL) (status int) {
	status, cluster := s.askReady(ctx, node)
	if own := s.cluster.id.Load(); own == nil || *own != cluster {
		return 0
	}
	return status
}
