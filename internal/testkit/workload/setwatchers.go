package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"

	"github.com/kvorum/kvorum/client"
)

// Faults break only a few connections in a run, so one watcher also disconnects on purpose.
const (
	leavesIn     = 10 // it disconnects after one event in leavesIn, on average
	beginsAnewIn = 5  // it forgets its position after one disconnect in beginsAnewIn
)

// StartWatchers starts one watcher for each endpoint, one watcher that switches endpoints after a
// failure, and one that also disconnects on purpose. They run until StopWatchers is called.
func (s *Set) StartWatchers() {
	ctx, stop := context.WithCancel(context.Background())
	s.stopWatchers = stop
	number := firstSetProgram + setWriters
	start := func(name string, endpoints []string, moves bool) {
		number++
		p := &application{
			Applications: s.settings,
			ctx:          ctx,
			random:       rand.New(rand.NewPCG(s.settings.Seed, uint64(number))),
			number:       number,
		}
		p.Endpoints, p.Dial = endpoints, DialOnly(s.settings.dial, endpoints...)
		w := &setWatcher{name: name, moves: moves}
		s.record(func(h *setHistory) { h.watchers = append(h.watchers, w) })
		s.watchers.Go(func() { s.watch(p, w) })
	}
	for _, endpoint := range s.watchEndpoints {
		start("the watcher at "+hostOf(endpoint), []string{endpoint}, false)
	}
	start("the watcher at any endpoint", s.watchEndpoints, false)
	start("the watcher that moves", s.watchEndpoints, true)
}

// StopWatchers returns when all watchers have ended.
func (s *Set) StopWatchers() {
	s.stopWatchers()
	s.watchers.Wait()
}

// hostOf returns the host of an endpoint, without the token that the URL may contain.
func hostOf(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil {
		return "an invalid endpoint"
	}
	return u.Host
}

// watch runs one watcher until it is stopped. Each new connection begins at the next endpoint.
func (s *Set) watch(p *application, w *setWatcher) {
	after := ""
	for turn := p.number; ; turn++ {
		var err error
		if p.client, err = p.connect(turn, longWatchTimeout); err != nil {
			p.Broken(fmt.Errorf("%s: %w", w.name, err))
			return
		}
		after = s.watchOnce(p, w, after)
		_ = p.client.Close()
		if !p.next() {
			return
		}
	}
}

// watchOnce records the events of one watch. The parameter after and the result are positions, as
// in application.follow.
func (s *Set) watchOnce(p *application, w *setWatcher, after string) string {
	if after == "" {
		s.record(func(h *setHistory) { h.beginView(w) })
	}
	resumable, leaves := after != "", false
	after = p.follow(setPrefix, after, func(e client.Event) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.see(w, e)
		resumable = resumable || e.ID != ""
		leaves = w.moves && e.ID != "" && !s.mu.checking && p.random.IntN(leavesIn) == 0
		return !leaves
	})
	if resumable && after == "" {
		s.record(func(h *setHistory) { h.gaps++ })
	}
	if leaves && p.random.IntN(beginsAnewIn) == 0 {
		return ""
	}
	return after
}
