package faults

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/schedule"
)

// actionTime is how long a generated action of an administrator waits for its reply.
const actionTime = schedule.Duration(3 * time.Second)

// DrawTopology generates the actions of administrators for a seed. As with the features of a
// workload, each seed gets only a few kinds of actions, and some seeds get many actions of one
// kind. If grow is set, shards always split and replicas always move. DrawTopology also sets the
// schedule's nodes, zones, router and bound clients.
func DrawTopology(d *schedule.Drawer, grow bool) (list []schedule.Fault) {
	s := d.Schedule
	if grow {
		list = slices.Concat(drawZones(s), drawSplits(d), drawMoves(d))
		return append(list, drawCapacities(s, list)...)
	}
	s.Router = d.IntN(5) == 0
	if s.Nodes == schedule.UsualReplicas && d.IntN(8) == 0 {
		return drawFiveVoters(d)
	}
	list = drawZones(s)
	for _, kind := range []struct {
		percent int
		draw    func(*schedule.Drawer) []schedule.Fault
	}{{55, drawSplits}, {25, drawMoves}, {8, drawWipedDisk}, {25, drawRestartsFromSnapshots}, {20, drawHandovers}} {
		if d.IntN(100) < kind.percent {
			list = append(list, kind.draw(d)...)
		}
	}
	list = append(list, drawCapacities(s, list)...)
	return append(list, drawSequences(s, list)...)
}

func drawSplits(d *schedule.Drawer) (list []schedule.Fault) {
	for range oneOf(d, 1, 2, 3, 5) {
		f := schedule.Fault{
			ID:     "split",
			At:     d.Share(0.2, 0.85),
			Mode:   d.Of(busyShard, busyShard, newestShard, d.ShardName()),
			Amount: drawSplitBy(d),
			For:    actionTime,
		}
		// the delayed request arrives after its shard has split
		if on := drawHeldRequest(d); on != nil && d.IntN(2) == 0 {
			f.On, f.Mode, f.At = on, eventShard, d.Share(0.2, 0.7)
			list = append(list, f)
			continue
		}
		list = append(list, f)
		switch d.IntN(6) {
		case 0: // request both splits at once, because a router refuses the second as soon as it knows of the first
			list = append(list, f)
		case 1, 2: // a node misses the split and continues with its old slot table
			list = append(list, schedule.Fault{
				ID:    d.Of("isolate", "kill"),
				At:    f.At - d.Share(0, 0.03),
				For:   d.Share(0.1, 0.25),
				Nodes: []string{"follower:" + f.Mode},
			})
		}
	}
	return list
}

func drawNewNodes(d *schedule.Drawer, count int, latest float64) (list []schedule.Fault) {
	d.Schedule.Spares = max(d.Schedule.Spares, count)
	for i := range d.Schedule.Spares {
		list = append(list, schedule.Fault{
			ID:    "new-node",
			At:    d.Share(0.05, latest),
			Nodes: []string{schedule.NodeName(d.Schedule.Nodes + i)},
		})
	}
	return list
}

// drawMoves generates actions that add nodes and make one or two others leave. The cluster often
// has to refuse the second departure.
func drawMoves(d *schedule.Drawer) []schedule.Fault {
	list, at := drawNewNodes(d, oneOf(d, 1, 1, 1, 2), 0.2), d.Share(0.2, 0.45)
	for i := range oneOf(d, 1, 1, 2) {
		id := d.Of("drain", "drain", "remove-node")
		if i == 0 && d.IntN(5) == 0 {
			id = "lost-node"
		}
		f := growth()[id].draw(d)
		f.ID, f.At = id, at
		list = append(list, f)
		at += oneOf(d, 0, d.Share(0.1, 0.4))
	}
	return list
}

func drawWipedDisk(d *schedule.Drawer) []schedule.Fault {
	f := schedule.Fault{ID: "wiped-disk", At: d.Share(0.2, 0.6), Nodes: []string{d.NodeName()}, For: d.Share(0.01, 0.2)}
	if f.Nodes[0] == schedule.NodeName(0) {
		f.ID, f.For = wipedFirstNode, schedule.Duration(6*time.Second)
	}
	return []schedule.Fault{f}
}

