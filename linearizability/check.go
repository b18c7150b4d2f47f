package linearizability

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"
)

// Options configures Check. The zero value is ready for use.
type Options struct {
	Model Model // "" means Kvorum
	// Timeout limits the whole check. Keys without a verdict by then are Undecided. 0: no limit.
	Timeout time.Duration
	// MaxMemory limits the total memory that all searches retain, in bytes; the process can use
	// twice as much. A key that would need more is Undecided. 0 means 1 GiB.
	MaxMemory int64
	// Workers is how many keys are checked at once. 0: one for each CPU.
	Workers int
	// Commits is the complete commit log. If it is nil, the history is checked only by the search.
	// An empty slice that is not nil means that nothing was committed.
	Commits []Commit
	// Progress is called after each key, by one goroutine at a time. May be nil.
	Progress func(Progress)
}

// Progress says how far Check is.
type Progress struct {
	Keys, TotalKeys             int // keys checked so far, and keys in total
	Operations, TotalOperations int
	Violations, Undecided       int // number of keys with these verdicts so far
}

// defaultMemory is the default of Options.MaxMemory, bytes.
const defaultMemory = 1 << 30

func (opt Options) withDefaults() Options {
	if opt.Model == "" {
		opt.Model = Kvorum
	}
	if opt.MaxMemory <= 0 {
		opt.MaxMemory = defaultMemory
	}
	if opt.Workers <= 0 {
		opt.Workers = runtime.GOMAXPROCS(0)
	}
	return opt
}

// Check reports whether a history is linearizable. It checks each key separately, because
// linearizability is local: a history is linearizable if and only if the history of each object is
// (Herlihy and Wing 1990). The verdict on the history is the most severe verdict on any key. In
// decreasing severity, the verdicts are Disagreement, Violation, Undecided and Linearizable.
//
// Each key is checked by searching for a linearization and, if Options.Commits is set, also by
// replaying the commit log. Either method alone is enough for a verdict. Check returns soon after
// ctx ends; keys without a verdict are then Undecided.
func Check(ctx context.Context, history []Operation, opt Options) Report {
	start := time.Now()
	opt = opt.withDefaults()
	if opt.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, opt.Timeout)
		defer cancel()
	}
	report := Report{Verdict: Linearizable, Operations: len(history), Start: firstCall(history)}
	byKey := report.split(history)
	if opt.Commits != nil {
		attachCommits(byKey, opt.Commits)
	}
	report.Keys = checkAll(ctx, shortestFirst(byKey), opt)
	slices.SortStableFunc(report.Keys, func(a, b KeyReport) int { return b.Verdict.severity() - a.Verdict.severity() })
	if len(report.Keys) > 0 {
		report.Verdict = report.Keys[0].Verdict
	}
	if report.Judged == 0 {
		report.nothingChecked()
	}
	report.Elapsed = time.Since(start)
	return report
}

// nothingChecked handles a history in which no operation was checked. Such a history proves
// nothing, so it is Undecided rather than Linearizable.
func (r *Report) nothingChecked() {
	reason := "nothing was checked: the history has no operation"
	if r.Operations > 0 {
		reason = fmt.Sprintf("nothing was checked: of %d operations %d say nothing (failed reads, writes that were "+
			"not applied), %d are reads that asked for less than linearizable",
			r.Operations, r.Dropped, r.Weak)
	}
	r.Reasons = append(r.Reasons, reason)
	if r.Verdict == Linearizable {
		r.Verdict = Undecided
	}
}

func firstCall(history []Operation) int64 {
	var first int64
	for i := range history {
		if i == 0 || history[i].Call < first {
			first = history[i].Call
		}
	}
	return first
}

// shortestFirst returns the parts sorted by length, so that a key that is too hard to decide does
// not use up the time of the others. It drops parts that have neither operations nor commits.
func shortestFirst(byKey map[string]*part) []*part {
	var parts []*part
	for _, p := range byKey {
		if len(p.history)+len(p.commits) > 0 {
			parts = append(parts, p)
		}
	}
	slices.SortFunc(parts, func(a, b *part) int {
		return cmp.Or(cmp.Compare(len(a.history), len(b.history)), cmp.Compare(len(a.commits), len(b.commits)),
			cmp.Compare(a.key, b.key))
	})
	return parts
}

