package faults

import (
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/schedule"
)

const (
	leaderZone = "leader-zone"
	zoneLoss   = "zone-loss"
)

// zoneFaults lists the changes of a cluster's settings, and the loss of a zone.
func zoneFaults() map[string]class {
	return map[string]class{
		cluster.SetReplicas: {
			line: "an administrator changes the number of voters of each shard",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Mode: d.Of("3", "5"), For: actionTime}
			},
			inject: func(inj *injection) func() {
				replicas, _ := strconv.Atoi(inj.fault.Mode) // checkFault has validated Mode
				inj.Tap.AllowVoters(replicas)
				return inj.adminAction("replicas "+inj.fault.Mode, inj.Topology.Present(), true)
			},
		},
		leaderZone: {
			line: "an administrator names the zone in which leaders shall be",
			tier: Tolerated,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Mode: d.Schedule.ZoneOf(d.NodeName()), For: actionTime}
			},
			inject: func(inj *injection) func() {
				return inj.adminAction("leader-zone "+inj.fault.Mode, inj.Topology.Present(), true)
			},
		},
		zoneLoss: {
			line: "all nodes of a zone lose their power at once, or are cut off from the other zones",
			tier: Tolerated, lasts: true,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{
					Nodes: d.WholeZone(),
					Mode:  d.Of(byPower, "cut"),
					For:   d.Between(time.Second, 6*time.Second),
				}
			},
			inject: func(inj *injection) func() {
				if inj.fault.Mode == byPower {
					return inj.crashAs(byPower, inj.nodes)
				}
				return inj.isolate(inj.nodes, "both")
			},
		},
	}
}

func drawZoneFault(d *schedule.Drawer, id string, earliest, latest float64) schedule.Fault {
	f := zoneFaults()[id].draw(d)
	f.ID, f.At = id, d.Share(earliest, latest)
	return f
}

// drawFiveVoters gives the shards five voters, either from the start or through a change of
// settings. Some seeds later return to three voters. It also separates the leader and one follower
// from the other nodes, because these two would be a majority of three voters but are not a
// majority of five. It mostly does so during a leadership transfer, so that a new leader exists
// before the old one steps down.
func drawFiveVoters(d *schedule.Drawer) (list []schedule.Fault) {
	s, shard := d.Schedule, d.ShardName()
	s.Zones = oneOf(d, nil, []string{"a", "b", "c", "a", "b", "c"})
	if d.IntN(2) == 0 {
		s.Nodes, s.Flags = 5, append(s.Flags, "--replicas=5")
	} else {
		list = append(drawNewNodes(d, 2, 0.06), schedule.Fault{
			ID:   cluster.SetReplicas,
			Mode: "5",
			At:   d.Share(0.1, 0.15),
			For:  actionTime,
		})
	}
	if s.Nodes == 5 && d.IntN(3) == 0 {
		s.Nodes, s.NonVoting = 6, []string{schedule.NodeName(5)}
	}
	if d.IntN(3) == 0 {
		list = append(list, schedule.Fault{ID: cluster.SetReplicas, Mode: "3", At: d.Share(0.3, 0.9), For: actionTime})
	}
	// A change that is under way when the faults end may need more nodes than a bare majority.
	s.Core = s.Core && len(list) == 0
	for _, at := range []float64{0.4, 0.6, 0.8} {
		list = append(list, schedule.Fault{
			ID:     d.Of("transfer-cut", "transfer-cut", "transfer-cut", "partition", byPower),
			At:     d.Share(at, at+0.05),
			For:    d.Share(0.08, 0.14),
			Nodes:  []string{"leader:" + shard, "follower:" + shard},
			Mode:   shard,
			Amount: 0.002,
		})
	}
	if d.IntN(3) == 0 {
		list = append(list, drawSplits(d)...)
	}
	return append(list, drawZoneFaults(d)...)
}

// zonesIn is the odds of having zones: of the seeds without five voters, one in zonesIn has zones
// and read replicas.
const zonesIn = 5

// drawZones gives some seeds zones and one or two additional nodes, of which at least one is
// non-voting. It uses its own random number generator, so that a change here does not change the
// rest of any schedule.
func drawZones(s *schedule.Schedule) (list []schedule.Fault) {
	d := &schedule.Drawer{Rand: rand.New(rand.NewPCG(s.Seed, 0x20e5)), Schedule: s}
	if s.Nodes != schedule.UsualReplicas || d.IntN(zonesIn) > 0 {
		return nil
	}
	far := d.Of("d", "d", "a")
	switch d.IntN(4) {
	case 0: // the read replicas are spread over two nodes
		s.Nodes, s.Zones, s.NonVoting = 5, []string{"a", "b", "c", far, far}, []string{"n4", "n5"}
	case 1: // each shard has its voters on only three of four nodes
		s.Nodes, s.Zones, s.NonVoting = 5, []string{"a", "b", "c", d.Of("a", "e"), far}, []string{"n5"}
	default:
		s.Nodes, s.Zones, s.NonVoting = 4, []string{"a", "b", "c", far}, []string{"n4"}
	}
	s.Zones = append(s.Zones, d.Of("a", "b", "e"), d.Of("b", "c")) // the zones of the spare nodes
	// bind a client to each node, because unbound clients avoid a node that is cut off
	s.Workload.Bound = s.Nodes
	if shard := d.ShardName(); d.IntN(2) == 0 {
		// Cut off a deposed leader together with its read replicas, which must not count towards a
		// majority.
		for _, at := range []float64{0.45, 0.75} {
			list = append(list, schedule.Fault{
				ID:     "transfer-cut",
				Mode:   shard,
				Nodes:  append([]string{"leader:" + shard}, s.NonVoting...),
				Amount: 0.002,
				At:     d.Share(at, at+0.05),
				For:    d.Between(700*time.Millisecond, 1300*time.Millisecond),
			})
		}
	}
	return append(list, drawZoneFaults(d)...)
}

// drawZoneFaults generates the loss of a zone and, in half of the cases, a change of the leader
// zone. It returns nil for a cluster without zones. If Schedule.Core is set, the zone stays lost,
// so the other zones must recover without it.
func drawZoneFaults(d *schedule.Drawer) (list []schedule.Fault) {
	s := d.Schedule
	if len(s.Zones) == 0 {
		return nil
	}
	if d.IntN(2) == 0 {
		list = append(list, drawZoneFault(d, leaderZone, 0.15, 0.5))
	}
	loss := drawZoneFault(d, zoneLoss, 0.3, 0.8)
	if loss.For = min(loss.For, s.Duration/3); s.Core {
		loss.At, loss.For = d.Share(0.7, 0.9), s.Duration
	}
	return append(list, loss)
}
