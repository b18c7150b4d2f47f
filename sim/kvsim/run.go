package kvsim

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

type runCmd struct {
	Seed uint64 `required:"" help:"Seed of the run."`
	Out  string `placeholder:"DIR" help:"Directory for the trace viewer, the report, the log, the history and the schedule (default kvsim-SEED). A directory that kvsim wrote before is replaced."`
	patched
	runFlags `embed:""`
}

// Run runs one seed.
func (c *runCmd) Run(p *program) error {
	d, err := c.defaults()
	if err != nil {
		return err
	}
	if c.Out == "" {
		c.Out = fmt.Sprintf("kvsim-%d", c.Seed)
	}
	r, err := p.one(lab.Draw(c.Seed, d), c.Out, c.patched)
	if err != nil {
		return err
	}
	return p.finish(r)
}

// one runs a schedule and writes the results to the directory out. It creates the directory only
// after the build has succeeded, because doing so replaces an earlier directory.
func (p *program) one(s *schedule.Schedule, out string, c patched) (*lab.Record, error) {
	if err := lab.OfRun().MayMake(out); err != nil {
		return nil, cli.UsageError{Err: err}
	}
	p.say("seed %d: nodes %d, shards %d, clients %d, faults %d, %s",
		s.Seed, s.Nodes, s.Shards, s.Workload.Clients+s.Workload.Bound, len(s.Faults), time.Duration(s.Duration))
	l, patch, err := c.lab(p)
	if err != nil {
		return nil, err
	}
	defer l.Close()
	if err := p.keepEdited(out); err != nil {
		return nil, err
	}
	progress, stop := p.progress(0, "simulated seconds")
	outcome, err := l.Do(p.ctx, lab.Task{
		Schedule:  s,
		Directory: out,
		Patch:     patch,
		Progress:  func(now time.Duration) { progress.Store(int64(now.Seconds())) },
	})
	stop()
	if err != nil {
		return nil, err
	}
	r := lab.NewRecord(outcome.Result, patch)
	if outcome.Crash != "" {
		p.printFailures(r.Failures)
		p.say("%s", outcome.Crash)
		return r, nil
	}
	p.printResult(r, out)
	if list := withoutEffect(s, r.Fired); len(list) > 0 {
		p.say("faults without effect: %s", listed(list))
	}
	return r, nil
}

// withoutEffect lists the fault classes that never had an effect in a run, for example because
// their event did not occur, or because a changed schedule names no node.
func withoutEffect(s *schedule.Schedule, fired map[string]int) (classes []string) {
	for _, f := range s.Faults {
		if fired[f.ID] == 0 && !slices.Contains(classes, f.ID) {
			classes = append(classes, f.ID)
		}
	}
	return classes
}

// keepEdited moves files that are hard to recreate out of a directory that is about to be replaced:
// a shrunk schedule, which may have taken 15 minutes to find, and a schedule that somebody has
// edited.
func (p *program) keepEdited(directory string) error {
	precious := []string{lab.ShrunkFile}
	if changedSince(directory) {
		precious = append(precious, lab.ScheduleFile)
	}
	for _, file := range precious {
		name := filepath.Clean(directory) + "." + file
		err := os.Rename(filepath.Join(directory, file), name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return cli.UsageError{Err: fmt.Errorf("keep %s of the run in %s: %w", file, directory, err)}
		}
		p.say("%s of the run that was there is now %s", file, name)
	}
	return nil
}

// changedSince reports whether a run's schedule was changed after the run. A run writes its result
// last.
func changedSince(directory string) bool {
	written, err := os.Stat(filepath.Join(directory, lab.ScheduleFile))
	ended, none := os.Stat(filepath.Join(directory, lab.ResultFile))
	return err == nil && none == nil && written.ModTime().After(ended.ModTime())
}

// listed joins the names of oracles for output. Some names contain spaces.
func listed(oracles []string) string { return strings.Join(oracles, ", ") }

// counted describes the numbers of operations by outcome.
func counted(outcomes map[lin.Outcome]int) string {
	return fmt.Sprintf("%d applied, %d not applied, %d unknown",
		outcomes[lin.Applied], outcomes[lin.NotApplied], outcomes[lin.Unknown])
}

// printResult prints a summary of a run.
func (p *program) printResult(r *lab.Record, out string) {
	p.say("%s: %s, %d writes acknowledged, %.0f simulated seconds with recovery in %.1f s",
		r.Verdict, counted(r.Outcomes), r.Writes, r.Virtual, r.Wall)
	p.printFailures(r.Failures)
	if r.Verdict == sim.Vacuous {
		p.say("  the run proves little: %s", r.Vacuous)
	}
	if r.Verdict == sim.Good && len(r.Beyond) > 0 {
		p.say("  the run had faults that Raft does not tolerate (%s), so this verdict proves nothing", listed(r.Beyond))
	}
	p.say("written to %s", out)
	p.say("trace viewer:    %s", filepath.Join(out, traceviewer.File))
	if r.Verdict != sim.Good {
		p.say("look at:         %s", filepath.Join(out, lab.ReportDirectory, "index.html"))
		p.say("run it again:    %s replay %s%s", p.name, out, option(r.Patch))
	}
	if r.Verdict == sim.Failed {
		p.say("make it shorter: %s shrink %s%s", p.name, out, option(r.Patch))
	}
}