// checkAll checks the parts, several at once, and keeps their order.
func checkAll(ctx context.Context, parts []*part, opt Options) []KeyReport {
	workers := max(1, min(opt.Workers, len(parts)))
	s := searcher{model: opt.Model, memory: opt.MaxMemory / int64(workers), workers: workers, timeout: opt.Timeout}
	reports := make([]KeyReport, len(parts))
	jobs := make(chan int)
	progress := newProgressCounter(parts, opt.Progress)
	var done sync.WaitGroup
	for range workers {
		done.Go(func() {
			for i := range jobs {
				reports[i] = s.checkKey(ctx, parts[i], opt.Commits != nil)
				progress.add(reports[i])
			}
		})
	}
	for i := range parts {
		jobs <- i
	}
	close(jobs)
	done.Wait()
	return reports
}

func (s searcher) checkKey(ctx context.Context, p *part, committed bool) KeyReport {
	r := KeyReport{
		Key:       p.key,
		History:   p.history,
		Reasons:   slices.Clip(p.found.violations),
		visibleAt: p.found.visibleAt,
	}
	for _, o := range p.history {
		if o.Outcome == Unknown {
			r.Unknown++
		}
	}
	if committed {
		replay, reasons, visibleAt := s.model.replay(p)
		if p.noMoment { // the replay looks at one key at a time, so it cannot find this violation itself
			replay = Violation
		}
		r.Replay, r.Reasons, r.visibleAt = replay, append(r.Reasons, reasons...), min(r.visibleAt, visibleAt)
	}
	if len(p.found.violations) > 0 {
		r.Search = Violation
	} else {
		r.Search, r.StoppedBy, r.Prefix = s.searchWithPrefix(ctx, p.history)
	}
	r.Verdict = combine(r.Search, r.Replay)
	switch r.Verdict {
	case Undecided:
		r.Reasons = append(r.Reasons, s.explain(r.StoppedBy))
	case Disagreement:
		r.Reasons = append(r.Reasons, "the order of the commits is a linearization, but the search found that there "+
			"is none: one of the two methods has a bug")
	}
	return r
}

// searchWithPrefix searches for a linearization. If there is none, it also looks for the shortest
// prefix of the history that is a violation. It spends at most two seconds on that, or three times
// as long as the first search took, whichever is longer.
func (s searcher) searchWithPrefix(ctx context.Context, history []Operation) (Verdict, Limit, []Operation) {
	start := time.Now()
	verdict, limit := s.search(ctx, history)
	if verdict != Violation {
		return verdict, limit, nil
	}
	ctx, cancel := context.WithTimeout(ctx, max(2*time.Second, 3*time.Since(start)))
	defer cancel()
	return verdict, "", s.shortestViolation(ctx, history)
}

// combine merges the verdicts of the search and the replay. The replay is stricter, because it
// allows only the commit order. If the replay says Linearizable, the search must therefore not find
// a violation. A violation that only the replay finds is still a violation.
func combine(search, replay Verdict) Verdict {
	switch {
	case replay == "":
		return search
	case search == Violation && replay == Linearizable:
		return Disagreement
	case search == Violation || replay == Violation:
		return Violation
	case search == Linearizable || replay == Linearizable:
		return Linearizable
	}
	return Undecided
}

// progressCounter counts what was checked and calls Options.Progress.
type progressCounter struct {
	mu   sync.Mutex
	now  Progress
	call func(Progress)
}

func newProgressCounter(parts []*part, call func(Progress)) *progressCounter {
	c := &progressCounter{call: call, now: Progress{TotalKeys: len(parts)}}
	for _, p := range parts {
		c.now.TotalOperations += len(p.history)
	}
	return c
}

func (c *progressCounter) add(r KeyReport) {
	if c.call == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now.Keys++
	c.now.Operations += len(r.History)
	switch r.Verdict {
	case Violation, Disagreement:
		c.now.Violations++
	case Undecided:
		c.now.Undecided++
	}
	c.call(c.now)
}
