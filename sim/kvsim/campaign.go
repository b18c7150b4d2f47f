package kvsim

import (
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/coverage"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/internal/oracles"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

type campaignCmd struct {
	Out string `placeholder:"DIR" help:"Directory for the schedules of all seeds that are not good, the trace viewer pages of those that fail, and the coverage profile (default: they are not written). A directory that kvsim wrote before is replaced."`
	patched
	recorded
	many `embed:""`

	Find []string `sep:"none" placeholder:"TEXT" help:"Report the seeds whose log contains this text, such as 'replacing the raft instance'. Can be repeated."`
}

// Run runs a range of seeds and prints a summary.
func (c *campaignCmd) Run(p *program) error {
	campaign, err := c.campaign()
	if err != nil {
		return err
	}
	record, err := c.recorder(p)
	if err != nil {
		return err
	}
	p.say("seeds %d-%d, %d at a time", campaign.From, campaign.To, campaign.Workers)
	l, patch, err := c.prepare(p)
	if err != nil {
		return err
	}
	defer l.Close()
	began, cpu := time.Now(), cpuSeconds()
	summary := lab.Summarize(c.runSeeds(p, l, patch, campaign), time.Since(began))
	summary.Patch, summary.Coverage = patch, l.Coverage().Packages()
	printSummary(p.stderr, summary)
	printCoverage(p.stderr, summary.Coverage)
	if c.Out != "" {
		p.writeCoverage(c.Out, l.Coverage())
	}
	if patch != nil {
		p.say("the program was built with the patch %s", patch.Path)
	}
	c.printNext(p, summary)
	if summary.Seeds < campaign.Size() {
		p.say("interrupted: of the seeds %d-%d only the first %d were run", campaign.From, campaign.To, summary.Seeds)
	}
	if summary.Verdict == sim.Good {
		summary.Verdict = p.goodUnlessInterrupted()
	}
	if err := record(summary, cpuSeconds()-cpu); err != nil {
		return err
	}
	return p.finish(summary)
}

// prepare builds the programs and then creates the output directory, replacing an earlier one. With
// this order, a failed build deletes nothing.
func (c *campaignCmd) prepare(p *program) (*lab.Lab, *lab.Patch, error) {
	if c.Out == "" {
		return c.lab(p)
	}
	if err := lab.OfCampaign().MayMake(c.Out); err != nil {
		return nil, nil, cli.UsageError{Err: err}
	}
	l, patch, err := c.lab(p)
	if err != nil {
		return nil, nil, err
	}
	if err := lab.OfCampaign().Make(c.Out); err != nil {
		_ = l.Close()
		return nil, nil, cli.UsageError{Err: err}
	}
	return l, patch, nil
}

// failuresShown is the number of failures that a campaign prints for one seed.
const failuresShown = 4

// runSeeds shows the progress, names each failed seed at once, and writes the schedules of all
// seeds that are not good.
func (c *campaignCmd) runSeeds(p *program, l *lab.Lab, patch *lab.Patch, campaign lab.Campaign) []*sim.Result {
	progress, stop := p.progress(campaign.Size(), "seeds")
	defer stop()
	campaign.Find = c.Find
	campaign.Done = func(s *schedule.Schedule, r *sim.Result) bool {
		for _, f := range r.Failures[:min(len(r.Failures), failuresShown)] {
			p.say("seed %d: %s: %.300s", s.Seed, f.Oracle, f.Detail)
		}
		progress.Add(1)
		if r.Verdict != sim.Good && c.Out != "" {
			s.Patch = patch
			if err := lab.WriteSchedule(filepath.Join(c.Out, scheduleOf(s.Seed)), s); err != nil {
				p.say("%v", err)
			}
			if r.Verdict == sim.Failed {
				p.writeViewer(l, lab.Task{Schedule: s}, filepath.Join(c.Out, scheduleOf(s.Seed)), r.Viewer)
			}
		}
		return true
	}
	return l.Campaign(p.ctx, campaign)
}

// printNext prints the commands to look at the worst seed.
func (c *campaignCmd) printNext(p *program, s lab.Summary) {
	if s.Verdicts[sim.Vacuous] > 0 {
		p.say("vacuous: the clients achieved too little; a run of the seed says what is missing")
	}
	if len(s.Failing) == 0 {
		return
	}
	worst := s.Failing[0]
	if c.Out == "" {
		p.say("to look at one: %s run --seed %d%s%s", p.name, worst.Seed, option(s.Patch), c.runFlags.options())
		return
	}
	p.say("their schedules are in %s", c.Out)
	kept := filepath.Join(c.Out, scheduleOf(worst.Seed))
	p.say("run it again:    %s replay %s%s", p.name, kept, option(s.Patch))
	if worst.Verdict == sim.Failed {
		p.say("make it shorter: %s shrink %s%s", p.name, kept, option(s.Patch))
	}
}

func scheduleOf(seed uint64) string { return fmt.Sprintf("seed-%d.json", seed) }

func printSummary(w io.Writer, s lab.Summary) {
	t := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	for _, f := range s.Failing {
		label := ""
		if len(f.Beyond) > 0 {
			label = fmt.Sprintf("\twith faults that Raft does not tolerate: %v", f.Beyond)
		}
		fmt.Fprintf(t, "seed %d\t%s\t%s%s\n", f.Seed, f.Verdict, listed(f.Oracles), label)
	}
	fmt.Fprintf(t, "\nseeds %d-%d\t%s\t%s\n", s.From, s.To, s.Verdict, verdicts(s.Verdicts))
	if s.GoodBeyondRaft > 0 {
		fmt.Fprintf(t, "of the good ones\t%d\thad faults that Raft does not tolerate, so they prove nothing\n",
			s.GoodBeyondRaft)
	}
	fmt.Fprintf(t, "trace, memory\t%.12s, %.12s\thashes of all runs; operations: %s\n",
		s.Trace, s.Memory, counted(s.Outcomes))
	fmt.Fprintf(t, "simulated time\t%s\tin %s of real time (%.1f times)\n",
		span(s.Virtual), span(s.Wall), s.Virtual/s.Wall)
	fmt.Fprintf(t, "seeds an hour\t%.0f\n", float64(s.Seeds)/s.Wall*3600)
	fmt.Fprintf(t, "leader changes, median\t%d\n", s.Leaders)
	fmt.Fprintf(t, "seeds with an installed snapshot\t%.0f %%\n", 100*s.Installs)
	fmt.Fprintf(t, "seeds with a restart after lost data\t%.0f %%\n", 100*s.Losses)
	for _, text := range slices.Sorted(maps.Keys(s.Found)) {
		fmt.Fprintf(t, "%q in the log of\t%d seeds\t%v\n", text, len(s.Found[text]), s.Found[text])
	}
	table(t, "fault", s.Fired)
	table(t, "situation", s.Reached)
	if len(s.Missing) > 0 {
		fmt.Fprintf(t, "\nin no seed, perhaps by chance:\t%s\n", strings.Join(s.Missing, ", "))
	}
	_ = t.Flush()
	s.Met.Print(w)
}

// verdicts formats the number of seeds with each verdict, worst verdict first.
func verdicts(n map[sim.Verdict]int) string {
	var all []string
	for _, v := range []sim.Verdict{sim.Failed, sim.Undecided, sim.Vacuous, sim.Good} {
		if n[v] > 0 {
			all = append(all, fmt.Sprintf("%d %s", n[v], v))
		}
	}
	return strings.Join(all, ", ")
}

func table(t io.Writer, title string, seen map[string]lab.Seen) {
	fmt.Fprintf(t, "\n%s\tseeds\ttimes\n", title)
	ids := slices.Sorted(maps.Keys(seen))
	for _, id := range ids {
		fmt.Fprintf(t, "%s\t%d\t%d\n", id, seen[id].Seeds, seen[id].Times)
	}
}

func span(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second)).Round(time.Second)
}

