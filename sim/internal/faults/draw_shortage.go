package faults

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/internal/shortage"
	"github.com/kvorum/kvorum/sim/schedule"
)

// shortageDuration is long enough for a shortage to begin, and then to outlast the 15 s that the
// oracles allow.
const shortageDuration = schedule.Duration(45 * time.Second)

// DrawShortage returns the schedule of a seed in which one resource runs short. The limits of the
// nodes are scaled down, so that kilobytes reach them. Meanwhile an administrator may change the
// cluster, and some seeds also have a few ordinary faults. If wanted is not empty, the schedule has
// a fault of one of these classes, of which at least one must be of the tier Shortage.
func DrawShortage(seed uint64, wanted []string) *schedule.Schedule {
	random := rand.New(rand.NewPCG(seed, 0x5407))
	isWanted := func(f schedule.Fault) bool { return len(wanted) == 0 || slices.Contains(wanted, f.ID) }
	for {
		if s := drawAnyShortage(seed, random); slices.ContainsFunc(s.Faults, isWanted) {
			return s
		}
	}
}

// LinkClasses returns the shortages that default seeds have. The others still show known bugs.
func LinkClasses() []string { return []string{SlowLink, BrokenLink} }

func drawAnyShortage(seed uint64, random *rand.Rand) *schedule.Schedule {
	s := &schedule.Schedule{
		Version:  schedule.Version,
		Seed:     seed,
		Nodes:    schedule.UsualReplicas,
		Duration: shortageDuration,
		Shortage: true,
		// The rate is low, because the run is long and each operation takes much CPU time.
		Workload: schedule.Workload{Clients: 2, Keys: 4, Rate: 3, ValueBytes: 64},
	}
	d := &schedule.Drawer{Rand: random, Schedule: s}
	s.Shards, s.Flags = oneOf(d, 1, 1, 2), drawScaledLimits(d)
	s.Faults = oneOf(d,
		drawLackOfBandwidth, drawLackOfBandwidth, drawLackOfBandwidth,
		drawLackOfMemory, drawLackOfMemory, drawLackOfMemory,
		drawBadNeighbor, drawBadNeighbor, drawBadNeighbor,
		drawLackOfALink,
	)(d)
	for range oneOf(d, 0, 0, 0, 1, 2) {
		f := drawAt(d, d.Of("kill", "power", "isolate", "pause", "reset", "transfer-leader"), 0.2, 0.9)
		f.For = min(f.For, s.Duration/10)
		s.Faults = append(s.Faults, f)
	}
	slices.SortStableFunc(s.Faults, func(a, b schedule.Fault) int { return cmp.Compare(a.At, b.At) })
	return s
}

// drawAt generates a fault of a class that begins between two fractions of the run.
func drawAt(d *schedule.Drawer, id string, earliest, latest float64) schedule.Fault {
	f := classes()[id].draw(d)
	f.ID, f.At = id, d.Share(earliest, latest)
	return f
}

// drawScaledLimits returns flags that lower the limits of a node by a factor of 10 to 1,000.
func drawScaledLimits(d *schedule.Drawer) (flags []string) {
	pick := func(name string, values ...string) { flags = append(flags, "--"+name+"="+d.Of(values...)) }
	pick("commit-timeout", "500ms") // an idle leader sends messages at this interval, which takes CPU time
	// The lowest bandwidth for a snapshot follows from this timeout, so a long one scales it down.
	pick("rpc-timeout", "2s", "5s", "30s", "30s")
	pick("replace-after", "3s")
	pick("snapshot-interval", "1s")
	pick("snapshot-threshold", "8", "16", "8192")
	pick("trailing-logs", "4", "16", "10240")
	pick("log-least-bytes", "16384", "65536", "1048576")
	pick("disk-reserve-bytes", "0")
	pick("journal-bytes", "1048576")
	pick("max-value-bytes", "256KiB")
	pick("watch-history-bytes", "8192", "65536")
	pick("idempotency-bytes", "16KiB", "64KiB")
	pick("max-request-bytes", "2MiB", "4MiB")
	pick("max-requests", "24", "8192", "8192")
	pick("queue-operations", "64", "16384", "16384")
	return flags
}

// drawLackOfBandwidth makes links slow, and gives them something large to carry: writes while the
// links are slow, or a copy of the data that was written before.
func drawLackOfBandwidth(d *schedule.Drawer) []schedule.Fault {
	slow, writes := drawAt(d, SlowLink, 0.15, 0.16), drawAt(d, LargeWrites, 0.2, 0.25)
	switch d.IntN(3) {
	case 0: // all links are slow, and must carry one write
		slow.Nodes = []string{"all"}
		writes.Bytes = d.Count(slow.Bytes, 7*slow.Bytes) // the links need up to 7 s
	case 1: // one voter falls behind
		writes.Amount = float64(d.Count(8*slow.Bytes, 30*slow.Bytes) / writes.Bytes)
		if d.IntN(3) > 0 {
			return []schedule.Fault{slow, writes, drawAt(d, CheckedStop, 0.4, 0.45)}
		}
	default: // a new node gets a copy
		joins := drawNewNodes(d, 1, 0.1)[0]
		joins.At, slow.Nodes = d.Share(0.17, 0.2), joins.Nodes
		writes.At, writes.Amount = d.Share(0.07, 0.08), float64(1+d.Count(3*slow.Bytes, 9*slow.Bytes)/writes.Bytes)
		if d.Schedule.Shards == 1 || d.IntN(2) == 0 {
			d.Schedule.NonVoting = joins.Nodes
		}
		return []schedule.Fault{slow, writes, joins}
	}
	return []schedule.Fault{slow, writes}
}

