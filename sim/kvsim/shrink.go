package kvsim

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

type shrinkCmd struct {
	Path   string        `arg:"" help:"Directory of a failing run, or a schedule file."`
	Oracle string        `help:"The check that must still fail (default: the first one that failed in the run)."`
	For    time.Duration `default:"15m" help:"How long to try (default ${default})."`
	Runs   int           `placeholder:"N" help:"Maximum number of runs (default: no limit but the time). With a limit that is reached in time, the result is the same on every host."`
	Out    string        `placeholder:"FILE" help:"File for the shorter schedule. Its trace viewer is written beside it. An existing schedule is replaced (default: shrunk.json in the directory of the run, or PATH.shrunk.json for a schedule file)."`
	patched
}

// Run looks for a shorter schedule with the same failure.
func (c *shrinkCmd) Run(p *program) error {
	s, err := c.schedule(p)
	if err != nil {
		return err
	}
	l, patch, err := c.lab(p)
	if err != nil {
		return err
	}
	defer l.Close()
	if c.Oracle == "" {
		outcome, _ := l.Do(p.ctx, lab.Task{Schedule: s}) // Do returns no error for a task that writes no file
		oracles := outcome.Result.Oracles()
		if len(oracles) == 0 {
			return cli.Usagef("%s does not fail, so there is nothing to make shorter", c.Path)
		}
		c.Oracle = oracles[0]
	}
	how := lab.Shrinking{Oracle: c.Oracle, Runs: c.Runs, Log: p.say}
	if patch != nil {
		plain, err := p.lab()
		if err != nil {
			return err
		}
		defer plain.Close()
		s.Patch, how.Passes = patch, func(s *schedule.Schedule) bool { return p.passes(plain, s) }
	}
	ctx, cancel := context.WithTimeout(p.ctx, c.For)
	defer cancel()
	return c.report(p, l, l.Shrink(ctx, s, how), patch)
}

// schedule checks the arguments, sets the default of --out, and reads the schedule.
func (c *shrinkCmd) schedule(p *program) (*schedule.Schedule, error) {
	s, err := lab.ReadSchedule(c.Path)
	if err != nil {
		return nil, cli.UsageError{Err: err}
	}
	if c.Oracle != "" {
		if err := oraclesExist([]string{c.Oracle}); err != nil {
			return nil, err
		}
	}
	if _, err := c.madeWith(p, c.Path, s); err != nil {
		return nil, err
	}
	if c.Out == "" {
		c.Out = filepath.Join(c.Path, lab.ShrunkFile)
		if info, err := os.Stat(c.Path); err == nil && !info.IsDir() {
			c.Out = c.Path + ".shrunk.json"
		}
	}
	if err := lab.MayWriteSchedule(c.Out); err != nil {
		return nil, cli.UsageError{Err: err}
	}
	return s, nil
}

// report writes the shorter schedule and says how to run it.
func (c *shrinkCmd) report(p *program, l *lab.Lab, small lab.Shrunk, patch *lab.Patch) error {
	if small.Result == nil {
		return cli.Usagef("the check %q does not fail: name another one with --oracle", c.Oracle)
	}
	if err := lab.WriteSchedule(c.Out, small.Schedule); err != nil {
		return err
	}
	p.say("%s: %d faults, %d operations, after %d runs in %s: %s",
		c.Oracle, len(small.Schedule.Faults), small.Operations, small.Runs, small.Duration.Round(time.Second), c.Out)
	p.printFailures(small.Result.Failures)
	p.writeViewer(l, lab.Task{Schedule: small.Schedule, Until: c.Oracle}, c.Out, small.Result.Viewer)
	p.say("run it again: %s replay %s%s", p.name, c.Out, option(patch))
	if small.Unrepeatable && p.ctx.Err() != nil {
		// the run without the patch was interrupted, so it proves nothing
		p.say("interrupted: the schedule was not tried without the patch")
		return cli.ExitError{Code: exitUndecided}
	}
	if small.Unrepeatable {
		return fmt.Errorf(
			"the program without the patch fails with %s too, so the patch is not the cause of this failure", c.Out)
	}
	return nil
}
