package trial

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
	lin "github.com/kvorum/kvorum/linearizability"
)

// Verdict is the overall result of a trial.
type Verdict string

// Verdicts of a trial. The first three are also verdicts of the linearizability checker.
const (
	Linearizable = Verdict(lin.Linearizable)
	// Violation is also used if a guarantee other than linearizability was broken. See
	// Result.Findings.
	Violation = Verdict(lin.Violation)
	Undecided = Verdict(lin.Undecided)
	Vacuous   = Verdict("vacuous")  // too few writes were acknowledged to prove anything
	Unproved  = Verdict("unproved") // a nemesis is not known to have taken effect
)

// Fired counts the faults of one nemesis in a trial.
type Fired struct {
	Fired  int `json:"fired"`
	Proved int `json:"proved"` // how many of them are proved to have taken effect
}

// Result is the result of a trial. It is written to result.json and to the last line of output.
type Result struct {
	Seed      uint64   `json:"seed"`
	Target    string   `json:"target"`
	Through   string   `json:"through"`
	TLS       bool     `json:"tls,omitempty"` // of the clients
	Verdict   Verdict  `json:"verdict"`
	Caught    *Caught  `json:"caught,omitempty"` // for a violation, when it first became visible
	DecidedBy []string `json:"decided_by"`       // methods that judged the history
	// NoReplay says why the commit order is not known. Then only the search checked the history.
	NoReplay   string              `json:"no_replay,omitempty"`
	Operations map[lin.Outcome]int `json:"operations"`
	Writes     int                 `json:"writes_acknowledged"` // not counting those of the probes
	Appends    int                 `json:"list_appends_acknowledged"`
	Set        workload.SetCounts  `json:"set"`
	// Applications counts the successes of each test application, such as transfers, locks and
	// watches.
	Applications workload.ApplicationsReport `json:"applications"`
	// bounded and stale reads; they are checked against the commit order, so 0 without it
	WeakReads int              `json:"weak_reads_judged"`
	Nemeses   map[string]Fired `json:"nemeses"`
	Longest   Gap              `json:"longest_without_service"` // on the route that the clients used
	Outages   []Outages        `json:"time_without_service"`
	Seconds   float64          `json:"seconds"` // how long the clients worked
	Leaders   int              `json:"leader_terms"`
	// Findings are violations of guarantees other than linearizability. Doubts are reasons why the
	// trial proves less than it should.
	Findings []string `json:"findings,omitempty"`
	Doubts   []string `json:"doubts,omitempty"`
	// BeyondRaft is set if the trial had faults that Raft does not promise to survive, with the
	// reasons. A violation is then expected and not a bug of the program.
	BeyondRaft map[string]string `json:"beyond_raft,omitempty"`
	// nemeses that are not possible here, and why
	LeftOut map[string]string `json:"left_out,omitempty"`
	// nemeses for which the time was too short
	NoTime      []string `json:"no_time,omitempty"`
	Interrupted bool     `json:"interrupted,omitempty"`
	Directory   string   `json:"directory"`

	Report lin.Report `json:"-"`

	unfinished []string // steps that a deadline or an interrupt has ended

	reads   int                // linearizable ones that were answered
	written map[wire.Shard]int // writes acknowledged, by shard

	clock  func() int64 // the history's
	faults []InjectedFault
	to     int64 // when the clients were told to stop; they began at 0

	periods   []traceviewer.Period
	explained map[string]traceviewer.Failure // time and summary for the trace viewer, by finding; see addFindingAt
}

func newResult(c Config) *Result {
	return &Result{
		Seed:       c.Seed,
		Target:     c.Target,
		Through:    c.Through,
		TLS:        c.TLS,
		DecidedBy:  []string{"search"},
		Nemeses:    map[string]Fired{},
		BeyondRaft: map[string]string{},
		LeftOut:    c.LeftOut,
		NoTime:     c.NoTime,
		Directory:  c.Out,
	}
}

// leastWrites is the minimum average number of acknowledged writes per second in a trial. Each
// shard must reach an equal fraction of this number. The same minimum applies to linearizable
// reads, and to the changes that the watchers of the set saw. A trial below any of these minimums
// is Vacuous.
const leastWrites = 5

// check measures and checks the history. Keys without a verdict at the end of ctx are undecided.
func (r *Result) check(ctx context.Context, c Config, h lin.History, clients *clients, known order) {
	r.measure(c, h, clients)
	if known.commits != nil {
		r.DecidedBy = append(r.DecidedBy, "replay")
	}
	r.NoReplay = known.why
	c.Say("judging %d operations by %s", len(h.Operations), strings.Join(r.DecidedBy, " and "))
	if known.commits != nil {
		r.judgeWeak(ctx, known.commits, h.Operations)
	}
	r.Report = lin.Check(ctx, h.Operations, lin.Options{Commits: known.commits})
}