type faultsCmd struct{}

// Run lists the fault classes.
func (faultsCmd) Run(p *program) error {
	t := tabwriter.NewWriter(p.stdout, 0, 4, 2, ' ', 0)
	for _, c := range faults.Classes() {
		fmt.Fprintf(t, "%s\t%s\t%s\n", c.ID, c.Tier, c.Line)
	}
	fmt.Fprintln(t, "\nnot simulated, and why:")
	for _, c := range faults.LeftOut() {
		fmt.Fprintf(t, "%s\t%s\t%s\n", c.ID, c.Tier, c.Line)
	}
	return t.Flush()
}

type oraclesCmd struct{}

// Run lists the checks.
func (oraclesCmd) Run(p *program) error {
	t := tabwriter.NewWriter(p.stdout, 0, 4, 2, ' ', 0)
	for _, o := range oracles.All() {
		fmt.Fprintf(t, "%s\t%s\n", o.ID, o.Line)
	}
	fmt.Fprintln(t, "\nnot checked, and why:")
	for _, o := range oracles.LeftOut() {
		fmt.Fprintf(t, "%s\t%s\n", o.ID, o.Line)
	}
	return t.Flush()
}

type probesCmd struct{}

// Run lists the rare situations.
func (probesCmd) Run(p *program) error {
	t := tabwriter.NewWriter(p.stdout, 0, 4, 2, ' ', 0)
	for _, o := range sim.Probes() {
		fmt.Fprintf(t, "%s\t%s\n", o.ID, o.Line)
	}
	return t.Flush()
}