// maxDetail is the number of bytes of a failure that are printed. The report has all of them.
const maxDetail = 400

// printFailures prints the first failure of each oracle, and how many more it has.
func (p *program) printFailures(failures []cluster.Failure) {
	count := map[string]int{}
	for _, f := range failures {
		count[f.Oracle]++
	}
	for _, f := range failures {
		n := count[f.Oracle]
		if count[f.Oracle] = 0; n == 0 {
			continue
		}
		detail, more := f.Detail, ""
		if len(detail) > maxDetail {
			detail = strings.ToValidUTF8(detail[:maxDetail], "") + " ..."
		}
		if n > 1 {
			more = fmt.Sprintf(" (and %d more)", n-1)
		}
		p.say("  %9.3fs %s: %s%s", f.ShownAt(), f.Oracle, detail, more)
	}
}

// option returns the flag that gives the same patch again.
func option(patch *lab.Patch) string {
	if patch == nil {
		return ""
	}
	return " --patch " + patch.Path
}

// finish prints the last line and takes the exit code from its field "verdict", so that the two
// cannot disagree.
func (p *program) finish(v any) error {
	var printed struct{ Verdict sim.Verdict }
	b, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(b, &printed)
	}
	if err != nil {
		return fmt.Errorf("print the result: %w", err)
	}
	fmt.Fprintf(p.stdout, "%s\n", b)
	switch printed.Verdict {
	case sim.Good, lab.Killed:
		return nil
	case sim.Failed, lab.Survived:
		return cli.ExitError{Code: exitFailed}
	}
	return cli.ExitError{Code: exitUndecided}
}

// writeViewer writes the trace viewer page of a task next to its schedule file. If run is nil, as
// it is in results from a patched lab, the task is run again to produce the page. Errors are only
// printed, so that the result of a long search is not lost.
func (p *program) writeViewer(l *lab.Lab, t lab.Task, scheduleFile string, run *traceviewer.Run) {
	t.Viewer = lab.ViewerOf(scheduleFile)
	var outcome lab.Outcome
	var err error
	if run != nil {
		err = run.WriteFile(t.Viewer)
	} else if outcome, err = l.Do(p.ctx, t); outcome.Crash != "" {
		err = errors.New(outcome.Crash)
	}
	if err != nil {
		p.say("no trace viewer: %v", err)
		return
	}
	p.say("trace viewer:    %s", t.Viewer)
}

type replayCmd struct {
	Path string `arg:"" help:"Directory of a run, or a schedule file."`
	Out  string `placeholder:"DIR" help:"Directory for the new run. Default: PATH-replay beside the directory of a run; for another schedule file, kvsim-NAME-replay in the current directory."`
	patched
}

// Run repeats a run and reports whether it was the same.
func (c *replayCmd) Run(p *program) error {
	s, err := lab.ReadSchedule(c.Path)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	if c.Out == "" {
		c.Out = replayDirectory(c.Path)
	}
	before, err := c.madeWith(p, c.Path, s)
	if err != nil {
		return err
	}
	after, err := p.one(s, c.Out, c.patched)
	if err != nil {
		return err
	}
	if before != nil && after.Trace != "" { // a simulator that has crashed leaves no trace
		same := before.Trace == after.Trace && before.Memory == after.Memory
		after.Same = &same
		switch {
		case same:
			p.say("the same run, bit for bit")
		case before.Programs != after.Programs:
			p.say("not the same run: the program has changed since then")
		default:
			p.say("not the same run, although the program is the same: the schedule was edited, the simulator has "+
				"changed, or it is not deterministic (to find out where two runs of a seed differ: "+
				"%s twice --seeds %d)", p.name, s.Seed)
			after.Verdict, after.Why = sim.Failed, "the same program gave another run"
		}
	}
	return p.finish(after)
}

// replayDirectory is the default directory for a replay: beside the directory of the run, or in the
// current directory for a schedule file that is kept elsewhere.
func replayDirectory(path string) string {
	if filepath.Base(path) == lab.ScheduleFile { // in a run's directory
		path = filepath.Dir(path)
	}
	if info, err := os.Stat(path); err == nil && !info.IsDir() {
		// git ignores names that begin with kvsim-
		return "kvsim-" + strings.TrimSuffix(filepath.Base(path), ".json") + "-replay"
	}
	return filepath.Clean(path) + "-replay"
}
