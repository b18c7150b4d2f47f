package schedule

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
)

// Defaults constrains the schedules that Draw generates. For a field that is zero, Draw uses a
// random or a default value.
type Defaults struct {
	Shards, Nodes int           // by default usually 2 and 3
	Duration      time.Duration // by default usually 8 to 15 s
	Clients       int           // by default 4 or 8
	Classes       []string      // faults to select from
	// Common lists important fault classes. Most seeds get some of them in addition to those from
	// Classes.
	Common []string
	// faults that only few seeds have, and only once
	Rare []string
	// faults that can happen while the nodes create their cluster, in few seeds
	Creation []string
	// Lasting lists the fault classes that can outlast the other faults in a schedule with Core
	// set.
	Lasting []string
	// Brief lists the fault classes that sometimes last only for milliseconds.
	Brief []string
	// Topology, if not nil, generates the actions of administrators for a seed. Its argument grow
	// is AlwaysGrow.
	Topology func(d *Drawer, grow bool) []Fault
	// Aimed, if not nil, generates faults that are aimed at one step of a protocol. It chooses
	// among the protocols that the schedule generated so far uses.
	Aimed func(d *Drawer) []Fault
	// Shortage makes every seed a run in which something runs short. Draw leaves such seeds to
	// package faults.
	Shortage bool
	// AlwaysGrow makes shards split and replicas move in every seed.
	AlwaysGrow bool
	// Workload.Features of every seed; nil: each seed selects a few
	Features []string
	// use all Classes in every seed; otherwise each seed has some of them
	All bool
}

// DrawFault selects random parameters for a fault. ok is false if the name is unknown.
type DrawFault func(id string, d *Drawer) (f Fault, ok bool)

// Draw returns the schedule of a seed: faults with their parameters, the size of the cluster, and
// its flags. Each seed has only some of the faults, because faults can hide each other. For
// example, some effects of a partition only show if no node crashes.
func Draw(seed uint64, d Defaults, fault DrawFault) *Schedule {
	draw := rand.New(rand.NewPCG(seed, 0x5c4ed01e))
	s := &Schedule{Version: Version, Seed: seed, Shards: d.Shards, Nodes: d.Nodes, Duration: Duration(d.Duration)}
	shape := drawClusterSize(draw)
	s.Shards, s.Nodes = cmp.Or(s.Shards, shape.shards), cmp.Or(s.Nodes, shape.nodes)
	s.Duration = cmp.Or(s.Duration, drawDuration(draw))
	s.Workload = drawWorkload(draw, s, d)
	if d.Shards == 0 && s.Shards == 2 && slices.ContainsFunc(s.Workload.ApplicationFeatures(), spansShards) {
		s.Shards, s.Workload.Keys = manyShards, max(manyShards, s.Workload.Keys)
		// a shorter run offsets the CPU cost of the extra shard
		s.Duration = cmp.Or(Duration(d.Duration), max(s.Duration*2/3, Duration(8*time.Second)))
	}
	if draw.IntN(3) == 0 {
		s.Skew = (&Drawer{draw, s}).Between(100*time.Millisecond, time.Hour)
	} else if wall := rand.New(rand.NewPCG(seed, 0x3a11)); wall.IntN(2) == 0 {
		// correct clocks would hide bugs in code that relies on them
		s.Skew = (&Drawer{wall, s}).Between(time.Second, time.Hour)
	}
	if draw.IntN(3) == 0 {
		// a leader with a slow clock may believe that it still leads after another one was elected
		s.Drift = []float64{0.02, 0.1, 0.1}[draw.IntN(3)]
	}
	s.Stock, s.Core = draw.IntN(10) == 0, draw.IntN(3) == 0 && s.Nodes > 1
	s.Flags = drawFlags(draw)
	if secured := rand.New(rand.NewPCG(seed, 0x715)); secured.IntN(securedIn) == 0 {
		s.Flags = append(s.Flags, "--secret-file="+SecretFile)
	}
	s.suitFeatures(draw)
	if slices.Contains(d.Classes, newNode) {
		s.Spares = 2
	}
	faultDrawer{&Drawer{rand.New(rand.NewPCG(seed, 0x96073)), s}, d, fault}.drawAll()
	s.Flags = append(s.Flags, drawJournalSize(rand.New(rand.NewPCG(seed, 0x3a1))))
	s.Flags = append(s.Flags, drawShutdownGrace(rand.New(rand.NewPCG(seed, 0x96ace)))...)
	return s
}

// manyShards is the number of shards in seeds whose features span shards. With three, a transaction
// can have a primary shard and two others, which can disagree with each other.
const manyShards = 3

func spansShards(f workload.Feature) bool { return f.SpansShards }

// In one seed out of securedIn, all connections use TLS and clients need a token. Seeds with
// workload.FeatureTokens are always secured.
const securedIn = 16

// SecretFile is the path of the cluster's secret on the disk of each node.
const SecretFile = "/secret"

// newNode is the fault that switches on a spare node.
const newNode = "new-node"

// clusterSize is the number of shards and of nodes.
type clusterSize struct{ shards, nodes int }

// drawClusterSize returns a cluster of three nodes, the fewest that tolerate a failure, with one to
// three shards.
func drawClusterSize(draw *rand.Rand) clusterSize {
	return clusterSize{oneOf(draw, 1, 2, 2, 2, 3), 3}
}
