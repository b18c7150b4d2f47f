package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/shortage"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// The classes of the tier Shortage.
const (
	SlowLink       = "slow-link"
	BrokenLink     = "broken-link"
	LargeWrites    = "large-writes"
	FillUp         = "fill-up"
	Greedy         = "greedy"
	StalledClients = "stalled-clients"
	CheckedStop    = "checked-stop"
)

// shortages lists the faults that make something run short. They last for most of a run, because a
// short shortage only delays requests.
func shortages() map[string]class {
	return map[string]class{
		SlowLink: {
			line: "the links between some nodes and all other nodes have little bandwidth; clients are not affected",
			tier: Shortage, draw: drawSlowLink,
			inject: func(inj *injection) func() {
				limit := func(c *vnet.Conditions) { c.Bandwidth = inj.fault.Bytes }
				queued := func(l *vnet.Link) int64 { return l.Carried.Queued }
				return inj.degrade(inj.amongNodes(touching(inj)), limit, queued)
			},
		},
		BrokenLink: {
			line: "two nodes cannot reach each other, and all other links work",
			tier: Shortage,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: d.Pair(), For: d.Share(0.5, 1)}
			},
			inject: func(inj *injection) func() {
				pair := hostsOf(inj.nodes)
				return inj.cut(func(a, b *vnet.Host) bool { return pair[a] && pair[b] })
			},
		},
		LargeWrites: {
			line: "a client writes large values, by puts or by transactions",
			tier: Shortage, draw: drawLargeWrites, inject: injectLoad,
		},
		FillUp: {
			line: "a client fills all shards evenly, until the fullest node has a certain share of its quota",
			tier: Shortage, draw: drawFillUp,
			inject: func(inj *injection) func() { return inj.startLoad(bytesPerShard(inj), 0) },
		},
		Greedy: {
			line: "an application takes all that it gets of the memory, the history of watches, the requests " +
				"or the idempotency keys",
			tier: Shortage, draw: drawGreedy, inject: injectLoad,
		},
		StalledClients: {
			line: "many clients of one node never read their replies, or never finish their requests",
			tier: Shortage, draw: drawStalledClients, inject: injectLoad,
		},
		CheckedStop: {
			line: "an administrator stops a node as soon as the cluster allows it, as for a rolling upgrade",
			tier: Shortage,
			draw: func(d *schedule.Drawer) schedule.Fault {
				return schedule.Fault{Nodes: []string{d.NodeName()}, For: d.Share(0.4, 0.6)}
			},
			inject: stopWhenAllowed,
		},
	}
}

// injectLoad is startLoad with the size and the number that the fault names.
func injectLoad(inj *injection) (end func()) {
	return inj.startLoad(inj.fault.Bytes, int(inj.fault.Amount))
}

// startLoad starts the client of package shortage that has the name of the fault. The client
// prefers the fault's nodes.
func (inj *injection) startLoad(bytes int64, count int) (end func()) {
	host := inj.newOperatorHost()
	others := slices.DeleteFunc(inj.Topology.Present(), func(n *cluster.Node) bool {
		return slices.Contains(inj.nodes, n)
	})
	action := fmt.Sprintf("%s %q %d %d", inj.fault.ID, inj.fault.Mode, bytes, count)
	c := inj.Clients.StartShortage(host, slices.Concat(inj.nodes, others), time.Duration(inj.fault.For), action)
	c.OnReply = func(json.RawMessage) { inj.countEffect() }
	return func() {
		c.VM.Kill()
		host.Crash(false) // the client's kernel closes the connections
	}
}

// bytesPerShard returns how many bytes each shard needs so that the fullest node holds the fault's
// Amount times its quota.
func bytesPerShard(inj *injection) int64 {
	least := int64(math.MaxInt64)
	for _, n := range inj.Topology.Present() {
		if replicas := len(inj.Topology.ShardsHeldBy(n)); replicas > 0 {
			least = min(least, inj.Schedule.Quota(n.Name)/int64(replicas))
		}
	}
	return int64(inj.fault.Amount * float64(least))
}

func stopWhenAllowed(inj *injection) (end func()) {
	host, steps := inj.newOperatorHost(), inj.scenario()
	c := inj.Clients.StartShortage(host, inj.Topology.Present(), time.Duration(inj.fault.For),
		"may-stop "+inj.nodes[0].Name)
	c.OnExit = func() {
		if c.Code == 0 {
			steps.after(0, func() { steps.began(inj.stopNodes(inj.nodes[:1])) })
		}
	}
	return func() {
		steps.end()
		c.VM.Kill()
		host.Crash(false)
	}
}

// checkShortage returns an error if a fault of the tier Shortage cannot work in the schedule.
func checkShortage(s *schedule.Schedule, f *schedule.Fault) error {
	modes := map[string][]string{
		LargeWrites:    {shortage.AsPut, shortage.AsTransaction},
		Greedy:         shortage.GreedyModes(),
		StalledClients: shortage.StalledModes(),
	}[f.ID]
	neededNodes := map[string]int{SlowLink: 1, BrokenLink: 2, CheckedStop: 1}[f.ID]
	switch {
	case !s.Shortage:
		return errors.New(`the schedule needs "shortage":true for this fault`)
	case modes != nil && !slices.Contains(modes, f.Mode):
		return fmt.Errorf("mode %q: use one of %q", f.Mode, modes)
	case len(f.Nodes) < neededNodes:
		return fmt.Errorf("nodes: this fault needs %d", neededNodes)
	case (f.ID == FillUp || f.Mode == shortage.Stores) && len(s.Quotas) == 0:
		return errors.New("it would take too long to fill the default quota: give smaller quotas")
	}
	return nil
}
