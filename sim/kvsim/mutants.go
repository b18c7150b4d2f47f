package kvsim

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/testkit/patch"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/internal/mutation"
	"github.com/kvorum/kvorum/sim/mutants"
	"github.com/kvorum/kvorum/sim/results"
)

type mutantsCmd struct {
	Directories []string `arg:"" optional:"" help:"Directories with further patches."`

	Only      string        `placeholder:"REGEXP" help:"Try only the mutants for which DIRECTORY/NAME or NAME matches, such as wild/ or ^read-."`
	Survivors bool          `help:"Leave out the mutants that default seeds or random tests have killed according to sim/results."`
	Budget    time.Duration `default:"1m" help:"Each mutant meets as many seeds and random tests as take this CPU time (default ${default}). With a greater one, the same build continues where it has ended."`
	Seeds     string        `default:"1-200" placeholder:"A-B" help:"Seeds to choose from (default ${default})."`
	Workers   int           `help:"Number of parallel runs (default: one per core)."`
	recorded
	runFlags `embed:""`
}

// mutantsResult is the last line of output.
type mutantsResult struct {
	Mutants []results.Mutant       `json:"mutants"`
	Counts  map[results.Status]int `json:"counts"` // without harmless patches
	// FalseAlarms names the harmless patches that were killed.
	FalseAlarms []string `json:"false_alarms"`
	// Regressions names the mutants whose kill rate by default seeds has fallen.
	Regressions []string `json:"regressions"`
	// FailedBaselines names the seeds, tests and schedules that fail without a mutant.
	FailedBaselines []string    `json:"failed_baselines"`
	Verdict         sim.Verdict `json:"verdict"`
}

// Run tries to kill each mutant.
func (c *mutantsCmd) Run(p *program) error {
	config, err := c.config(p)
	if err != nil {
		return err
	}
	checkout := results.Checkout(config.Lab.Build.Root)
	known, err1 := checkout.Mutants()
	rates, err2 := checkout.KillRates()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	list, err := c.selected(known, config.Mutants)
	if err != nil {
		return err
	}
	origin := checkout.Origin(p.ctx, config.Flags)
	p.say("%d of %d patches, seeds %d-%d, %s of CPU time for each",
		len(list), len(config.Mutants), config.From, config.To, c.Budget)
	analysis, err := mutation.New(p.ctx, config)
	if err != nil {
		return err
	}
	defer analysis.Close()
	found, err := c.tryAll(p, analysis, list, known, origin)
	if err != nil && p.ctx.Err() == nil {
		return err
	}
	return c.finish(p, list, rates, found, analysis.FailedBaselines())
}

func (c *mutantsCmd) config(p *program) (config mutation.Config, err error) {
	campaign, err := many{c.Seeds, c.Workers, c.runFlags}.campaign()
	if err != nil {
		return config, err
	}
	config.Limits = mutation.Limits{From: campaign.From, To: campaign.To, Budget: c.Budget}
	config.Workers, config.Defaults, config.Flags = campaign.Workers, campaign.Defaults, c.options()
	if config.Flags == "" { // flags direct the simulator, which the random tests would ignore
		config.RandomTests = mutants.RandomTests()
	}
	if config.Lab, err = p.labConfig(); err != nil {
		return config, err
	}
	config.Mutants, err = readMutants(config.Lab.Build.Root, c.Directories)
	return config, err
}

func readMutants(root string, further []string) ([]mutants.Mutant, error) {
	return mutants.Read(append([]string{filepath.Join(root, mutants.Directory)}, further...)...)
}

// selected returns the mutants to try. All mutants are built regardless of the selection, so that a
// result does not depend on --only.
func (c *mutantsCmd) selected(known map[string]results.Mutant, all []mutants.Mutant) ([]mutants.Mutant, error) {
	only, err := regexp.Compile(c.Only)
	if err != nil {
		return nil, cli.Usagef("--only: %v", err)
	}
	list := slices.DeleteFunc(slices.Clone(all), func(m mutants.Mutant) bool {
		matches := only.MatchString(m.Name) || only.MatchString(filepath.Base(filepath.Dir(m.Path))+"/"+m.Name)
		return !matches || (c.Survivors && (m.Harmless || known[m.Name].IsKilledByRandomInput()))
	})
	if len(list) == 0 {
		return nil, cli.Usagef("no such mutant")
	}
	return list, nil
}