// conclude sets the verdict and the texts of the report.
func (r *Result) conclude(c Config, known order) {
	r.judge(c)
	r.Caught = r.firstSign(r.clock())
	r.Report.Headline, r.Report.Details, r.Report.Files = r.headline(), r.details(), files(c.Out, known)
	r.Report.Viewer = "../" + traceviewer.File
}

// writeFiles writes the files of the result, the most important first. It does not change r.
func (r *Result) writeFiles(c Config, h lin.History, known order) error {
	directory := func(name string) string { return filepath.Join(c.Out, name) }
	err := errors.Join(
		testrun.WriteFile(directory(HistoryFile), func(w io.Writer) error { return testrun.WriteHistory(w, h) }),
		testrun.WriteFile(directory(ResultFile), r.write),
		known.write(directory(CommitsFile)),
		r.viewer(c, h).WriteFile(directory(traceviewer.File)),
		lin.WriteReport(directory(ReportDirectory), h, r.Report),
	)
	if r.Verdict == Linearizable {
		err = errors.Join(err, os.RemoveAll(directory(dataDirectory)))
	}
	return err
}

// files returns the files to which the report links, with paths relative to the report.
func files(out string, known order) []string {
	all := []string{"../" + ResultFile, "../" + ScheduleFile, "../" + HistoryFile}
	if known.commits != nil {
		all = append(all, "../"+CommitsFile)
	}
	// Glob only fails for a malformed pattern.
	logs, _ := filepath.Glob(filepath.Join(out, logDirectory, "*.log"))
	for _, name := range logs {
		all = append(all, "../"+logDirectory+"/"+filepath.Base(name))
	}
	return all
}

// maxBrokenReads limits how many incorrect weak reads are listed one by one.
const maxBrokenReads = 10

// judgeWeak checks the reads that are not linearizable against the commit order. The search for a
// linearization ignores these reads.
func (r *Result) judgeWeak(ctx context.Context, order []lin.Commit, operations []lin.Operation) {
	var broken []workload.Violation
	var judged int
	err := cluster.Await(ctx, func() error {
		judged, broken = workload.CheckWeakReads(order, operations)
		return nil
	})
	if !r.succeeded(ctx, "the check of weak reads", err) {
		return
	}
	r.WeakReads = judged
	for _, b := range broken[:min(len(broken), maxBrokenReads)] {
		r.addFindingAt(b.At, "A reply broke the promise of "+b.Promise, b.Promise+": "+b.Detail)
	}
	if more := len(broken) - maxBrokenReads; more > 0 {
		r.Findings = append(r.Findings, fmt.Sprintf("%s: and %d more reads", broken[maxBrokenReads].Promise, more))
	}
}

// measure computes the numbers of the result.
func (r *Result) measure(c Config, h lin.History, clients *clients) {
	r.written = map[wire.Shard]int{}
	r.Operations = map[lin.Outcome]int{lin.Applied: 0, lin.NotApplied: 0, lin.Unknown: 0}
	for i := range h.Operations {
		o := &h.Operations[i]
		r.Operations[o.Outcome]++
		if o.Kind == lin.Get && o.Outcome == lin.Applied && !o.Weak() && o.Call <= r.to {
			r.reads++
		}
		if _, probe := clients.probes[o.Client]; !probe && acknowledgedWrite(o) {
			r.Writes++
			if o.Receipt != nil {
				r.written[wire.Shard(o.Receipt.Shard)]++
			}
			if slices.Contains(clients.lists, o.Key) {
				r.Appends++
			}
		}
	}
	r.Seconds, r.Leaders = milli(seconds(r.to)), len(leaders(h.Operations))
	ways := services(h.Operations, c, clients, r.to)
	r.Longest = ways[c.Through].longest(0, r.to)
	for i := range r.faults {
		fault := &r.faults[i]
		fault.Without = map[string]Gap{}
		for way, s := range ways {
			fault.Without[way] = s.longest(fault.from, fault.to, fault.shards()...)
		}
	}
	r.Outages = TimesWithoutService(r.faults)
}