func printCoverage(w io.Writer, packages map[string]coverage.Count) {
	t := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	row := func(name string, c coverage.Count) {
		fmt.Fprintf(t, "%s\t%10d\t%5.1f %%\n", name, c.Statements, c.Percent())
	}
	fmt.Fprintln(t, "\npackage\tstatements\tcovered")
	for _, name := range slices.Sorted(maps.Keys(packages)) {
		row(strings.TrimPrefix(name, build.Module+"/"), packages[name])
	}
	row("all", coverage.Total(packages))
	_ = t.Flush()
}

// writeCoverage writes the coverage profile. It prints an error instead of returning it, so that
// the result of a long campaign is not lost.
func (p *program) writeCoverage(directory string, profile coverage.Profile) {
	name := filepath.Join(directory, lab.CoverageFile)
	if err := testrun.WriteFile(name, profile.Write); err != nil {
		p.say("%v", err)
		return
	}
	p.say("see the coverage: go tool cover -html %s", name)
}

type twiceCmd struct {
	Second string `enum:"same,wazero,interpreter" default:"same" help:"What runs the nodes the second time: the same engine, wazero's compiler, or wazero's interpreter, which is slow (default ${default})."`
	many   `embed:""`
}

// twiceResult is the last line of output.
type twiceResult struct {
	From      uint64           `json:"from"`
	To        uint64           `json:"to"`
	Second    string           `json:"second"` // same, wazero or interpreter
	Different []lab.Difference `json:"different"`
	Wall      float64          `json:"wall_seconds"`
	FirstRuns lab.Summary      `json:"first_runs"`
	Verdict   sim.Verdict      `json:"verdict"`
}

// Run runs each seed twice and reports whether the runs were the same.
func (c *twiceCmd) Run(p *program) error {
	campaign, err := c.campaign()
	if err != nil {
		return err
	}
	first, err := p.lab()
	if err != nil {
		return err
	}
	defer first.Close()
	second := first
	result := twiceResult{
		From:      campaign.From,
		To:        campaign.To,
		Second:    c.Second,
		Different: []lab.Difference{},
		Verdict:   sim.Good,
	}
	if c.Second == "wazero" && p.engine == nil {
		return cli.Usagef("--second wazero: this kvsim always uses wazero; build the one with Wasmtime: make kvsim")
	}
	if c.Second != "same" {
		config, _ := p.labConfig() // cannot fail, because it succeeded for the first lab
		config.Engine, config.Interpreter = vm.NewWazero, c.Second == "interpreter"
		if second, err = lab.New(p.ctx, config); err != nil {
			return err
		}
		defer second.Close()
	}
	progress, stop := p.progress(2*campaign.Size(), "runs")
	campaign.Done = func(*schedule.Schedule, *sim.Result) bool {
		progress.Add(1)
		return true
	}
	began := time.Now()
	different, results, err := first.Twice(p.ctx, campaign, second)
	stop()
	result.FirstRuns = lab.Summarize(results, time.Since(began))
	printSummary(p.stderr, result.FirstRuns)
	result.FirstRuns.Verdict = "" // it could contradict the exit code
	result.Different, result.Wall = append(result.Different, different...), time.Since(began).Seconds()
	if err != nil { // interrupted, or no space for a trace
		result.Verdict = sim.Undecided
		p.say("%v", err)
	}
	if len(different) > 0 {
		result.Verdict = sim.Failed
	}
	for _, d := range different {
		p.say("seed %d: the %s differs: %s", d.Seed, d.What, d.First)
	}
	return p.finish(result)
}
