package main

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/bulk"
	"github.com/kvorum/kvorum/internal/bulk/importer"
	"github.com/kvorum/kvorum/internal/cli"
)

type importCmd struct {
	File       string        `arg:"" help:"The file; - is standard input. Each line is JSON as 'kvorum list --json' prints it: {\"key\":...,\"value\":...}, or key_base64 and value_base64 for any bytes."`
	Lines      bool          `help:"Each line is a key, and its line number (from 1) is the value. A carriage return at its end is removed; empty lines are skipped."`
	Progress   string        `placeholder:"FILE" help:"Record the progress in this file, so that the same command resumes after an interruption."`
	Parallel   int           `default:"8" help:"Requests at a time (default ${default})."`
	Batch      int           `default:"500" help:"Lines per request, 1 to 10000 (default ${default})."`
	RetryFor   time.Duration `default:"2m" help:"Give up when nothing could be stored for this long (default ${default})."`
	connection `embed:""`
}

// Help is shown by 'kvorum import --help'.
func (*importCmd) Help() string {
	return `Lines of one key are stored in their order. An invalid line, such as one whose key is too long, is
reported and skipped, and the exit code is 1. If the command is interrupted or gives up, the exit code is 1, or 3 if
the outcome of some lines is unknown. With --progress the same command then resumes.

    kvorum list --json > all.json
    kvorum import all.json --progress all.progress
    printf '%s\n' Ada Eve | kvorum import --lines -`
}

// Run imports the file.
func (c *importCmd) Run(p *program) error {
	if c.Parallel < 1 || c.Parallel > 1000 || c.Batch < 1 || c.Batch > 10000 {
		return cli.Usagef("--parallel goes from 1 to 1000, --batch from 1 to 10000")
	}
	state, err := importer.LoadState(c.Progress, c.Lines, c.Parallel)
	if err != nil {
		return err
	}
	kv, err := c.open(func(config *client.Config) {
		state.RequireCluster(config)
		config.Timeout += bulk.TransferTime
	})
	if err != nil {
		return err
	}
	defer kv.Close()
	in, size, err := openInput(p, c.File)
	if err != nil {
		return err
	}
	defer in.Close()
	job, err := importer.NewJob(p.ctx, kv, in, state, importer.Options{
		Lines:    c.Lines,
		Progress: c.Progress,
		Parallel: c.Parallel,
		Batch:    c.Batch,
		RetryFor: c.RetryFor,
	})
	if err != nil {
		return err
	}
	if state.Line > 0 {
		fmt.Fprintf(p.stderr, "resuming after line %d, as %s says\n", state.Line, c.Progress)
	}
	started := time.Now()
	failure := job.Run(p.ctx, newMeter(p.stderr, "importing", "lines stored", size))
	return c.report(p, job.State(), state, time.Since(started), failure)
}

// openInput opens a file, or standard input for -. The size is -1 if it is not known.
func openInput(p *program, path string) (in io.ReadCloser, size int64, err error) {
	if path == "-" {
		return io.NopCloser(p.input()), -1, nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return file, -1, nil // a pipe, say: it may have no size
	}
	return file, info.Size(), nil
}

// report prints the counts on standard output and returns what went wrong as the error.
func (c *importCmd) report(p *program, now, before importer.State, took time.Duration, failure error) error {
	stored, refused := now.Stored-before.Stored, now.Refused-before.Refused
	fmt.Fprintf(p.stdout, "%s stored in %s (%.0f/s), %d refused",
		counted(stored, "line"), took.Round(10*time.Millisecond), float64(stored)/took.Seconds(), refused)
	if before.Line > 0 {
		fmt.Fprintf(p.stdout, "; %d stored, %d refused with the earlier runs", now.Stored, now.Refused)
	}
	fmt.Fprintln(p.stdout)
	switch {
	case failure != nil && c.Progress != "":
		return fmt.Errorf("import stopped; all is stored up to line %d, run the same command again to continue: %w",
			now.Line, failure)
	case failure != nil:
		return fmt.Errorf("import stopped; all is stored up to line %d (with --progress FILE the command could "+
			"resume from there): %w", now.Line, failure)
	case refused > 0:
		return fmt.Errorf("%s refused", counted(refused, "line was", "lines were"))
	}
	return nil
}
