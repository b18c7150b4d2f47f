package controller

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/randomtest"
	"github.com/kvorum/kvorum/replica/internal/journal"
	"github.com/kvorum/kvorum/store"
)

// shardScenario is everything that is drawn for one run of a shard.
//
// No link has a limited bandwidth, and the memory quota is never reached, because issues 61 and 62
// list known faults under these shortages.
type shardScenario struct {
	Voters        int // at the start; the shard never has fewer
	Nodes         []nodeSpeed
	Tuning        Tuning
	MaxValueBytes int
	Steps         []scenarioStep
}

// nodeSpeed says how slow a node is while it has no fault.
type nodeSpeed struct {
	DiskLatency time.Duration
	LinkDelay   time.Duration // is 0 either for all nodes or for none
}

// scenarioStep is one action, and the calls that begin during the pause after the action.
type scenarioStep struct {
	Action stepAction
	// Nodes are the nodes that the action affects. They are counted from the node that leads when
	// the step begins, so 0 is the leader.
	Nodes []int
	Pause time.Duration
	Calls int
	Seed  uint64 // determines the calls, and the details of the action
}

type stepAction string

const (
	// These faults affect the links between the step's nodes and all other nodes.
	cutLinks     stepAction = "cut links"
	holdRequests stepAction = "hold requests"
	holdReplies  stepAction = "hold replies"
	holdSome     stepAction = "hold some directions"
	holdRaft     stepAction = "hold Raft messages"
	dropSilently stepAction = "drop connections silently"

	hangDisk         stepAction = "hang disk"
	hangThenFailDisk stepAction = "hang disk, then fail"
	failDisk         stepAction = "fail disk"
	fillDisk         stepAction = "fill disk"

	stopNode  stepAction = "stop"
	killNode  stepAction = "kill"
	losePower stepAction = "lose power"

	forceElection stepAction = "force election" // at a voter other than the step's nodes
	transferLead  stepAction = "transfer leadership"
	changeMembers stepAction = "change members"
	takeSnapshot  stepAction = "take snapshot"
	floodLeader   stepAction = "flood"

	repairLinks  stepAction = "repair links"
	repairDisks  stepAction = "repair disks"
	startNodes   stepAction = "start nodes"
	recoverShard stepAction = "recover"
	// expectService repairs everything, gives one node a lasting fault, and requires that the other
	// nodes serve writes and reads.
	expectService stepAction = "expect service"
)

var (
	linkFaults = []stepAction{cutLinks, holdRequests, holdReplies, holdSome, holdRaft, dropSilently}
	diskFaults = []stepAction{hangDisk, hangThenFailDisk, failDisk, fillDisk}
	nodeFaults = []stepAction{stopNode, killNode, losePower, losePower}
)

func drawChance(t *rapid.T, probability float64) bool {
	return randomtest.Fraction().Draw(t, "chance") < probability
}

func drawBelow(t *rapid.T, n int) int {
	return int(randomtest.Fraction().Draw(t, "choice") * float64(n))
}

func drawOneOf[T any](t *rapid.T, choices ...T) T { return choices[drawBelow(t, len(choices))] }

func shardScenarios() *rapid.Generator[shardScenario] {
	return rapid.Custom(func(t *rapid.T) shardScenario {
		s := shardScenario{Voters: drawOneOf(t, 3, 5), Tuning: drawTuning(t)}
		s.MaxValueBytes = drawOneOf(t, 16, 256, 4<<10, 4<<10, 64<<10, 4<<20)
		// A delayed link carries small packets, which would take too much CPU time with large
		// values.
		hasDelays := s.MaxValueBytes < 16<<10 && drawChance(t, 0.4)
		for range s.Voters + drawBelow(t, 3) {
			s.Nodes = append(s.Nodes, drawSpeed(t, s.Tuning.HeartbeatTimeout, hasDelays))
		}
		// Each scenario has its own mix of faults. With one mix for all, the shard would rarely be
		// healthy enough for a series of faults of the same kind.
		mix := faultMix{
			links: drawOneOf(t, 0.2, 0.9, 0.9), disks: drawOneOf(t, 0, 0.2, 0.7),
			nodes: drawOneOf(t, 0, 0.1, 0.6), members: drawOneOf(t, 0, 0.2, 0.8),
		}
		episodes := rapid.Custom(func(t *rapid.T) []scenarioStep { return drawEpisode(t, mix, len(s.Nodes)) })
		for _, episode := range rapid.SliceOfN(episodes, 8, 16).Draw(t, "episodes") {
			s.Steps = append(s.Steps, episode...)
		}
		return s
	})
}

