package shardrouter

import (
	"math"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
)

// slotLoad is the size and load of a slot.
type slotLoad struct {
	Keys  uint64  `json:"keys"`
	Bytes uint64  `json:"bytes"`
	Load  float64 `json:"load"` // reads and writes per second
}

// slotLoads computes the loads of slots from the counters of their replicas.
type slotLoads struct {
	at       time.Time
	counters map[slotOnNode]replica.SlotUsage
	newest   [store.SlotCount]uint64 // revisions
}

type slotOnNode struct {
	slot store.Slot
	node string
}

const (
	// maxLoadInterval: an average over a longer time is not the present load.
	maxLoadInterval = 15 * time.Second
	// maxWrites is more than a slot takes in that time. A restore raises revisions by even more.
	maxWrites = 1 << 32
)

// note takes what the nodes say at now, and returns the loads since the last call.
func (l *slotLoads) note(nodes []nodeDetails, now time.Time) (loads [store.SlotCount]slotLoad) {
	before := *l
	*l = slotLoads{at: now, counters: map[slotOnNode]replica.SlotUsage{}}
	var reads [store.SlotCount]uint64
	var knownBefore store.SlotSet
	for _, node := range nodes {
		for _, usage := range node.Slots {
			slot, at := usage.Slot, slotOnNode{usage.Slot, node.Name}
			l.counters[at] = usage
			if usage.Revision >= l.newest[slot] {
				l.newest[slot], loads[slot].Keys, loads[slot].Bytes = usage.Revision, usage.Keys, usage.Bytes
			}
			if old, known := before.counters[at]; known {
				knownBefore.Add(slot)
				reads[slot] += usage.Reads - min(old.Reads, usage.Reads) // a restart resets the counter
			}
		}
	}
	passed := now.Sub(before.at)
	if passed <= 0 || passed > maxLoadInterval {
		return loads
	}
	for slot := range loads {
		writes := l.newest[slot] - min(before.newest[slot], l.newest[slot])
		if knownBefore.Has(store.Slot(slot)) && writes < maxWrites {
			loads[slot].Load = math.Round(10*float64(reads[slot]+writes)/passed.Seconds()) / 10
		}
	}
	return loads
}
