package faults

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Fill makes the cluster move or split shards automatically, by writing a lot of data. AutoSplitOff
// turns automatic splits off for a while.
const (
	Fill         = "fill"
	AutoSplitOff = "auto-split-off"
)

func fillClass() class {
	return class{
		line: "a client writes much data to one shard of a node",
		tier: Tolerated,
		draw: func(d *schedule.Drawer) schedule.Fault {
			return schedule.Fault{
				Nodes: []string{d.NodeName()},
				Bytes: d.Count(32<<10, 100<<10),
				For:   d.Schedule.Duration,
			}
		},
		inject: func(inj *injection) func() {
			if inj.Schedule.Workload.Has(workload.FeatureRestore) { // a restore needs an empty cluster
				return nil
			}
			return inj.adminAction(fmt.Sprint("fill ", firstShardOf(inj), " ", inj.fault.Bytes),
				inj.Topology.Present(), true)
		},
	}
}

// firstShardOf returns the first shard that has a replica on one of the fault's nodes, or 0 if
// there is none.
func firstShardOf(inj *injection) int {
	for _, n := range inj.nodes {
		if shards := inj.Topology.ShardsOf(n); len(shards) > 0 {
			return shards[0]
		}
	}
	return 0
}

func autoSplitOffClass() class {
	return class{
		line: "an administrator turns automatic splits off, and later on again",
		tier: Tolerated,
		draw: func(d *schedule.Drawer) schedule.Fault { return schedule.Fault{For: d.Share(0.2, 0.5)} },
		inject: func(inj *injection) func() {
			stop := inj.adminAction("auto-split off", inj.Topology.Present(), true)
			return func() {
				stop()
				inj.adminAction("auto-split on", inj.Topology.Present(), false)
			}
		},
	}
}

// drawCapacities gives some seeds nodes with different memory quotas, or settings that make shards
// split automatically. It uses its own random number generator, so that a change here does not
// change the rest of any schedule.
func drawCapacities(s *schedule.Schedule, actions []schedule.Fault) (list []schedule.Fault) {
	d := &schedule.Drawer{Rand: rand.New(rand.NewPCG(s.Seed, 0xca9)), Schedule: s}
	grows := slices.ContainsFunc(actions, func(f schedule.Fault) bool { return f.ID == "new-node" })
	isLight := !s.Workload.Has(workload.FeatureBulk) && !s.Workload.Has(workload.FeatureRestore) &&
		s.Workload.ValueBytes <= 64
	switch kind := d.IntN(20); {
	case kind < 2:
		s.Flags = append(s.Flags, "--split-load="+d.Of("5", "10", "20"), "--split-after="+d.Of("1s", "2s"))
		return drawAutoSplitOff(d)
	case kind < 4 && isLight:
		s.Flags = append(s.Flags, "--split-bytes=40KiB")
		if !grows {
			list = drawNewNodes(d, 1, 0.2)
		}
		fill := fillClass().draw(d)
		fill.ID, fill.At = Fill, d.Share(0.2, 0.6)
		return append(append(list, fill), drawAutoSplitOff(d)...)
	case kind < 6 && isLight && !grows && s.Shards > 1 && s.Nodes == schedule.UsualReplicas && len(s.Zones) == 0:
		return drawFullNode(d)
	case grows && kind%2 == 0:
		for range s.Nodes + s.Spares {
			s.Quotas = append(s.Quotas, oneOf[int64](d, 64, 64, 32, 16)<<20)
		}
	}
	return nil
}

func drawAutoSplitOff(d *schedule.Drawer) []schedule.Fault {
	if d.IntN(3) > 0 {
		return nil
	}
	return []schedule.Fault{{ID: AutoSplitOff, At: d.Share(0.1, 0.5), For: d.Share(0.2, 0.5)}}
}

// drawFullNode adds a node with a small memory quota, and fills that node until the cluster must
// move a replica away from it. Enough of the quota remains for the other clients, so no write is
// refused.
func drawFullNode(d *schedule.Drawer) []schedule.Fault {
	const large, small = 1536 << 10, 1 << 20
	s := d.Schedule
	list := drawNewNodes(d, 1, 0.1)
	s.Quotas = append(slices.Repeat([]int64{large}, s.Nodes), small)
	at := max(d.Share(0.4, 0.5), schedule.Duration(4*time.Second))
	return append(list, schedule.Fault{
		ID:    Fill,
		At:    at,
		For:   s.Duration,
		Nodes: []string{schedule.NodeName(s.Nodes)},
		Bytes: small * 81 / 100,
	})
}
