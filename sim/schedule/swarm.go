package schedule

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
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
	// Grow, if not nil, returns the faults of a seed in which shards split, or nodes come and go.
	// It also sets Schedule.Spares. One seed in growsIn has them.
	Grow func(d *Drawer) []Fault
	// every seed has the faults of Grow, and a spare node, so that replicas move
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
	s.Stock, s.Core = draw.IntN(10) == 0, draw.IntN(2) == 0 && s.Nodes > 1
	s.Flags = drawFlags(draw)
	if log := rand.New(rand.NewPCG(seed, 0x106)); log.IntN(2) == 0 {
		// with the default, the log file is never copied within a minute
		s.Flags = append(s.Flags, fmt.Sprintf("--log-least-bytes=%d", []int{4 << 10, 16 << 10}[log.IntN(2)]))
	}
	if secured := rand.New(rand.NewPCG(seed, 0x715)); secured.IntN(securedIn) == 0 {
		s.Flags = append(s.Flags, "--secret-file="+SecretFile)
	}
	if slices.Contains(d.Classes, newNode) {
		s.Spares = 2
	}
	if d.AlwaysGrow {
		s.Spares = max(s.Spares, 1)
	}
	s.Faults = faults(draw, s, d, fault)
	if grows := rand.New(rand.NewPCG(seed, 0x96073)); d.Grow != nil && s.Nodes > 1 && (grows.IntN(growsIn) == 0 || d.AlwaysGrow) {
		s.Faults = append(s.Faults, d.Grow(&Drawer{grows, s})...)
		sortFaults(s.Faults)
	}
	if store := rand.New(rand.NewPCG(seed, 0x3a1)); store.IntN(walIn) == 0 {
		useWAL(s)
	}
	return s
}

// useWAL selects the second log store. Faults that wait for the log now wait for its files.
func useWAL(s *Schedule) {
	s.Flags = append(s.Flags, "--log-store=wal")
	for i := range s.Faults {
		// Not Then: after a vote it waits for term and vote, which stay in raft.db.
		if e := s.Faults[i].On; e != nil && e.Match == "raft.db" {
			e.Match = ".wal"
		}
	}
}

// securedIn: in one seed in this many, all connections use TLS, and clients need a token.
const securedIn = 4

// walIn: in one seed in this many, the nodes use the second log store.
const walIn = 8

// SecretFile is on the disk of each node.
const SecretFile = "/secret"

// growsIn: see Defaults.Grow.
const growsIn = 4

// newNode is the fault that switches on a spare node.
const newNode = "new-node"

