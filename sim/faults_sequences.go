package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/sim/schedule"
)

// drawSequences draws situations that independent faults rarely make in a short run, given the
// actions of administrators. Its random numbers are its own, so a change here keeps other seeds.
func drawSequences(s *schedule.Schedule, actions []schedule.Fault) []schedule.Fault {
	d := &schedule.Drawer{Rand: rand.New(rand.NewPCG(s.Seed, 0x5e9)), Schedule: s}
	has := func(ids ...string) bool {
		return slices.ContainsFunc(actions, func(f schedule.Fault) bool { return slices.Contains(ids, f.ID) })
	}
	hasManyReads := len(s.Workload.ApplicationFeatures()) == 0
	switch {
	case s.Nodes < mostReplicas || has("new-node", "wiped-disk", wipedFirstNode): // members change
		return nil
	case s.Core && (s.Workload.Has(workload.FeatureEvents) || s.Workload.Has("watches")):
		// It lasts beyond the duration, because a replica ends its watches only after 10 s.
		return []schedule.Fault{{ID: "isolate", Mode: "both", Nodes: []string{d.NodeName()}, At: d.Share(0.6, 0.7), For: s.Duration}}
	case hasManyReads && d.IntN(3) > 0, d.IntN(10) == 0:
		s.Workload.Bound = s.Nodes // other clients leave a node that is cut off
		return oneOf(d, drawDeposedLeaders, drawDeposedLeaders, drawLongIsolation)(d)
	case s.Shards > 1 && d.IntN(10) == 0:
		return drawReturningReplica(d)
	}
	return nil
}

// drawDeposedLeaders lets leaders get requests while they do not know of their successors. Without
// a handover, a leader that is cut off steps down before another one is elected.
func drawDeposedLeaders(d *schedule.Drawer) (list []schedule.Fault) {
	for _, at := range []float64{0.3, 0.55, 0.8} {
		shard := d.ShardName()
		f := schedule.Fault{ID: "transfer-cut", Mode: shard, Nodes: []string{"leader:" + shard}, Amount: 0.002,
			At: d.Share(at, at+0.05), For: d.Between(700*time.Millisecond, 1300*time.Millisecond)}
		if d.IntN(3) == 0 {
			f.ID, f.Amount = "transfer-lag", oneOf(d, 0.08, 0.15, 0.3)
		}
		list = append(list, f)
	}
	return list
}

// drawLongIsolation cuts off a leader until its data is too old for bounded reads. It comes back
// with entries that were never committed.
func drawLongIsolation(d *schedule.Drawer) []schedule.Fault {
	return []schedule.Fault{{ID: "isolate", Mode: "both", Nodes: []string{"leader:" + busyShard},
		At: d.Share(0.3, 0.45), For: d.Between(2*workload.MaxStale, 5*workload.MaxStale/2)}}
}

// drawReturningReplica drains a new node for a moment when it gets a replica, so it gets a second
// one of the same shard.
func drawReturningReplica(d *schedule.Drawer) []schedule.Fault {
	made := &schedule.Event{Kind: onLog, Match: "made a replica of a shard"}
	return append(drawNewNodes(d, 1, 0.2), schedule.Fault{ID: "drain", On: made, For: d.Between(200*time.Millisecond, 2*time.Second)})
}
