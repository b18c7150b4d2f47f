package kvsim

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/astmutants"
	"github.com/kvorum/kvorum/sim/build"
	"github.com/kvorum/kvorum/sim/lab"
	"github.com/kvorum/kvorum/sim/mutants"
)

type mutantsCmd struct {
	Only     string `placeholder:"REGEXP" help:"Only patches whose name contains this text, or matches this regular expression."`
	Class    string `help:"Only patches of a class: raft, disk, read, outcome, store."`
	Harmless bool   `help:"Use the patches that plant no bug. Checks that fail with them are wrong."`
	AST      int    `name:"ast" placeholder:"N" help:"Instead of the patches, plant N bugs by rules, such as a changed comparison."`
	ASTSeed  uint64 `name:"ast-seed" default:"1" help:"Seed that selects the bugs of --ast (default ${default})."`
	Seeds    string `default:"1-1000" placeholder:"A-B" help:"Seeds to run for each patch (default ${default})."`
	Quick    bool   `help:"Compile all patches into one program, and end each run at its first failure. A seed then gives another run than with --patch."`
	Workers  int    `help:"Number of parallel runs (default: one per core)."`
	Out      string `placeholder:"DIR" help:"Folder for the schedules that found a bug (default: they are not written). A folder that kvsim wrote before is replaced."`

	Shrink time.Duration `help:"Time to spend on making each of these schedules shorter (default: do not try)."`

	runFlags `embed:""`
}

// Run looks for the bug of each patch with the same settings and prints a table of the results.
func (c *mutantsCmd) Run(p *program) error {
	campaign, err := many{c.Seeds, c.Workers, c.runFlags}.campaign()
	if err != nil {
		return err
	}
	h, err := p.hunter()
	if err != nil {
		return err
	}
	defer h.close()
	h.shrink = c.Shrink
	list, err := c.list(p, h.root)
	if err != nil {
		return err
	}
	if c.Quick {
		campaign.Until = sim.AnyOracle
		if err := c.combine(h); err != nil {
			return err
		}
	}
	if err := c.folder(h); err != nil {
		return err
	}
	hunts, err := c.huntAll(h, list, campaign)
	if err != nil {
		return err
	}
	huntTable(p.stderr, hunts)
	if c.Shrink > 0 {
		shrinkTable(p.stderr, hunts)
	}
	if slices.ContainsFunc(hunts, c.isWrong) {
		return p.finish(hunts, sim.Failed)
	}
	return p.finish(hunts, p.goodUnlessInterrupted())
}

// combine gives the hunter one program with all patches. That includes those which were not asked
// for, so that a result does not depend on --only.
func (c *mutantsCmd) combine(h *hunter) error {
	if c.Out != "" || c.Shrink > 0 || c.AST > 0 {
		return cli.Usagef("--quick cannot be used with --out, --shrink or --ast")
	}
	patches := map[string][]byte{}
	for _, m := range slices.Concat(mutants.List(), mutants.Harmless()) {
		patches[m.Name] = []byte(m.Patch)
	}
	l, leftOut, err := lab.NewCombined(h.p.ctx, lab.Config{Build: build.Config{Root: h.root, Say: h.say}, Engine: h.p.engine, Patched: true}, patches)
	if err != nil {
		return err
	}
	h.kept, h.combined = l, map[string]bool{}
	h.plain = func() (*lab.Lab, error) { return l, nil }
	for _, name := range slices.Sorted(maps.Keys(patches)) {
		if h.combined[name] = leftOut[name] == nil; !h.combined[name] {
			h.say("%s needs a program of its own: %v", name, leftOut[name])
		}
	}
	return nil
}

// huntAll returns the results of the patches that were tried before an interruption.
func (c *mutantsCmd) huntAll(h *hunter, list []mutants.Mutant, campaign lab.Campaign) ([]lab.HuntResult, error) {
	hunts := []lab.HuntResult{} // never nil, so that JSON has [] and not null
	for i, m := range list {
		h.p.say("%d/%d %s", i+1, len(list), m.Name)
		k, err := h.hunt(m.Name, m.Path, []byte(m.Patch), campaign)
		if err != nil {
			return nil, err
		}
		if err := c.keep(k); err != nil {
			return nil, err
		}
		h.p.say("  found by %s after %d seeds, %.0f CPU s: %s", seedOf(k), k.Seeds, k.CPU, listed(k.Oracles))
		if s := k.Small; s != nil {
			h.p.say("  shorter schedule for %s: %d faults, %d operations, %d bytes, after %d runs in %.0f s", s.Oracle, s.Faults, s.Operations, s.Bytes, s.Runs, s.Seconds)
		}
		k.Film = nil // save memory: there are more than 100 bugs
		hunts = append(hunts, k)
		if h.p.ctx.Err() != nil {
			break
		}
	}
	return hunts, nil
}

// isWrong reports whether a planted bug was not found, or a check failed with a harmless patch. An
// interrupted search proves nothing.
func (c *mutantsCmd) isWrong(k lab.HuntResult) bool {
	return k.Killed == c.Harmless && k.Verdict != sim.Undecided
}

// folder creates the output folder, in place of an earlier one. It builds the program first, so
// that a failed build deletes nothing.
func (c *mutantsCmd) folder(h *hunter) error {
	if c.Out == "" {
		return nil
	}
	if err := lab.OfHunts().MayMake(c.Out); err != nil {
		return cli.UsageError{Err: err}
	}
	if _, err := h.plain(); err != nil {
		return err
	}
	if err := lab.OfHunts().Make(c.Out); err != nil {
		return cli.UsageError{Err: err}
	}
	return nil
}

// keep writes the schedule that found the bug, and the shorter one, into the folder.
func (c *mutantsCmd) keep(k lab.HuntResult) error {
	if c.Out == "" || !k.Killed {
		return nil
	}
	// the names of AST mutants contain a path and a line number
	name := filepath.Join(c.Out, strings.NewReplacer("/", "-", ":", "-").Replace(k.Patch))
	err := lab.WriteSchedule(name+".json", k.Schedule)
	if err == nil && k.Small != nil {
		err = lab.WriteSchedule(name+".small.json", k.Small.Schedule)
	}
	return err
}

// seedOf returns the seed that found the bug, as text.
func seedOf(k lab.HuntResult) string {
	if !k.Killed {
		return "none"
	}
	return fmt.Sprintf("seed %d", *k.Seed)
}

func (c *mutantsCmd) list(p *program, root string) (list []mutants.Mutant, err error) {
	only, err := regexp.Compile(c.Only)
	if err != nil {
		return nil, cli.Usagef("--only: %v", err)
	}
	all := mutants.List()
	switch {
	case c.Harmless:
		all = mutants.Harmless()
	case c.AST > 0:
		drawn, err := astmutants.Draw(p.ctx, root, c.ASTSeed, c.AST)
		if err != nil {
			return nil, err
		}
		all = nil
		for _, m := range drawn {
			all = append(all, mutants.Mutant{Name: m.Name, Class: "ast", Patch: m.Patch})
		}
	}
	for _, m := range all {
		if (c.Class == "" || m.Class == c.Class) && only.MatchString(m.Name) {
			list = append(list, m)
		}
	}
	if len(list) == 0 {
		return nil, cli.Usagef("no such mutant")
	}
	return list, nil
}
