package schedule

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
)

// Defaults limit what Draw selects. For a field with the value 0, Draw selects a random or the
// default value.
type Defaults struct {
	Shards, Nodes int           // by default usually 2 and 3
	Duration      time.Duration // by default usually 8 to 15 s
	Clients       int           // by default 4 or 8
	Classes       []string      // faults to select from
	// important faults: most seeds have one or two of them in addition
	Common []string
	// faults that only few seeds have, and only once
	Rare []string
	// faults that can happen while the nodes create their cluster, in few seeds
	Creation []string
	// faults that can last until the end in seeds with Core
	Lasting []string
	// Topology, if not nil, returns what administrators do in a seed. It gets AlwaysGrow.
	Topology func(d *Drawer, grow bool) []Fault
	// Aimed, if not nil, returns faults at one step of a protocol that the schedule uses so far.
	Aimed func(d *Drawer) []Fault
	// in every seed shards split and replicas move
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
		s.Duration = cmp.Or(Duration(d.Duration), max(s.Duration*2/3, Duration(8*time.Second))) // for the same CPU time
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
	return s
}

// manyShards gives a transaction a primary shard and two others, which can disagree.
const manyShards = 3

func spansShards(f workload.Feature) bool { return f.SpansShards }

// securedIn: in one seed in this many, all connections use TLS, and clients need a token.
// Seeds with workload.FeatureTokens come in addition.
const securedIn = 16

// SecretFile is on the disk of each node.
const SecretFile = "/secret"

// newNode is the fault that switches on a spare node.
const newNode = "new-node"

// clusterSize is the number of shards and of nodes.
type clusterSize struct{ shards, nodes int }

// drawClusterSize returns the fewest nodes that tolerate a failure, mostly with several shards.
func drawClusterSize(draw *rand.Rand) clusterSize {
	return clusterSize{oneOf(draw, 1, 2, 2, 2, 3), 3}
}
