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

// loadTime is how slowly the averages follow: after a change of the load, an average has gone two
// thirds of the way in this time. Leaders shall not move for what passes.
const loadTime = time.Minute

// loads are the operations per second of the leaders of all shards, as moving averages.
type loads struct {
	time time.Duration // 0: loadTime

	mu      sync.Mutex
	byShard map[wire.Shard]*load
}

type load struct {
	since      time.Time
	replica    string // that has counted operations
	operations uint64
	at         time.Time
	perSecond  float64
}

// note takes in what the leader of a shard says at some time, and returns the shard's load.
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
	if s.replica == leader.ReplicaID && leader.Operations >= s.operations { // else another one leads, or it was started again
		present := float64(leader.Operations-s.operations) / passed.Seconds()
		s.perSecond += (present - s.perSecond) * (1 - math.Exp(-passed.Seconds()/cmp.Or(l.time, loadTime).Seconds()))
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

// settled reports whether the loads can be compared: each average begins at 0.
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

// slotLoad is the size and load of what one shard has of a slot.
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

// maxLoadInterval: an average over a longer time is not the present load.
const maxLoadInterval = 15 * time.Second

// note takes what the nodes say at now, and returns the loads since the last call. Sizes are those
// of each shard's newest replica. It leaves out slots without data and load.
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
				operations[at.slotOfShard] += usage.Operations - min(old, usage.Operations) // a restart resets the counter
			}
		}
	}
	listed := map[slotOfShard]bool{}
	for _, node := range nodes {
		for _, usage := range node.Slots {
			at := slotOfShard{usage.Slot, usage.Shard}
			if usage.Index == newest[usage.Shard] && !listed[at] && usage.Bytes+operations[at] > 0 {
				load := math.Round(10*float64(operations[at])/max(passed, time.Millisecond).Seconds()) / 10
				listed[at], loads = true, append(loads, slotLoad{usage.Shard, usage.Slot, usage.Keys, usage.Bytes, load})
			}
		}
	}
	return loads
}
