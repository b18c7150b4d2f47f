package kvsim

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

// patched is the flag of commands that can run kvorum with a patch.
type patched struct {
	Patch string `placeholder:"FILE" help:"Build the nodes, the clients and the checks with this unified diff, as for hunt (default: none)."`
}

// lab builds the programs and returns the patch that they were built with, or nil.
func (c patched) lab(p *program) (*lab.Lab, *lab.Patch, error) {
	if c.Patch == "" {
		l, err := p.lab()
		return l, nil, err
	}
	text, err := os.ReadFile(c.Patch)
	if err != nil {
		return nil, nil, cli.UsageError{Err: err}
	}
	config, err := p.labConfig()
	if err != nil {
		return nil, nil, err
	}
	l, err := lab.NewPatched(p.ctx, config, text)
	if broken, ok := errors.AsType[*lab.BuildError](err); ok {
		return nil, nil, cli.Usagef("%s %w", c.Patch, broken.Err)
	}
	return l, lab.PatchOf(c.Patch, text), err
}

// madeWith returns the result in the directory of an earlier run, or nil if path is a schedule
// file. If the run or the schedule was made with a patch, the user must give the patch again,
// because the programs would differ without it. To skip the comparison with a run's patch, the user
// can name the file schedule.json in the run's directory.
func (c patched) madeWith(p *program, path string, s *schedule.Schedule) (*lab.Record, error) {
	before, err := lab.ReadResult(path)
	switch {
	// there is nothing to compare with
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR):
		return nil, c.sameAs(p, path, s.Patch, "remove \"patch\" from the file to run it without the patch")
	case err != nil:
		return nil, cli.UsageError{Err: err}
	}
	err = c.sameAs(p, path, before.Patch,
		"name "+filepath.Join(path, lab.ScheduleFile)+", which can be run with any program")
	if err == nil && c.Patch != "" && before.Patch == nil {
		p.say("%s was made without a patch, so this is a different program", path)
	}
	return before, err
}

// sameAs compares the patch on the command line with made, the patch with which the file or
// directory was made. If the patch is missing, the error message suggests otherwise as an
// alternative.
func (c patched) sameAs(p *program, path string, made *lab.Patch, otherwise string) error {
	switch {
	case made == nil:
	case c.Patch == "":
		return cli.Usagef("%s was made with a patch: give it again with --patch %s, or %s", path, made.Path, otherwise)
	default:
		if text, err := os.ReadFile(c.Patch); err == nil && lab.PatchOf(c.Patch, text).SHA256 != made.SHA256 {
			p.say("%s was made with another patch (%s as it was then, SHA-256 %s), so this is a different program",
				path, made.Path, made.SHA256)
		}
	}
	return nil
}

type workerCmd struct{}

// Run runs one task for a patched lab. It ignores the first interrupt, which the lab's process
// handles.
func (workerCmd) Run(p *program) error {
	return lab.Work(context.WithoutCancel(p.ctx), p.engine, os.Stdin, p.stdout)
}