// judge determines the verdict from all findings.
func (r *Result) judge(c Config) {
	for _, n := range c.Nemeses {
		if n.Beyond != "" && slices.ContainsFunc(r.faults, func(s InjectedFault) bool { return s.Nemesis == n.Name }) {
			r.BeyondRaft[n.Name] = n.Beyond
		}
	}
	for _, s := range r.faults {
		f := r.Nemeses[s.Nemesis]
		f.Fired++
		if s.NotProved == "" {
			f.Proved++
		} else {
			r.Doubts = append(r.Doubts, fmt.Sprintf("%s at %.1fs: %s", s.Nemesis, s.Began, s.NotProved))
		}
		r.Nemeses[s.Nemesis] = f
		if s.NotHealed != "" {
			summary := strings.TrimSuffix("The cluster did not recover from "+s.Nemesis+" at "+
				strings.Join(s.Victims, ", "), " at ")
			r.addFindingAt(s.to, summary, fmt.Sprintf("%s at %.1fs: %s", s.Nemesis, s.Began, s.NotHealed))
		}
	}
	unproved := len(r.Doubts) > 0
	if missing := len(c.Schedule.Faults) - len(r.faults); missing > 0 {
		// A long run may fall behind its schedule. It still counts if each nemesis was used.
		unproved = unproved || slices.ContainsFunc(c.Schedule.Faults, func(p nemesis.PlannedFault) bool {
			return r.Nemeses[p.Nemesis].Fired == 0
		})
		r.Doubts = append(r.Doubts, fmt.Sprintf("%d faults of the schedule never began", missing))
	}
	vacuous := r.tooLittle(c)
	if len(r.unfinished) > 0 {
		vacuous = nil // the counts are incomplete
	}
	r.Doubts = slices.Concat(r.Doubts, vacuous, r.unfinished)
	if r.Interrupted {
		r.Doubts = append(r.Doubts, "it was interrupted")
	}
	if why := r.Applications.Undecided; why != "" {
		r.Doubts = append(r.Doubts, "the check of the transactions is undecided: "+why)
	}
	switch {
	case len(r.Findings) > 0 || r.Report.Verdict == lin.Violation:
		r.Verdict = Violation
	case r.Report.Verdict != lin.Linearizable:
		r.Verdict = Verdict(r.Report.Verdict)
	case r.Interrupted || len(r.unfinished) > 0 || r.Applications.Undecided != "":
		r.Verdict = Undecided
	case len(vacuous) > 0:
		r.Verdict = Vacuous
	case unproved:
		r.Verdict = Unproved
	default:
		r.Verdict = Linearizable
	}
}

// tooLittle returns a message for each kind of operation that occurred too rarely for the trial to
// prove anything.
func (r *Result) tooLittle(c Config) (doubts []string) {
	least := int(leastWrites * c.Time.Seconds())
	if r.Writes < least {
		doubts = append(doubts,
			fmt.Sprintf("only %d writes were acknowledged, fewer than %d prove too little", r.Writes, least))
	}
	for shard := range wire.Shard(c.Shards) {
		if n := r.written[shard]; n < least/c.Shards {
			doubts = append(doubts, fmt.Sprintf(
				"only %d writes were acknowledged in shard %d, fewer than %d prove too little",
				n, shard, least/c.Shards))
		}
	}
	if r.reads < least {
		doubts = append(doubts,
			fmt.Sprintf("only %d linearizable reads were answered, fewer than %d prove too little", r.reads, least))
	}
	if r.Set.Changes < least {
		doubts = append(doubts, fmt.Sprintf(
			"the watchers of the set saw only %d changes, fewer than %d prove too little", r.Set.Changes, least))
	}
	if missing := r.Applications.Missing(); len(missing) > 0 {
		doubts = append(doubts, fmt.Sprintf("the applications prove too little: these never occurred: %q", missing))
	}
	return doubts
}

// Caught is the first visible sign of a violation.
type Caught struct {
	Seconds float64 `json:"seconds"` // since the clients began
	By      string  `json:"by"`
}

// firstSign returns the earliest time at which an observer could have noticed a violation, or nil
// if there was none. judged is the time of the verdict. It is used for problems that have no time
// of their own, such as replicas with different states.
func (r *Result) firstSign(judged int64) *Caught {
	if r.Verdict != Violation {
		return nil
	}
	at, by := judged, "the judgement at the end"
	for i := range r.Report.Keys {
		k := &r.Report.Keys[i]
		if shown := lastReturn(k.Prefix); k.Verdict == lin.Violation && len(k.Prefix) > 0 && shown < at {
			at, by = shown, fmt.Sprintf("the search of key %q", k.Key)
		}
	}
	for _, s := range r.faults {
		if s.NotHealed != "" && s.to < at {
			at, by = s.to, fmt.Sprintf("%s at %.1fs, which did not heal", s.Nemesis, s.Began)
		}
	}
	return &Caught{milli(seconds(at)), by}
}

// lastReturn returns the time at which the last operation returned. Operations that never returned
// do not count.
func lastReturn(operations []lin.Operation) (last int64) {
	for i := range operations {
		if at := operations[i].Return; at != lin.NoReturn {
			last = max(last, at)
		}
	}
	return last
}