// tryAll tries the mutants, prints and records each result at once, and returns the results by
// name.
func (c *mutantsCmd) tryAll(
	p *program, a *mutation.Analysis, list []mutants.Mutant, known map[string]results.Mutant, origin results.Origin,
) (map[string]results.Mutant, error) {
	progress, stop := p.progress(len(list), "mutants")
	defer stop()
	root, err := lab.Root()
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var recordErr error
	found := map[string]results.Mutant{}
	err = a.Try(list, known, func(r results.Mutant) {
		mu.Lock()
		defer mu.Unlock()
		r.Origin = origin
		found[r.Name] = r
		progress.Add(1)
		p.say("%-45s %3d runs, %3.0f CPU s  %s", r.Name, r.Tried, r.HuntCPU,
			strings.TrimSuffix(fmt.Sprintf("%s: %s", r.Status(), r.Evidence()), ": "))
		if c.Record {
			recordErr = cmp.Or(recordErr, results.Checkout(root).AddMutant(r))
		}
	})
	return found, errors.Join(err, recordErr)
}

// finish prints the totals. Mutants that were not tried because of an interrupt are missing from
// found.
func (c *mutantsCmd) finish(
	p *program,
	list []mutants.Mutant,
	rates map[string]results.KillRate,
	found map[string]results.Mutant,
	failedBaselines []string,
) error {
	last := mutantsResult{
		Counts:          map[results.Status]int{},
		FalseAlarms:     []string{},
		Regressions:     []string{},
		FailedBaselines: failedBaselines,
		Verdict:         p.goodUnlessInterrupted(),
	}
	survivors := 0 // without those that chance can explain
	for _, m := range list {
		r, rate := found[m.Name], rates[m.Name]
		r.Name = m.Name
		last.Mutants = append(last.Mutants, r)
		if !m.Harmless {
			last.Counts[r.Status()]++
		}
		switch {
		case m.Harmless && r.IsKilledByRandomInput():
			last.FalseAlarms = append(last.FalseAlarms, m.Name)
			p.say("%s is harmless, but failed with %s", m.Name, r.Evidence())
		case m.Harmless || r.IsKilledByRandomInput():
		case r.Flags == "" && rate.HasFallen(r.Runs()):
			last.Regressions = append(last.Regressions, m.Name)
			p.say("%s was killed by %d of %d earlier runs, but now by none of %d",
				m.Name, rate.Kills, rate.Runs, r.Runs())
		case r.Status() == results.Survived && r.Flags == "" && m.KilledBy == "" && rate.Kills > 0:
			p.say("%s has survived, perhaps by chance: it was killed by %d of %d earlier runs",
				m.Name, rate.Kills, rate.Runs)
		case r.Status() == results.Survived:
			survivors++
		}
	}
	for _, name := range failedBaselines {
		p.say("%s fails without a mutant", name)
	}
	for _, status := range results.Statuses() {
		p.say("%4d %s", last.Counts[status], status)
	}
	switch {
	case len(last.FalseAlarms) > 0 || len(failedBaselines) > 0:
		last.Verdict = sim.Failed
	case survivors > 0 || len(last.Regressions) > 0:
		last.Verdict = lab.Survived
	case last.Counts[results.NotRun] > 0:
		last.Verdict = sim.Undecided
	}
	return p.finish(last)
}

type refreshCmd struct {
	Directories []string `arg:"" optional:"" help:"Directories with further patches."`
}

// Run rewrites the patches that no longer apply, and the generated pages.
func (c *refreshCmd) Run(p *program) error {
	root, err := lab.Root()
	if err != nil {
		return cli.UsageError{Err: err}
	}
	list, err := readMutants(root, c.Directories)
	if err != nil {
		return err
	}
	tree, err := patch.OpenTree(p.ctx, root)
	if err != nil {
		return err
	}
	rewritten, lost := 0, 0
	for _, m := range list {
		switch text, err := tree.Refresh(m.Patch); {
		case err != nil:
			lost++
			p.say("%s: %v", m.Name, err)
		case text != m.Patch:
			rewritten++
			p.say("%s: rewritten", m.Name)
			if err := os.WriteFile(m.Path, []byte(text), 0o644); err != nil {
				return err
			}
		}
	}
	p.say("%d patches: %d rewritten, %d must be changed by hand", len(list), rewritten, lost)
	if err := results.Checkout(root).WritePages(); err != nil || lost == 0 {
		return err
	}
	return cli.ExitError{Code: exitFailed}
}