func sortFaults(list []Fault) {
	slices.SortStableFunc(list, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
}

// clusterSize is the number of shards and of nodes.
type clusterSize struct{ shards, nodes int }

// drawClusterSize returns the fewest nodes that tolerate a failure, mostly with several shards.
func drawClusterSize(draw *rand.Rand) clusterSize {
	return clusterSize{oneOf(draw, 1, 2, 2, 2, 3), 3}
}

func faults(draw *rand.Rand, s *Schedule, d Defaults, fault DrawFault) (list []Fault) {
	creation := draw.IntN(creationIn) == 0
	add := func(id string) *Fault {
		// most faults begin after a leader was elected, and end before the run does
		at := 2*time.Second + time.Duration(draw.Int64N(int64(max(time.Second, time.Duration(s.Duration)-4*time.Second))))
		f, ok := fault(id, &Drawer{draw, s})
		if !ok {
			return &f
		}
		f.ID, f.At = id, round(Duration(at))
		if id == lateStart || f.On != nil && (slices.Contains(onlyAtCreation(), f.On.Match) || creation && draw.IntN(2) == 0) {
			f.At = 0 // a cluster is created only once, at the start
		}
		list = append(list, f)
		return &list[len(list)-1]
	}
	classes := slices.Clone(d.Classes)
	if !d.All {
		classes = subset(draw, classes, common(draw, d.Common))
	}
	for _, id := range classes {
		for range times(draw, s, len(classes)) {
			add(id)
		}
	}
	if len(d.Rare) > 0 && !d.All && draw.IntN(rareEvery) == 0 {
		add(d.Rare[draw.IntN(len(d.Rare))])
	}
	if creation && len(d.Creation) > 0 && !d.All {
		if f := add(d.Creation[draw.IntN(len(d.Creation))]); f.At > 0 {
			f.At = round(Duration(draw.Int64N(int64(creationTime))))
		}
	}
	if s.Core {
		last(draw, s, d.Lasting, list)
	}
	sortFaults(list)
	return list
}

// One seed in creationIn has faults while the cluster is created: one fault in the first
// creationTime, and half of the faults that wait for an event. The others have none, because
// nothing else can be tested if the cluster is created late.
const (
	creationIn   = 4
	creationTime = 700 * time.Millisecond
)

// lateStart is the fault of a node that is not there when the others start.
const lateStart = "late-start"

// onlyAtCreation lists files that are hardly written later. Faults that wait for an access to them
// always begin at the start.
func onlyAtCreation() []string { return []string{"identity", "node.json"} }

// last lets one fault, if it can, last until the end of the time with faults. A node outside the
// core then keeps it.
func last(draw *rand.Rand, s *Schedule, lasting []string, list []Fault) {
	var can []*Fault
	for i := range list {
		if slices.Contains(lasting, list[i].ID) {
			can = append(can, &list[i])
		}
	}
	if len(can) == 0 {
		return
	}
	f := can[draw.IntN(len(can))]
	f.At = round(Duration(time.Duration(s.Duration) - 2*time.Second - time.Duration(draw.Int64N(int64(2*time.Second)))))
	f.For = max(f.For, Duration(10*time.Second))
}

// rareEvery: one seed in this many has a rare fault.
const rareEvery = 8

// subset returns some of the classes, usually few, so that each fault also occurs with only a few
// others. It also includes common.
func subset(draw *rand.Rand, classes, common []string) []string {
	n := []int{2, 3, 3, 4, 5, 6, 6, 8, 12}[draw.IntN(9)]
	some := slices.Clone(classes)
	draw.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	some = append(some[:min(n, len(some))], common...)
	slices.Sort(some)
	return slices.Compact(some)
}

// common returns one to four of the most important classes. Otherwise most seeds would have none of
// them.
func common(draw *rand.Rand, classes []string) []string {
	some := slices.Clone(classes)
	draw.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	return some[:min([]int{1, 2, 3, 4}[draw.IntN(4)], len(some))]
}

// times returns how often a fault occurs. With many kinds of faults or in a short run it is less
// often. About thirty faults in a minute leave the cluster enough time to work in between.
func times(draw *rand.Rand, s *Schedule, classes int) int {
	most := 30 * time.Duration(s.Duration).Seconds() / 60 / float64(classes)
	return 1 + draw.IntN(1+int(min(most, 8)))
}

// drawFlags returns flags for the nodes that make rare events frequent, such as snapshots,
// compaction of the log, and sending many entries to a follower.
func drawFlags(draw *rand.Rand) (flags []string) {
	pick := func(name string, values ...string) {
		flags = append(flags, fmt.Sprintf("--%s=%s", name, values[draw.IntN(len(values))]))
	}
	// the election timeout must not be shorter than this, the lease not longer
	heartbeat := []string{"300ms", "500ms", "1s"}[draw.IntN(3)]
	pick("heartbeat-timeout", heartbeat)
	pick("election-timeout", heartbeat, "1s")
	pick("leader-lease-timeout", "200ms", heartbeat)
	// an idle leader sends messages this often, which takes much time in a simulation
	pick("commit-timeout", "20ms", "50ms", "100ms", "200ms")
	pick("rpc-timeout", "500ms", "1s", "5s")
	pick("max-append-entries", "1", "4", "64")
	pick("max-rpcs-in-flight", "1", "2", "8")
	pick("snapshot-interval", "300ms", "1s", "5s")
	pick("snapshot-threshold", "8", "32", "128", "8192")
	pick("trailing-logs", "1", "4", "32", "128", "10240")
	pick("snapshot-retain", "1", "2")
	pick("batch-operations", "1", "2", "16", "512")
	pick("batches-in-flight", "1", "4", "16")
	pick("read-rounds-in-flight", "1", "2")
	pick("confirm-timeout", "300ms", "1s")
	pick("disk-stall-timeout", "1s", "2s")
	pick("proposal-timeout", "1s", "2s", "10s")
	// some are shorter than the timeouts of clients, so that clients get a reply
	pick("request-timeout", "400ms", "1s", "2s", "4s")
	pick("idempotency-bytes", "1MiB", "64MiB")
	return flags
}
