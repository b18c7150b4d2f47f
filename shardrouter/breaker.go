package shardrouter

import (
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// breakers holds a circuit breaker for each shard whose requests wait for a leader. Once a shard
// has had no leader for Config.LeaderWait, only one of its requests keeps waiting, and all others
// fail at once. Otherwise the waiting requests would use up the connections and the memory that
// other shards need. breakers is safe for concurrent use.
type breakers struct {
	leaders    *Leaders
	leaderWait time.Duration
	outages    sync.Map // wire.Shard -> *outage
}

// outage is a time in which requests for a shard have found no leader, and none has found one.
type outage struct {
	mu          sync.Mutex
	began, last time.Time // the first and the last failed search for a leader
	probe       *waiter   // the request that keeps waiting, or nil
}

// waiter is one request that needs the leader of a shard.
type waiter struct {
	breakers *breakers
	shard    wire.Shard
	probes   *outage // set if this request has become the probe
}

func (b *breakers) outageOf(shard wire.Shard) *outage {
	found, _ := b.outages.Load(shard)
	o, _ := found.(*outage)
	return o
}

// isOver reports whether the outage is no longer known to last, because no request has looked for a
// leader recently. The caller holds o.mu.
func (b *breakers) isOver(o *outage) bool {
	return o.probe == nil && time.Since(o.last) > b.leaderWait/2
}

// isOpen reports whether requests for the shard should not wait for a leader.
func (b *breakers) isOpen(shard wire.Shard) bool {
	o := b.outageOf(shard)
	if o == nil || b.leaders.local(shard) != "" {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return !b.isOver(o) && o.last.Sub(o.began) >= b.leaderWait
}

// admit returns an error if the request must fail at once.
func (w *waiter) admit() error {
	o := w.breakers.outageOf(w.shard)
	if o == nil || !w.breakers.isOpen(w.shard) {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.probe == nil || o.probe == w {
		o.probe, w.probes = w, o
		return nil
	}
	return wire.Errorf(wire.CodeNoLeader,
		"no leader of shard %d has answered for %v, so requests do not wait for one: start its replicas",
		w.shard, time.Since(o.began).Round(100*time.Millisecond))
}

// noteNoLeader records that the request has found no leader. It returns an error if the request
// must stop waiting.
func (w *waiter) noteNoLeader() error {
	now := time.Now()
	found, _ := w.breakers.outages.LoadOrStore(w.shard, &outage{began: now, last: now})
	o := found.(*outage)
	o.mu.Lock()
	if w.breakers.isOver(o) {
		o.began = now
	}
	o.last = now
	o.mu.Unlock()
	return w.admit()
}

// noteLeader records that the shard's leader has been found, or has answered the request.
func (w *waiter) noteLeader() {
	if w.breakers.outageOf(w.shard) != nil { // Load is much cheaper than Delete
		w.breakers.outages.Delete(w.shard)
	}
}

// end must be called when the request has ended.
func (w *waiter) end() {
	if o := w.probes; o != nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.probe = nil
	}
}