// drawSpeed keeps a node fast enough for the timeouts, so that a shard without faults must work.
func drawSpeed(t *rapid.T, timeout time.Duration, hasDelay bool) nodeSpeed {
	speed := nodeSpeed{DiskLatency: randomtest.Duration(50*time.Microsecond, timeout/50).Draw(t, "disk latency")}
	if hasDelay {
		speed.LinkDelay = randomtest.Duration(200*time.Microsecond, timeout/50).Draw(t, "link delay")
	}
	return speed
}

func drawTuning(t *rapid.T) Tuning {
	tuning := DefaultTuning().WithMemory(1 << 30)
	timeout := randomtest.Duration(300*time.Millisecond, 2*time.Second).Draw(t, "heartbeat timeout")
	tuning.HeartbeatTimeout, tuning.ElectionTimeout, tuning.LeaderLeaseTimeout = timeout, timeout, timeout
	tuning.CommitTimeout = randomtest.Duration(timeout/20, timeout/2).Draw(t, "commit timeout")
	tuning.DiskProbeInterval = 2 * timeout // each probe writes a megabyte
	// The default sizes of these two files would only cost time.
	tuning.JournalBytes = uint64(randomtest.Size(journal.MinBytes, 2<<20).Draw(t, "journal bytes"))
	tuning.DiskReserveBytes = int64(randomtest.Size(1<<10, 64<<10).Draw(t, "reserve bytes"))

	sometimesSet(t, &tuning.RPCTimeout, timeout, 5*time.Second)
	sometimesSet(t, &tuning.ProposalTimeout, timeout/2, 2*timeout)
	sometimesSet(t, &tuning.ConfirmTimeout, timeout/2, 2*timeout)
	sometimesSet(t, &tuning.DiskStallTimeout, timeout/2, 2*timeout)
	sometimesSet(t, &tuning.QueueOperations, 1, 64)
	sometimesSet(t, &tuning.QueueBytes, 100, 64<<10)
	sometimesSet(t, &tuning.BatchOperations, 1, 16)
	sometimesSet(t, &tuning.BatchBytes, 100, 16<<10)
	sometimesSet(t, &tuning.MaxAppendEntries, 1, 16)
	sometimesSet(t, &tuning.LogCacheBytes, 100, 64<<10)
	sometimesSet(t, &tuning.SnapshotThreshold, 4, 200)
	sometimesSet(t, &tuning.SnapshotBytes, 64<<10, 512<<10)
	sometimesSet(t, &tuning.SnapshotRetain, 1, 3)
	sometimesSet(t, &tuning.TrailingLogs, 1, 64)
	sometimesSet(t, &tuning.TrailingBytes, 1<<10, 256<<10)
	sometimesSet(t, &tuning.LogLeastBytes, 16<<10, 1<<20)
	tuning.SnapshotInterval = randomtest.Duration(timeout/4, 4*timeout).Draw(t, "snapshot interval")
	return tuning
}

// sometimesSet replaces the default of a setting in half of the scenarios.
func sometimesSet[N ~int | ~int64 | ~uint64](t *rapid.T, setting *N, least, most N) {
	if drawChance(t, 0.5) {
		*setting = N(logScale(randomtest.Fraction().Draw(t, "setting"), float64(least), float64(most)))
	}
}

// logScale maps a fraction to a number, so that each order of magnitude is equally likely.
func logScale(fraction, least, most float64) float64 {
	return math.Round(least * math.Pow(most/least, fraction))
}

// faultMix has the probabilities that an episode has an action of each kind.
type faultMix struct{ links, disks, nodes, members float64 }

// drawEpisode draws some faults and other actions that overlap, and usually their repair.
func drawEpisode(t *rapid.T, mix faultMix, nodes int) (steps []scenarioStep) {
	if drawChance(t, mix.links/3) {
		return drawDeposition(t, nodes)
	}
	longest := drawOneOf[time.Duration](t, 10, 100, 300, 1000, 15000) * time.Millisecond
	add := func(probability float64, actions ...stepAction) {
		if drawChance(t, probability) {
			steps = append(steps, drawStep(t, drawOneOf(t, actions...), nodes, longest))
		}
	}
	add(0.1, floodLeader)
	add(mix.links, linkFaults...)
	add(mix.disks, diskFaults...)
	add(mix.members, changeMembers)
	add(mix.members/2, changeMembers)
	add(0.7, forceElection)
	add(0.2, transferLead, forceElection)
	add(0.2, floodLeader)
	add(0.2, takeSnapshot)
	add(mix.nodes, nodeFaults...)
	add(mix.links/4, linkFaults...)
	if drawChance(t, 0.3) {
		steps = rapid.Permutation(steps).Draw(t, "order")
	}
	if mix.nodes > 0 {
		add(0.9, startNodes)
	}
	add(0.9, repairLinks)
	if mix.disks > 0 {
		add(0.9, repairDisks)
	}
	add(0.08, expectService)
	return steps
}