// drawRestartsFromSnapshots makes replicas load their state from a snapshot, either their own or
// one that the leader sends. It then transfers the leadership, to the receiver of the snapshot if
// there is one, so that clients notice anything that the snapshot lacks.
func drawRestartsFromSnapshots(d *schedule.Drawer) (list []schedule.Fault) {
	const step = schedule.Duration(300 * time.Millisecond)
	for range oneOf(d, 1, 2, 3) {
		at, shard := d.Share(0.25, 0.8), d.Of(d.ShardName(), newestShard)
		restart := schedule.Fault{
			ID:    d.Of(byKill, byPower),
			At:    at + step,
			For:   step / 6,
			Nodes: []string{d.Of("follower:", "follower:", "shard:") + shard},
		}
		if d.IntN(2) == 0 {
			restart = schedule.Fault{
				ID:    "left-behind",
				At:    max(0, at-2*step),
				For:   5 * step,
				Nodes: []string{"follower:" + shard},
			}
		}
		list = append(list, schedule.Fault{ID: "snapshot", At: at, Mode: shard, For: actionTime}, restart,
			schedule.Fault{
				ID:    "transfer-leader",
				At:    at + 5*step,
				Mode:  shard,
				Nodes: []string{"snapshot-receiver"},
				For:   actionTime,
			})
	}
	return list
}

func drawHandovers(d *schedule.Drawer) (list []schedule.Fault) {
	for range oneOf(d, 2, 4, 8) {
		list = append(list, schedule.Fault{
			ID:    "transfer-leader",
			At:    d.Share(0.15, 0.95),
			Mode:  busyShard,
			Nodes: oneOf(d, nil, []string{d.NodeName()}),
			For:   actionTime,
		})
	}
	return list
}

// drawSequences generates sequences of faults that independent random faults rarely produce in a
// short run. actions are the administrators' actions that the seed already has. It uses its own
// random number generator, so that a change here does not change the rest of any schedule.
func drawSequences(s *schedule.Schedule, actions []schedule.Fault) []schedule.Fault {
	d := &schedule.Drawer{Rand: rand.New(rand.NewPCG(s.Seed, 0x5e9)), Schedule: s}
	has := func(ids ...string) bool {
		return slices.ContainsFunc(actions, func(f schedule.Fault) bool { return slices.Contains(ids, f.ID) })
	}
	hasManyReads := len(s.Workload.ApplicationFeatures()) == 0
	switch {
	case s.Nodes < schedule.UsualReplicas || has("new-node", "wiped-disk", wipedFirstNode): // members change
		return nil
	case s.Core && (s.Workload.Has(workload.FeatureEvents) || s.Workload.Has("watches")):
		// The isolation lasts beyond the schedule's duration, because an isolated replica ends its
		// watches only after 10 s.
		return []schedule.Fault{
			{ID: "isolate", Mode: "both", Nodes: []string{d.NodeName()}, At: d.Share(0.6, 0.7), For: s.Duration},
		}
	case hasManyReads && d.IntN(3) > 0, d.IntN(10) == 0:
		s.Workload.Bound = s.Nodes // bind a client to each node, because unbound clients avoid a node that is cut off
		return oneOf(d, drawDeposedLeaders, drawDeposedLeaders, drawLongIsolation)(d)
	case s.Shards > 1 && d.IntN(10) == 0:
		return drawReturningReplica(d)
	}
	return nil
}

// drawDeposedLeaders makes old leaders receive requests before they learn that they have been
// replaced. It uses leadership transfers, because a leader that is merely cut off steps down before
// a new leader is elected.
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

// drawLongIsolation cuts off a leader until its data is too old for bounded reads. The node then
// rejoins with log entries that were never committed.
func drawLongIsolation(d *schedule.Drawer) []schedule.Fault {
	return []schedule.Fault{{ID: "isolate", Mode: "both", Nodes: []string{"leader:" + busyShard},
		At: d.Share(0.3, 0.45), For: d.Between(2*workload.MaxStale, 5*workload.MaxStale/2)}}
}

// drawReturningReplica adds a node and drains it briefly, just when it gets a replica. The node
// thus loses that replica and later gets another replica of the same shard.
func drawReturningReplica(d *schedule.Drawer) []schedule.Fault {
	made := &schedule.Event{Kind: cluster.OnLog, Match: "made a replica of a shard"}
	return append(drawNewNodes(d, 1, 0.2), schedule.Fault{
		ID:  "drain",
		On:  made,
		For: d.Between(200*time.Millisecond, 2*time.Second),
	})
}
