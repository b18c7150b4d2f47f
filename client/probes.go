package client

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"
)

// probeStagger is how long an endpoint may take for a probe before the next one is probed, too. It
// is the delay between connection attempts in RFC 8305 (Happy Eyeballs).
const probeStagger = 250 * time.Millisecond

// prober finds out which endpoints serve. All calls share one probe for each endpoint.
type prober struct {
	ask func(*url.URL) (status int) // 0: no reply; it must end by itself

	mu      sync.Mutex           // guards the rest, and the results of probes
	replied map[string]time.Time // by host:port: the last reply that showed that it serves
	running map[string]*probe    // by host:port
	news    chan struct{}        // closed and replaced when a probe ends
}

type probe struct {
	began  time.Time
	ended  bool
	status int
}

func newProber(ask func(*url.URL) int) *prober {
	return &prober{ask: ask, replied: map[string]time.Time{}, running: map[string]*probe{}, news: make(chan struct{})}
}

// serves reports whether a status shows a working endpoint. 4xx does: a token or a proxy may not
// allow health checks.
func serves(status int) bool { return status != 0 && status < http.StatusInternalServerError }

func (p *prober) noteReply(endpoint *url.URL, status int) {
	if serves(status) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.replied[endpoint.Host] = time.Now()
	}
}

// lastReply is when the endpoint last showed that it serves; zero if it has not since forget.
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

// best probes the endpoints in order. It returns the index of the first one that is ready, or else
// of one that replies at all. It returns 0 if none does, or when ctx ends.
func (p *prober) best(ctx context.Context, endpoints []*url.URL) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	probes := []*probe{p.start(endpoints[0])}
	for ctx.Err() == nil {
		if ready := slices.IndexFunc(probes, func(q *probe) bool { return serves(q.status) }); ready >= 0 {
			return ready
		}
		replied := slices.IndexFunc(probes, func(q *probe) bool { return q.status != 0 })
		last := probes[len(probes)-1]
		switch left := probeStagger - time.Since(last.began); {
		case !last.ended && left > 0:
			p.awaitNews(ctx, time.After(left))
		case len(probes) < len(endpoints):
			probes = append(probes, p.start(endpoints[len(probes)]))
		case replied >= 0 || probes[0].ended:
			return max(replied, 0)
		default:
			p.awaitNews(ctx, nil)
		}
	}
	return 0
}

// awaitNews releases mu until a probe or ctx ends, or until the timeout.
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
		status := p.ask(endpoint)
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