// drawDeposition draws an episode in which the leader and some other nodes do not hear that the
// rest has elected a new leader. Most stale reads need this situation, which independent draws
// rarely produce.
func drawDeposition(t *rapid.T, nodes int) []scenarioStep {
	steps := []scenarioStep{
		drawStep(t, drawOneOf(t, linkFaults...), nodes, 20*time.Millisecond),
		drawStep(t, forceElection, nodes, time.Second),
		drawStep(t, repairLinks, nodes, time.Second),
	}
	minority := []int{0}
	for range drawOneOf(t, 0, 1, 1, 2) {
		if other := drawBelow(t, nodes); !slices.Contains(minority, other) {
			minority = append(minority, other)
		}
	}
	steps[0].Nodes, steps[1].Nodes, steps[1].Calls = minority, minority, 30
	if drawChance(t, 0.7) {
		steps = slices.Insert(steps, 0, scenarioStep{Action: recoverShard})
	}
	return steps
}

func drawStep(t *rapid.T, action stepAction, nodes int, longest time.Duration) scenarioStep {
	step := scenarioStep{
		Action: action,
		Pause:  randomtest.Duration(min(longest/20, 100*time.Millisecond), longest).Draw(t, "pause"),
		Calls:  randomtest.Size(2, 30).Draw(t, "calls"),
		Seed:   rapid.Uint64().Draw(t, "seed"),
	}
	share := drawOneOf(t, 0, 0.3, 0.5)
	if action == losePower && drawChance(t, 0.3) {
		share = 1
	}
	for i := range nodes {
		if drawChance(t, share) || (i == 0 && drawChance(t, 0.6)) {
			step.Nodes = append(step.Nodes, i)
		}
	}
	if len(step.Nodes) == 0 {
		step.Nodes = []int{drawBelow(t, nodes)}
	}
	return step
}

// Most calls compete for contendedKeys. A flood has so many concurrent writes that porcupine could
// not order them, so floods have their own keys.
var (
	contendedKeys = []string{"a", "b", "counter"}
	floodKeys     = []string{"flood-1", "flood-2", "flood-3"}
)

// plannedCall is a call as far as it is known before the scenario runs.
type plannedCall struct {
	delay   time.Duration // from the start of the step
	timeout time.Duration
	key     string
	choice  int // selects the replica among those that qualify

	read ReadOptions // is used if kind is CommandGet

	kind       store.CommandKind
	condition  store.Condition
	valueBytes int
	atAnyNode  bool // the write is not sent to a replica that believes that it leads
	thenRead   bool // as soon as the write is acknowledged, all replicas are read
}

func planCall(r *rand.Rand, pause time.Duration, maxValueBytes int) plannedCall {
	call := plannedCall{
		delay:   time.Duration(r.Int64N(int64(pause))),
		timeout: time.Duration(logScale(math.Sqrt(r.Float64()), float64(time.Millisecond), float64(20*time.Second))),
		key:     pickOne(r, contendedKeys...),
		choice:  r.IntN(1 << 20),
		kind: pickOne(r, store.CommandGet, store.CommandGet, store.CommandGet,
			store.CommandPut, store.CommandPut, store.CommandPut, store.CommandDelete, store.CommandIncrement),
		valueBytes: planValueBytes(r, maxValueBytes),
		atAnyNode:  r.IntN(10) == 0,
		thenRead:   r.IntN(2) == 0,
	}
	call.read.Consistency = pickOne(r, wire.Linearizable, wire.Linearizable, wire.Bounded, wire.Stale)
	call.read.MaxStale = time.Duration(logScale(r.Float64(), float64(time.Millisecond), float64(time.Second)))
	if call.key == "counter" && call.kind == store.CommandPut {
		call.kind = store.CommandIncrement
	}
	if call.kind != store.CommandIncrement && r.IntN(2) == 0 {
		call.condition = pickOne(r, store.IfAbsent, store.IfPresent, store.IfRevision, store.IfRevision)
	}
	if call.kind == store.CommandDelete && call.condition == store.IfAbsent {
		call.condition = store.Always
	}
	return call
}

// planValueBytes makes large values rare enough that they do not take most of the CPU time.
func planValueBytes(r *rand.Rand, most int) int {
	size := int(logScale(r.Float64(), 1, float64(most)))
	if r.IntN(size) > 128<<10 {
		return 1
	}
	return size
}

func pickOne[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }
