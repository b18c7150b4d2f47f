package sim

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/oracles"
	"github.com/kvorum/kvorum/sim/internal/overlap"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/schedule"
)

// simulation is one run.
type simulation struct {
	*cluster.Cluster
	nemesis          *faults.Nemesis
	checker          *oracles.Checker
	writesWithFaults int // acknowledged before the faults ended
}

func newSimulation(s *schedule.Schedule, o cluster.Options) *simulation {
	x := faults.NewNemesis(cluster.New(s, o))
	return &simulation{Cluster: x.Cluster, nemesis: x, checker: oracles.NewChecker(x)}
}

// startHistoryClients starts the clients whose operations are checked for linearizability.
func (w *simulation) startHistoryClients(end timeline.Time) *cluster.Client {
	c := w.Schedule.Workload
	clients := w.Clients.Start(w.Clients.Host, cluster.Endpoints(w.Topology.EntryPoints()), "-clients",
		fmt.Sprint(c.Clients), "-bound", fmt.Sprint(c.Bound), "-zone", w.Schedule.ClientZone(), "-seed",
		fmt.Sprint(w.Schedule.Seed),
		"-pause", time.Duration(c.Pause).String(), "-keys", fmt.Sprint(c.Keys), "-value-bytes",
		fmt.Sprint(c.ValueBytes),
		"-operations", fmt.Sprint(c.Operations), "-rate", fmt.Sprint(c.Rate), "-tick", time.Duration(c.Tick).String(),
		"-for", end.Sub(w.Timeline.Now()).String(),
		fmt.Sprintf("-shared=%v", c.Shared), fmt.Sprintf("-backups=%v", c.Has(workload.FeatureBackups)),
		fmt.Sprintf("-restore=%v", c.Has(workload.FeatureRestore)))
	clients.VM.MemoryHash = w.Journal.MemoryHash
	return clients
}

// startApplications starts the clients of the features, which are called applications. It returns
// nil if there are none. A restore needs an empty cluster, so with the feature restore the
// simulation first runs until the restore has ended.
func (w *simulation) startApplications(end timeline.Time) *cluster.Client {
	c := w.Schedule.Workload
	if len(c.ApplicationFeatures()) == 0 {
		return nil
	}
	if c.Has(workload.FeatureRestore) {
		w.Advance(end, func() bool { return len(w.History.Ops) > 0 && w.History.Ops[0].Return != lin.NoReturn })
	}
	return w.Clients.Start(w.Clients.Host, cluster.Endpoints(w.Topology.EntryPoints()), "-action",
		"applications "+strings.Join(c.Features, ","), "-seed", fmt.Sprint(w.Schedule.Seed),
		"-pause", time.Duration(c.FeaturePause).String(), "-tick", time.Duration(c.Tick).String(), "-for",
		end.Sub(w.Timeline.Now()).String(), "-catch-up", oracles.CatchUpTime.String())
}

// whyVacuous says why the run proves too little, or returns "". It does not consider the features:
// a feature that achieves too little makes the run fail instead (see workload.FeatureProgress).
func (w *simulation) whyVacuous() string {
	if n := w.History.Writes(); n < oracles.MinWrites {
		return fmt.Sprintf("%d writes were acknowledged, fewer than %d", n, oracles.MinWrites)
	}
	if n := w.writesWithFaults; n < oracles.MinWritesWithFaults {
		return fmt.Sprintf("%d writes were acknowledged before the faults ended, fewer than %d",
			n, oracles.MinWritesWithFaults)
	}
	if w.Schedule.Shortage && w.Journal.Reached[oracles.ProbeModestWrite] == 0 {
		return "no write of the modest application has succeeded"
	}
	return ""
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
	// Memory is a hash of all memories and disks at the end of the run. A VM that ended earlier
	// contributes its memory as it was when the VM ended.
	Memory   string              `json:"memory"`
	Outcomes map[lin.Outcome]int `json:"operations"`
	Writes   int                 `json:"writes_acknowledged"`
	Fired    map[string]int      `json:"faults"`
	// Beyond lists the faults that occurred and that Raft does not tolerate. If there are any,
	// failures are expected.
	Beyond   []string          `json:"beyond_raft,omitempty"`
	Reached  map[string]int    `json:"reached"`
	Met      overlap.Table     `json:"features_met"`
	Failures []cluster.Failure `json:"failures"`
	Verdict  Verdict           `json:"verdict"`
	Virtual  float64           `json:"virtual_seconds"`
	Wall     float64           `json:"wall_seconds"`
	Records  uint64            `json:"records"`
	Found    []string          `json:"found,omitempty"` // texts of Options.Find that were found
	// Undecided says why a check by the features' clients reached no verdict.
	Undecided string `json:"undecided,omitempty"`
	Vacuous   string `json:"vacuous,omitempty"` // why the run proves too little

	History     []lin.Operation  `json:"-"`
	Annotations []lin.Annotation `json:"-"`
	Commits     []lin.Commit     `json:"-"`
	Report      *lin.Report      `json:"-"`
	Viewer      *traceviewer.Run `json:"-"`
}

// Oracles lists the oracles that failed, without duplicates, in the order of their first failure.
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
func Run(ctx context.Context, s *schedule.Schedule, o cluster.Options) *Result {
	began := time.Now() // only for Result.Wall; the simulation does not use real time
	o.Until = cmp.Or(o.Until, cluster.AnyOracle)
	w := newSimulation(s, o)
	defer w.Close()
	w.runFaults()
	w.checker.CheckAfterFaults()
	r := w.checkAll(ctx)
	r.Wall = time.Since(began).Seconds()
	return r
}

// runFaults is the part of the run with clients and faults.
func (w *simulation) runFaults() {
	draw := w.Schedule.Random("start", 0)
	for _, n := range w.Topology.EntryPoints() {
		w.Timeline.After(time.Duration(1+draw.IntN(100))*time.Millisecond, func() { w.Supervisor.SwitchOn(n) })
	}
	w.Timeline.After(100*time.Millisecond, w.Clients.InitCluster)
	w.nemesis.Arm()
	w.checker.Watch()
	c, end := w.Schedule.Workload, w.Timeline.Now().Add(time.Duration(w.Schedule.Duration))
	if c.Begin > 0 {
		w.Advance(w.Timeline.Now().Add(time.Duration(c.Begin)), nil)
	}
	clients := w.startHistoryClients(end)
	applications := w.startApplications(end)
	w.Advance(end, nil)
	w.writesWithFaults = w.History.Writes()
	w.nemesis.Heal(w.nemesis.CoreOf())
	w.checker.EndHistoryClients(clients)
	w.checker.EndApplications(applications)
}

// checkAll runs the final checks and fills in the result.
func (w *simulation) checkAll(ctx context.Context) *Result {
	w.nemesis.EndAnnotations()
	r := &Result{
		Seed:        w.Schedule.Seed,
		Programs:    w.Launcher.Programs.Hash,
		Outcomes:    w.History.Outcomes(),
		Writes:      w.History.Writes(),
		History:     w.History.Ops,
		Virtual:     w.Timeline.Elapsed().Seconds(),
		Fired:       w.nemesis.Fired,
		Annotations: w.Journal.Annotations,
	}
	r.Beyond = w.nemesis.FiredBeyondRaft()
	logs := w.checker.Logs.Replay()
	r.Commits = w.checker.Logs.Check(logs)
	report, undecided := w.checker.CheckHistory(ctx, r.Commits)
	r.Report = &report
	r.Met = w.countOverlaps(logs)
	r.Reached = maps.Clone(w.Journal.Reached)
	for id, n := range w.Tap.Reach() {
		r.Reached[id] += n
	}
	for _, n := range w.Topology.Nodes {
		if n.VM != nil {
			n.VM.HashMemory(w.Journal.MemoryHash)
		}
		n.Disk.Hash(w.Journal.MemoryHash)
	}
	sum := w.Journal.Trace.Sum()
	r.Trace, r.Memory, r.Records = hex.EncodeToString(sum[:]), hex.EncodeToString(w.Journal.MemoryHash.Sum(nil)),
		w.Journal.Trace.Count()
	r.Failures, r.Found = w.Journal.Failures, slices.Sorted(maps.Keys(w.Journal.Found))
	switch {
	case len(r.Failures) > 0:
		r.Verdict = Failed
	case undecided:
		r.Verdict = Undecided
	case w.checker.Undecided != "":
		r.Verdict, r.Undecided = Undecided, w.checker.Undecided
	case w.whyVacuous() != "":
		r.Verdict, r.Vacuous = Vacuous, w.whyVacuous()
	default:
		r.Verdict = Good
	}
	r.Viewer = w.viewer(r)
	return r
}
