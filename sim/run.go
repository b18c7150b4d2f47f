package sim

import (
	"cmp"
	"context"
	"encoding/hex"
	"hash"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/overlap"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Options do not affect what happens in a run, except that Until ends it earlier.
type Options struct {
	Programs   *Programs
	Trace      io.Writer   // gets every record of the trace; nil: only its hash is kept
	Log        io.Writer   // gets the logs of the nodes and of the simulation
	Goroutines hash.Hash64 // gets every choice of the goroutine scheduler
	// Until names an oracle: the run ends when it fails. Default: AnyOracle.
	Until string
	// Without names oracles that are switched off, to see whether others find the same bug
	Without []string
	Find    []string // texts to look for in the log

	Progress func(time.Duration) // if set, gets the simulated time in each simulated second
	Failed   func(Failure)       // if set, gets each failure at once
}

// AnyOracle as Options.Until ends a run at its first failure.
const AnyOracle = "*"

// Programs are compiled. Any number of simulations can use them at the same time.
type Programs struct {
	Node, Client vm.Program
	Hash         string
}

// Load compiles built programs.
func Load(ctx context.Context, e vm.Engine, b build.Programs) (*Programs, error) {
	node, err := e.Load(ctx, b.Node)
	if err != nil {
		return nil, err
	}
	client, err := e.Load(ctx, b.Client)
	if err != nil {
		return nil, err
	}
	return &Programs{Node: node, Client: client, Hash: b.Hash}, nil
}

// Verdict is the result of a run in one word.
type Verdict string

// The verdicts. Undecided means that a check reached a limit, Vacuous that the clients achieved
// too little.
const (
	Good      Verdict = "good"
	Failed    Verdict = "failed"
	Undecided Verdict = "undecided"
	Vacuous   Verdict = "vacuous"
)

// Result describes a run.
type Result struct {
	Seed uint64 `json:"seed"`
	// SHA-256 of the programs. A schedule gives the same run only with the same programs.
	Programs string `json:"programs"`
	Trace    string `json:"trace"` // SHA-256 of everything that happened
	// SHA-256 of all memories and disks at the end. For a program that ended earlier, its memory at
	// that time counts.
	Memory   string              `json:"memory"`
	Outcomes map[lin.Outcome]int `json:"operations"`
	Writes   int                 `json:"writes_acknowledged"`
	Fired    map[string]int      `json:"faults"`
	// Faults that occurred and that Raft does not tolerate. Failures are then normal.
	Beyond   []string       `json:"beyond_raft,omitempty"`
	Reached  map[string]int `json:"reached"`
	Met      overlap.Table  `json:"features_met"`
	Failures []Failure      `json:"failures"`
	Verdict  Verdict        `json:"verdict"`
	Virtual  float64        `json:"virtual_seconds"`
	Wall     float64        `json:"wall_seconds"`
	Records  uint64         `json:"records"`
	Found    []string       `json:"found,omitempty"` // texts of Options.Find that were found
	// why a check of the applications came to no verdict
	Undecided string `json:"undecided,omitempty"`
	Vacuous   string `json:"vacuous,omitempty"` // why the run proves too little

	History     []lin.Operation  `json:"-"`
	Annotations []lin.Annotation `json:"-"`
	Commits     []lin.Commit     `json:"-"`
	Report      *lin.Report      `json:"-"`
	Viewer      *traceviewer.Run `json:"-"`
}

// Oracles lists the oracles that failed, each once, the first one first.
func (r *Result) Oracles() (list []string) {
	seen := map[string]bool{}
	for _, f := range r.Failures {
		if !seen[f.Oracle] {
			seen[f.Oracle] = true
			list = append(list, f.Oracle)
		}
	}
	return list
}

// Reason is the verdict with an explanation, or "" if it is good.
func (r *Result) Reason() string {
	switch r.Verdict {
	case Good:
		return ""
	case Failed:
		text := "failed: " + strings.Join(r.Oracles(), ", ")
		if len(r.Beyond) > 0 {
			text += " (this is normal, because Raft does not tolerate the faults " + strings.Join(r.Beyond, ", ") + ")"
		}
		return text
	case Vacuous:
		return "vacuous: " + r.Vacuous
	}
	if r.Undecided != "" {
		return "undecided: " + r.Undecided
	}
	return string(r.Verdict)
}

// Run simulates a schedule: first clients and faults, then the recovery, then all checks.
func Run(ctx context.Context, s *schedule.Schedule, o Options) *Result {
	began := time.Now() // only for Result.Wall; the simulation does not use real time
	o.Until = cmp.Or(o.Until, AnyOracle)
	w := newSimulation(s, o)
	defer w.end()
	w.runFaults()
	if !w.stopped {
		w.recover()
		w.recoverFromDisasters()
	}
	r := w.checkAll(ctx)
	r.Wall = time.Since(began).Seconds()
	return r
}

// runFaults is the part of the run with clients and faults.
func (w *Simulation) runFaults() {
	draw := w.stream("start", 0)
	for _, n := range w.entrances() {
		w.timeline.After(time.Duration(1+draw.IntN(100))*time.Millisecond, func() { w.nemesis.switchOn(n) })
	}
	w.timeline.After(100*time.Millisecond, w.initCluster)
	w.nemesis.arm()
	w.watchStepDown()
	w.watchSlowLeaders()
	w.watchDigests()
	w.planDisasters()
	c, end := w.Workload, w.timeline.Now().Add(time.Duration(w.Duration))
	if c.Begin > 0 {
		w.advance(w.timeline.Now().Add(time.Duration(c.Begin)), nil)
	}
	clients := w.startHistoryClients(end)
	applications := w.startApplications(end)
	w.advance(end, nil)
	w.writesWithFaults = w.history.writes()
	w.nemesis.heal(w.coreOf())
	w.endHistoryClients(clients)
	w.endApplications(applications)
}

// coreOf selects the nodes that recover at the end: all nodes, or with Core as few as possible, so
// that each shard has a majority.
func (w *Simulation) coreOf() map[*Node]bool {
	core := map[*Node]bool{}
	for _, n := range w.present() {
		core[n] = true
	}
	if !w.Core || len(w.leaders) < w.Shards { // a new cluster needs all its nodes
		return core
	}
	draw, list := w.stream("core", 0), w.present()
	draw.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	slices.SortStableFunc(list, func(a, b *Node) int { return cmp.Compare(w.nemesis.usefulness(a), w.nemesis.usefulness(b)) })
	for _, n := range list {
		delete(core, n)
		if !w.hasMajority(core) {
			core[n] = true
		}
	}
	return core
}

// checkAll runs the final checks and fills in the result.
func (w *Simulation) checkAll(ctx context.Context) *Result {
	w.nemesis.endAnnotations()
	r := &Result{Seed: w.Seed, Programs: w.options.Programs.Hash, Outcomes: w.history.outcomes(), Writes: w.history.writes(), History: w.history.ops, Virtual: w.now().Seconds(), Fired: w.nemesis.fired, Annotations: w.annotations}
	for _, id := range ClassesOf(Beyond) {
		if r.Fired[id] > 0 {
			r.Beyond = append(r.Beyond, id)
		}
	}
	logs := w.replayLogs()
	w.checkHistory(ctx, w.checkLogs(logs), r)
	r.Met = w.countOverlaps(logs)
	r.Reached = w.monitor.reach()
	for _, n := range w.nodes {
		if n.machine != nil {
			n.machine.HashMemory(w.memoryHash)
		}
		n.disk.Hash(w.memoryHash)
	}
	sum := w.trace.Sum()
	r.Trace, r.Memory, r.Records = hex.EncodeToString(sum[:]), hex.EncodeToString(w.memoryHash.Sum(nil)), w.trace.Count()
	r.Failures, r.Found = w.failures, slices.Sorted(maps.Keys(w.found))
	switch {
	case len(r.Failures) > 0:
		r.Verdict = Failed
	case r.Verdict != "":
	case w.undecided != "":
		r.Verdict, r.Undecided = Undecided, w.undecided
	case w.whyVacuous() != "":
		r.Verdict, r.Vacuous = Vacuous, w.whyVacuous()
	default:
		r.Verdict = Good
	}
	r.Viewer = w.viewer(r)
	return r
}

// end frees all machines.
func (w *Simulation) end() {
	w.ended = true
	for _, c := range w.clients {
		c.machine.Kill()
	}
	for _, n := range append(w.nodes, w.router) {
		if n != nil && n.machine != nil {
			n.machine.Kill()
		}
	}
}
