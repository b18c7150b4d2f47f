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
	Survivors bool          `help:"Leave out the mutants that default seeds have killed according to sim/results."`
	Budget    time.Duration `default:"10s" help:"CPU time for the runs of each mutant (default ${default}). With a greater one, the same build continues where it has ended."`
	Seeds     string        `default:"1-100" placeholder:"A-B" help:"Seeds to choose from (default ${default})."`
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
	found := map[string]results.Mutant{}
	err = c.tryAll(p, c.strategy(analysis, known, rates), list, func(r results.Mutant) error {
		r.Origin = origin
		found[r.Name] = r
		p.say("%-45s %3d runs, %3.0f CPU s (hunt: %3.0f)  %s", r.Name, r.Tried, r.CPU, r.HuntCPU,
			strings.TrimSuffix(fmt.Sprintf("%s: %s", r.Status(), r.Evidence()), ": "))
		if !c.Record {
			return nil
		}
		return checkout.AddMutant(r)
	})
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
	config.Defaults, config.Flags = campaign.Defaults, c.options()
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
		return !matches || (c.Survivors && (m.Harmless || known[m.Name].Status() == results.Killed))
	})
	if len(list) == 0 {
		return nil, cli.Usagef("no such mutant")
	}
	return list, nil
}

// strategy tries to kill one mutant.
type strategy func(mutants.Mutant) (results.Mutant, error)

// strategy returns the function that tries each mutant. If the command only confirms the recorded
// kills (--record without --survivors and without flags that change the seeds), a mutant that no
// seed has ever killed is first tried with its recorded test or schedule. In all other cases seeds
// are tried first.
func (c *mutantsCmd) strategy(
	a *mutation.Analysis, known map[string]results.Mutant, rates map[string]results.KillRate,
) strategy {
	onlyChecks := c.Record && !c.Survivors && c.options() == ""
	return func(m mutants.Mutant) (results.Mutant, error) {
		if onlyChecks && known[m.Name].KilledBy != "" && rates[m.Name].Kills == 0 {
			return a.TryHeaderFirst(m)
		}
		return a.Try(m)
	}
}

// tryAll tries all mutants in parallel and calls done with each result, one call at a time. If a
// patch or test does not build, the other mutants are still tried. An interrupt or an error from
// done stops all work.
func (c *mutantsCmd) tryAll(
	p *program, try strategy, list []mutants.Mutant, done func(results.Mutant) error,
) (failure error) {
	progress, stop := p.progress(len(list), "mutants")
	defer stop()
	var mu sync.Mutex
	var group sync.WaitGroup
	for range workers(c.Workers) {
		group.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			for len(list) > 0 && failure == nil {
				m := list[0]
				list = list[1:]
				mu.Unlock()
				r, err := try(m)
				mu.Lock()
				if failure = cmp.Or(failure, p.ctx.Err()); failure != nil {
					return
				}
				if r.Name = m.Name; err != nil {
					p.say("%s: %v", m.Name, err)
				}
				failure = done(r)
				progress.Add(1)
			}
		})
	}
	group.Wait()
	return failure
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
	for _, m := range list {
		r := found[m.Name]
		r.Name = m.Name
		last.Mutants = append(last.Mutants, r)
		if !m.Harmless {
			last.Counts[r.Status()]++
		} else if r.Oracle != "" {
			last.FalseAlarms = append(last.FalseAlarms, m.Name)
			p.say("%s is harmless, but failed with %s", m.Name, r.Evidence())
		}
		if rate := rates[m.Name]; r.Flags == "" && r.Oracle == "" && rate.HasFallen(r.Runs()) {
			last.Regressions = append(last.Regressions, m.Name)
			p.say("%s was killed by %d of %d earlier runs, but now by none of %d",
				m.Name, rate.Kills, rate.Runs, r.Runs())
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
	case last.Counts[results.Survived] > 0 || len(last.Regressions) > 0:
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
