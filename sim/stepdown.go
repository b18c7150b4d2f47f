package sim

import (
	"fmt"
	"time"

	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// stepDownWithin is the time in which a leader must step down after it has lost contact with a
// majority. Its lease is at most 1 s (see its flags), and Raft checks it at least that often.
const stepDownWithin = 4 * time.Second

// watchStepDown begins the check "step down", which looks at every node four times a second.
func (w *Simulation) watchStepDown() {
	alone := map[replica]timeline.Time{} // when the replica lost contact
	w.nemesis.repeat(func() time.Duration { return 250 * time.Millisecond }, func() {
		now := w.timeline.Now()
		for _, r := range w.allReplicas() {
			if n := r.node; !n.up || !n.leads[r.shard] || w.nemesis.isDisturbed(n) || !w.cutOff(r) {
				delete(alone, r)
				continue
			}
			since, known := alone[r]
			switch {
			case !known:
				alone[r] = now
			case now.Sub(since) > stepDownWithin:
				w.fail("step down", fmt.Sprintf("%s still leads shard %d %s after it was cut off from a majority of it", r.node.Name, r.shard, now.Sub(since)))
				delete(alone, r)
			}
		}
	})
}

// cutOff reports whether the replica can exchange messages only with a minority of its shard.
func (w *Simulation) cutOff(r replica) bool {
	heard, n := 1, r.node
	list := w.shard(r.shard)
	for _, other := range list {
		if other != n && other.up && !w.network.Link(n.host, other.host).Conditions().Cut && !w.network.Link(other.host, n.host).Conditions().Cut {
			heard++
		}
	}
	return heard <= len(list)/2
}
