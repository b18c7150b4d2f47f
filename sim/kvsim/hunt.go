package kvsim

import (
	"context"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/build"
	"github.com/kvorum/kvorum/sim/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

type huntCmd struct {
	Patch string `required:"" placeholder:"FILE" help:"Unified diff that plants the bug. Paths begin with a/ and are relative to the project, or continue with a dependency's import path."`
	Out   string `placeholder:"FILE" help:"File for the schedule of the seed that found the bug (default: it is not written). An existing schedule is replaced. The film is written beside it."`
	many  `embed:""`

	Without []string `sep:"," placeholder:"ORACLE,..." help:"Checks to switch off, to see whether the others find the bug too (names: kvsim oracles)."`
}

// oraclesExist returns an error for an unknown name, which would otherwise have no effect.
func oraclesExist(names []string) error {
	for _, name := range names {
		if !slices.ContainsFunc(sim.Oracles(), func(o sim.Oracle) bool { return o.ID == name }) {
			return cli.Usagef("there is no oracle %q: kvsim oracles lists them", name)
		}
	}
	return nil
}

// Run looks for a seed that finds the bug of one patch.
func (c *huntCmd) Run(p *program) error {
	text, err := os.ReadFile(c.Patch)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	campaign, err := c.campaign()
	if err != nil {
		return err
	}
	if err := oraclesExist(c.Without); err != nil {
		return err
	}
	campaign.Without = c.Without
	if c.Out != "" {
		if err := lab.MayWriteSchedule(c.Out); err != nil {
			return cli.UsageError{Err: err}
		}
	}
	k, err := c.search(p, text, campaign)
	if err != nil {
		return err
	}
	if err := c.report(p, k); err != nil {
		return err
	}
	return p.finish(k, huntVerdict(k))
}

// search runs seeds until one finds the bug, and shows the progress.
func (c *huntCmd) search(p *program, patch []byte, campaign lab.Campaign) (lab.HuntResult, error) {
	h, err := p.hunter()
	if err != nil {
		return lab.HuntResult{}, err
	}
	defer h.close()
	bar := newBar(p.stderr, campaign.Size(), "seeds")
	defer bar.Exit()
	h.say = func(format string, args ...any) {
		_ = bar.Clear() // the build prints its own lines
		p.say(format, args...)
	}
	campaign.Done = func(*schedule.Schedule, *sim.Result) bool {
		_ = bar.Add(1)
		return true
	}
	return h.hunt(c.Patch, c.Patch, patch, campaign)
}

// report prints the result and the commands to look at it. It writes the schedule if --out is
// given.
func (c *huntCmd) report(p *program, k lab.HuntResult) error {
	if !k.Killed {
		p.say("\nnone of the %d seeds found the bug", k.Seeds)
		if k.UndecidedSeeds > 0 {
			p.say("%d of them were undecided, so they say nothing about the bug", k.UndecidedSeeds)
		}
		return nil
	}
	p.say("\nfound by seed %d: %s", *k.Seed, listed(k.Oracles))
	if c.Out == "" {
		p.say("to look at it: %s run --seed %d --patch %s%s", p.name, *k.Seed, c.Patch, c.runFlags.options())
		return nil
	}
	if err := lab.WriteSchedule(c.Out, k.Schedule); err != nil {
		return err
	}
	p.writeFilm(c.Out, k.Film)
	p.say("run it again:    %s replay %s --patch %s", p.name, c.Out, c.Patch)
	p.say("make it shorter: %s shrink %s --patch %s", p.name, c.Out, c.Patch)
	return nil
}

// huntVerdict is the verdict on the search, which the exit code follows: a search is good when it
// finds the planted bug. Kill.Verdict is about the program with the patch.
func huntVerdict(k lab.HuntResult) sim.Verdict {
	switch {
	case k.Killed:
		return sim.Good
	case k.Verdict == sim.Good:
		return sim.Failed
	}
	return k.Verdict
}

// goodUnlessInterrupted: an interrupted command has not shown that everything is good.
func (p *program) goodUnlessInterrupted() sim.Verdict {
	if p.ctx.Err() != nil {
		return sim.Undecided
	}
	return sim.Good
}

// hunter holds the program without a patch. It is loaded only after a seed has failed. fine keeps
// its results, because all searches of one command use the same seeds.
type hunter struct {
	p     *program
	root  string
	plain func() (*lab.Lab, error)
	kept  *lab.Lab
	fine  map[uint64]bool // by seed
	say   func(format string, args ...any)

	combined map[string]bool // names of the patches that the plain program can switch on
	shrink   time.Duration   // time limit for making each schedule shorter; 0: do not try
}

func (p *program) hunter() (*hunter, error) {
	root, err := lab.Root()
	if err != nil {
		return nil, cli.UsageError{Err: err}
	}
	h := &hunter{p: p, root: root, fine: map[uint64]bool{}, say: p.say}
	h.plain = sync.OnceValues(func() (*lab.Lab, error) {
		l, err := lab.New(p.ctx, lab.Config{Build: build.Config{Root: root, Say: h.say}, Engine: p.engine})
		h.kept = l
		return l, err
	})
	return h, nil
}

// plainPasses reports whether the program without a patch passes a schedule that failed with one.
// Only one call at a time is allowed.
func (h *hunter) plainPasses(s *schedule.Schedule) (bool, error) {
	if fine, known := h.fine[s.Seed]; known {
		return fine, nil
	}
	l, err := h.plain()
	if err != nil {
		return false, err
	}
	r := l.Run(h.p.ctx, s, sim.Options{})
	if h.p.ctx.Err() != nil { // an interrupted run says nothing
		return false, nil
	}
	h.fine[s.Seed] = lab.Passes(r)
	if !h.fine[s.Seed] {
		h.say("seed %d does not count: without the patch its verdict is %s", s.Seed, r.Reason())
	}
	return h.fine[s.Seed], nil
}

// passes is like plainPasses, for schedules that were changed: many of them have the same seed, so
// results are not kept.
func (h *hunter) passes() (func(*schedule.Schedule) bool, error) {
	l, err := h.plain()
	return func(s *schedule.Schedule) bool {
		return lab.Passes(l.Run(h.p.ctx, s, sim.Options{})) && h.p.ctx.Err() == nil
	}, err
}

func (h *hunter) close() {
	if h.kept != nil {
		_ = h.kept.Close()
	}
}

// hunt looks for a seed that finds the bug. name is used in the output; path is the file of the
// patch, or "" if it has none.
func (h *hunter) hunt(name, path string, text []byte, c lab.Campaign) (lab.HuntResult, error) {
	if h.combined[name] {
		k, err := lab.Hunt(h.p.ctx, h.kept.With(name), h.plainPasses, c)
		k.Patch = name
		return k, err
	}
	patched, err := h.p.patchedLab(name, text, h.say)
	if err != nil {
		return lab.HuntResult{}, err
	}
	defer patched.Close()
	k, err := lab.Hunt(h.p.ctx, patched, h.plainPasses, c)
	k.Patch = name
	if k.Killed && path != "" {
		k.Schedule.Patch = lab.PatchOf(path, text)
	}
	if k.Killed && h.shrink > 0 {
		passes, err := h.passes()
		if err != nil {
			return k, err
		}
		ctx, cancel := context.WithTimeout(h.p.ctx, h.shrink)
		defer cancel()
		k.Small = lab.SmallOf(patched.Shrink(ctx, k.Schedule, lab.Shrinking{Oracle: k.Oracles[0], Passes: passes}), k.Oracles[0])
	}
	return k, err
}
