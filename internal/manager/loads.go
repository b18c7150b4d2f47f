package manager

import (
	"cmp"
	"math"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// loadTime is the time constant of the moving averages: after the load changes, an average covers
// about two thirds of the difference in this time. It is long so that brief peaks do not move
// leaders.
const loadTime = time.Minute

// loads tracks a moving average of the operations per second at the leader of each shard.
type loads struct {
	time time.Duration // time constant of the averages; 0 means loadTime

	mu      sync.Mutex
	byShard map[wire.Shard]*load
}

type load struct {
	since      time.Time
	replica    string // id of the replica whose counter is stored in operations
	operations uint64
	at         time.Time
	perSecond  float64
}

// note updates the shard's average with the operation counter that its leader reported at the time
// now, and returns the new average.
func (l *loads) note(leader wire.NodeStatus, now time.Time) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byShard == nil {
		l.byShard = map[wire.Shard]*load{}
	}
	s := l.byShard[leader.Shard]
	if s == nil {
		s = &load{since: now}
		l.byShard[leader.Shard] = s
	}
	passed := now.Sub(s.at)
	if passed <= 0 {
		return int64(s.perSecond)
	}
	// the counters are not comparable after a leader change or a restart
	if s.replica == leader.ReplicaID && leader.Operations >= s.operations {
		current := float64(leader.Operations-s.operations) / passed.Seconds()
		s.perSecond += (current - s.perSecond) * (1 - math.Exp(-passed.Seconds()/cmp.Or(l.time, loadTime).Seconds()))
	}
	s.replica, s.operations, s.at = leader.ReplicaID, leader.Operations, now
	return int64(s.perSecond)
}

// of returns the load of a shard; 0 if it is not known.
func (l *loads) of(shard wire.Shard) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.byShard[shard]; s != nil {
		return int64(s.perSecond)
	}
	return 0
}

// settled reports whether all averages have run long enough to be compared with each other. A new
// average starts at 0 and is too low at first.
func (l *loads) settled(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.byShard {
		if now.Sub(s.since) < 2*cmp.Or(l.time, loadTime) {
			return false
		}
	}
	return true
}

// slotLoad is the size and load of the part of a slot that one shard owns.
type slotLoad struct {
	Shard wire.Shard `json:"shard"`
	Slot  store.Slot `json:"slot"`
	Keys  uint64     `json:"keys"`
	Bytes uint64     `json:"bytes"`
	Load  float64    `json:"load"` // reads and writes per second
}

// slotLoads computes the loads of slots from the counters of their replicas.
type slotLoads struct {
	at       time.Time
	counters map[slotOnNode]uint64
}

type slotOfShard struct {
	slot  store.Slot
	shard wire.Shard
}

type slotOnNode struct {
	slotOfShard
	node string
}

// maxLoadInterval is the longest time between two samples from which a load is computed. An average
// over a longer time would not describe the current load.
const maxLoadInterval = 15 * time.Second

// note records the counters that the nodes reported at the time now, and returns the load of each
// slot since the previous call. Sizes are taken from the most up-to-date replica of each shard.
// Slots with neither data nor load are omitted.
func (l *slotLoads) note(nodes []kv.NodeDetails, now time.Time) (loads []slotLoad) {
	before := *l
	*l = slotLoads{at: now, counters: map[slotOnNode]uint64{}}
	passed := now.Sub(before.at)
	newest, operations := map[wire.Shard]uint64{}, map[slotOfShard]uint64{}
	for _, node := range nodes {
		for _, usage := range node.Slots {
			at := slotOnNode{slotOfShard{usage.Slot, usage.Shard}, node.Name}
			l.counters[at], newest[usage.Shard] = usage.Operations, max(newest[usage.Shard], usage.Index)
			if old, known := before.counters[at]; known && passed > 0 && passed <= maxLoadInterval {
				// a restart resets the counter
				operations[at.slotOfShard] += usage.Operations - min(old, usage.Operations)
			}
		}
	}
	listed := map[slotOfShard]bool{}
	for _, node := range nodes {
		for _, usage := range node.Slots {
			at := slotOfShard{usage.Slot, usage.Shard}
			if usage.Index == newest[usage.Shard] && !listed[at] && usage.Bytes+operations[at] > 0 {
				load := math.Round(10*float64(operations[at])/max(passed, time.Millisecond).Seconds()) / 10
				listed[at], loads = true, append(loads, slotLoad{
					usage.Shard, usage.Slot, usage.Keys, usage.Bytes, load,
				})
			}
		}
	}
	return loads
}
