package kvsim

import (
	"slices"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/internal/oracles"
	"github.com/kvorum/kvorum/sim/schedule"
)

type huntCmd struct {
	Patch string `required:"" placeholder:"FILE" help:"Unified diff with the bug. Paths begin with a/ and are relative to the project, or continue with a dependency's import path."`
	Out   string `placeholder:"FILE" help:"File for the schedule of the seed that found the bug (default: it is not written). An existing schedule is replaced. The trace viewer is written beside it."`
	many  `embed:""`

	Without []string `sep:"," placeholder:"ORACLE,..." help:"Checks to switch off, to see whether the others find the bug too (names: kvsim oracles)."`
}

// oraclesExist returns an error for an unknown name, which would otherwise have no effect.
func oraclesExist(names []string) error {
	for _, name := range names {
		if !slices.ContainsFunc(oracles.All(), func(o oracles.Oracle) bool { return o.ID == name }) {
			return cli.Usagef("there is no oracle %q: kvsim oracles lists them", name)
		}
	}
	return nil
}

// Run looks for a seed that finds the bug of one patch.
func (c *huntCmd) Run(p *program) error {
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
	p.say("hunting %s with the seeds %d-%d", c.Patch, campaign.From, campaign.To)
	l, patch, err := patched{c.Patch}.lab(p)
	if err != nil {
		return err
	}
	defer l.Close()
	k, err := p.hunt(l, campaign)
	if err != nil {
		return err
	}
	if k.Patch = c.Patch; k.Killed {
		k.Schedule.Patch = patch
	}
	if err := c.report(p, l, k); err != nil {
		return err
	}
	return p.finish(k)
}

// hunt runs seeds until one finds the bug. The program without the patch is built only after a seed
// has failed.
func (p *program) hunt(l *lab.Lab, campaign lab.Campaign) (lab.HuntResult, error) {
	progress, stop := p.progress(campaign.Size(), "seeds")
	defer stop()
	campaign.Done = func(s *schedule.Schedule, r *sim.Result) bool {
		if progress.Add(1); r.Verdict == sim.Undecided {
			p.say("seed %d: %s", s.Seed, r.Reason())
		}
		return true
	}
	return lab.Hunt(p.ctx, l, func(s *schedule.Schedule) (bool, error) {
		plain, err := p.lab()
		if err != nil {
			return false, err
		}
		defer plain.Close()
		return p.passes(plain, s), nil
	}, campaign)
}

// passes reports whether a schedule that failed with a patch passes without the patch.
func (p *program) passes(plain *lab.Lab, s *schedule.Schedule) bool {
	r := plain.Run(p.ctx, s, cluster.Options{})
	if !lab.Passes(r) {
		p.say("seed %d does not count: without the patch its verdict is %s", s.Seed, r.Reason())
	}
	return lab.Passes(r) && p.ctx.Err() == nil
}

// report prints the result and the commands to look at it. It writes the schedule if --out is
// given.
func (c *huntCmd) report(p *program, l *lab.Lab, k lab.HuntResult) error {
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
	p.writeViewer(l, lab.Task{Schedule: k.Schedule, Without: c.Without}, c.Out, nil)
	p.say("run it again:    %s replay %s --patch %s", p.name, c.Out, c.Patch)
	p.say("make it shorter: %s shrink %s --patch %s", p.name, c.Out, c.Patch)
	return nil
}

// goodUnlessInterrupted returns Good, or Undecided if the command was interrupted and so has not
// checked everything.
func (p *program) goodUnlessInterrupted() sim.Verdict {
	if p.ctx.Err() != nil {
		return sim.Undecided
	}
	return sim.Good
}
