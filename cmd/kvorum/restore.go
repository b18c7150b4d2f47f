package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/bulk"
	"github.com/kvorum/kvorum/internal/bulk/restore"
	"github.com/kvorum/kvorum/internal/cli"
)

type restoreCmd struct {
	File           string        `arg:"" help:"The backup; - is standard input."`
	Parallel       int           `default:"8" help:"Requests at a time (default ${default})."`
	RetryFor       time.Duration `default:"2m" help:"Give up when nothing could be stored for this long (default ${default})."`
	Partial        bool          `help:"Accept a backup that lacks shards."`
	RevisionsAbove uint64        `placeholder:"N" help:"Make new revisions and fencing tokens higher than N. Needed only if a clock is or was wrong."`
	connection     `embed:""`
}

// Help is shown by 'kvorum restore --help'.
func (*restoreCmd) Help() string {
	return `The cluster must be empty, and nobody else may write to it until the command has ended. It may have any
number of shards. Keys get the revisions that they had, and access tokens are valid again. If the command is
interrupted or gives up, run it again to resume.`
}

// Run restores a backup. It reads the file twice, so that it writes nothing before the whole backup
// is verified.
func (c *restoreCmd) Run(p *program) error {
	if c.Parallel < 1 || c.Parallel > 1000 {
		return cli.Usagef("--parallel goes from 1 to 1000")
	}
	kv, err := c.open(func(config *client.Config) { config.Timeout += bulk.TransferTime })
	if err != nil {
		return err
	}
	defer kv.Close()
	file, size, err := openTwice(p, c.File)
	if err != nil {
		return err
	}
	defer file.Close()
	checked, err := readBackup(p, file, "checking", "keys checked", size)
	if err != nil {
		return fmt.Errorf("%s: %w; nothing was restored", c.File, err)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	describeLoss(p.stderr, &checked.Header)
	job := restore.NewJob(kv, checked, c.options(p))
	if err := job.Prepare(p.ctx); err != nil {
		return err
	}
	started := time.Now()
	if err := job.Run(p.ctx, file, size); err != nil {
		return err
	}
	return p.confirm("%s restored in %s\n",
		counted(checked.Count(), "key"), time.Since(started).Round(10*time.Millisecond))
}

func (c *restoreCmd) options(p *program) restore.Options {
	return restore.Options{
		Parallel:       c.Parallel,
		RetryFor:       c.RetryFor,
		Partial:        c.Partial,
		RevisionsAbove: c.RevisionsAbove,
		NewMeter: func(doing, done string, size int64) bulk.Meter {
			return newMeter(p.stderr, doing, done, size)
		},
		Printable:     func(key string) string { return printable(key, isTerminal(p.stderr)) },
		TokenRestored: func(name string) { fmt.Fprintf(p.stderr, "the access token %q is valid again\n", name) },
	}
}

// openTwice is like openInput, but returns a file that can be read twice. Input that can be read
// only once, such as standard input, is copied to a temporary file, which Close removes.
func openTwice(p *program, path string) (file io.ReadSeekCloser, size int64, err error) {
	in, size, err := openInput(p, path)
	if err != nil {
		return nil, 0, err
	}
	if file, ok := in.(*os.File); ok && size >= 0 {
		return file, size, nil
	}
	defer in.Close()
	spool, err := os.CreateTemp("", "kvorum-restore-*")
	if err != nil {
		return nil, 0, fmt.Errorf("a backup from a pipe needs a temporary file: %w; set TMPDIR to a directory with "+
			"space for it, such as /data in a container", err)
	}
	copied := temporaryFile{spool}
	if size, err = io.Copy(spool, in); err == nil {
		_, err = spool.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, 0, errors.Join(err, copied.Close())
	}
	return copied, size, nil
}

type temporaryFile struct{ *os.File }

// Close removes the file.
func (f temporaryFile) Close() error { return errors.Join(f.File.Close(), os.Remove(f.Name())) }