func drawSlowLink(d *schedule.Drawer) schedule.Fault {
	return schedule.Fault{
		Nodes: []string{d.Of("follower:0", "follower:0", d.NodeName())},
		Bytes: d.Count(20<<10, 36<<10),
		For:   d.Schedule.Duration,
	}
}

func drawLargeWrites(d *schedule.Drawer) schedule.Fault {
	return schedule.Fault{
		Mode:   d.Of(shortage.AsPut, shortage.AsTransaction),
		Bytes:  d.Count(8<<10, 32<<10),
		Amount: 1,
		For:    d.Share(0.08, 0.1),
	}
}

func drawLackOfALink(d *schedule.Drawer) []schedule.Fault {
	d.Schedule.Nodes, d.Schedule.Shards = oneOf(d, 3, 3, 4), oneOf(d, 1, 2, 3)
	return []schedule.Fault{drawAt(d, BrokenLink, 0.15, 0.3)}
}

// smallQuota is the usual memory quota in runs that fill the memory.
const smallQuota = 256 << 10

// drawLackOfMemory fills a cluster, and then usually adds or takes away nodes.
func drawLackOfMemory(d *schedule.Drawer) []schedule.Fault {
	s := d.Schedule
	var changes []schedule.Fault
	fill := drawAt(d, FillUp, 0.1, 0.12)
	switch d.IntN(4) {
	case 0: // the nodes have different sizes, and the data is too much for the smallest
		if d.IntN(2) == 0 {
			s.Nodes, s.NonVoting = 4, []string{"n4"}
		}
		s.Quotas = slices.Repeat([]int64{4 * smallQuota}, s.Nodes)
		s.Quotas[d.IntN(s.Nodes)], fill.Amount = smallQuota, 1+2*d.Float64()
		return []schedule.Fault{fill}
	case 1: // a full cluster gets a further node
		s.Shards, fill.Amount = oneOf(d, 1, 2, 3, 3, 4), 1.1
		changes = drawNewNodes(d, 1, 0.1)
		changes[0].At = d.Share(0.3, 0.35)
	default: // a node leaves or is lost
		s.Nodes, s.Shards = 4, oneOf(d, 2, 4, 4, 4)
		changes = []schedule.Fault{drawAt(d, d.Of("lost-node", "remove-node", "drain"), 0.35, 0.4)}
		changes[0].For = s.Duration
	}
	s.Quotas = slices.Repeat([]int64{smallQuota}, s.Nodes+s.Spares)
	return append(changes, fill)
}

func drawFillUp(d *schedule.Drawer) schedule.Fault {
	return schedule.Fault{Amount: 0.6 + 0.2*d.Float64(), For: d.Share(0.1, 0.11)}
}

// drawBadNeighbor runs a greedy application or stalled clients beside the modest application. In
// some seeds each application has a token of its own.
func drawBadNeighbor(d *schedule.Drawer) []schedule.Fault {
	s := d.Schedule
	f, quota := drawAt(d, d.Of(Greedy, StalledClients), 0.12, 0.15), int64(8*smallQuota)
	if f.Mode == shortage.Stores {
		quota = smallQuota
	}
	s.Quotas = slices.Repeat([]int64{quota}, s.Nodes)
	if d.IntN(3) == 0 {
		s.Flags = append(s.Flags, fmt.Sprint("--secret-file=", schedule.SecretFile))
	}
	return []schedule.Fault{f}
}

func drawGreedy(d *schedule.Drawer) schedule.Fault {
	f := schedule.Fault{
		Nodes:  []string{d.NodeName()},
		Mode:   d.Of(shortage.GreedyModes()...),
		Bytes:  d.Count(4<<10, 32<<10),
		Amount: float64(d.Count(30, 200)),
		For:    d.Share(0.5, 0.6),
	}
	if f.Mode == shortage.Floods { // each put is a request of its own, which takes much more CPU time
		f.Bytes, f.Amount = f.Bytes/16, float64(d.Count(25, 40))
	}
	return f
}

func drawStalledClients(d *schedule.Drawer) schedule.Fault {
	return schedule.Fault{
		Nodes:  []string{d.NodeName()},
		Mode:   d.Of(shortage.StalledModes()...),
		Bytes:  d.Count(32<<10, 128<<10),
		Amount: float64(d.Count(20, 120)),
		For:    d.Share(0.75, 0.8), // longer than the 30 s in which a client must send its request
	}
}
