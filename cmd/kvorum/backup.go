package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/atomicfile"
	"github.com/kvorum/kvorum/internal/bulk"
	"github.com/kvorum/kvorum/internal/bulk/restore"
	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/store"
)

type backupCmd struct {
	Create backupCreateCmd `cmd:"" default:"withargs" help:"Write the state of all keys at one moment to a file, while the cluster is in use."`
	Verify backupVerifyCmd `cmd:"" help:"Check that a backup is complete and undamaged."`
}

// Help is shown by 'kvorum backup --help'.
func (*backupCmd) Help() string {
	return `A backup holds all keys as they were at one moment.

    kvorum backup FILE             # write all keys to FILE, while the cluster is in use
    kvorum backup --partial FILE   # the same without the shards that do not answer
    kvorum backup verify FILE      # check that FILE is complete and undamaged
    kvorum restore FILE            # restore it into an empty cluster`
}

type backupCreateCmd struct {
	File       string `arg:"" help:"The file to write; - is standard output."`
	Force      bool   `help:"Replace FILE if it exists."`
	Partial    bool   `help:"Leave out shards that do not answer. The file says what it lacks."`
	connection `embed:""`
}

// Run takes a backup.
func (c *backupCreateCmd) Run(p *program) error {
	file := backupFile{c.File, c.Force}
	if err := file.check(); err != nil {
		return err
	}
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	take := kv.Backup
	if c.Partial {
		take = kv.PartialBackup
	}
	var taken *archive.Reader
	if err := file.write(p, func(to io.Writer) error {
		return take(p.ctx, func(in io.Reader) (err error) {
			taken, err = readBackup(p, io.TeeReader(in, to), "backing up", "keys written", -1)
			return err
		})
	}); err != nil {
		return err
	}
	return describeBackup(file.report(p), taken)
}

// backupFile is where a backup is written.
type backupFile struct {
	path       string // - is standard output
	mayReplace bool
}

// write writes the backup by calling content. The file is created only if content succeeds.
func (f backupFile) write(p *program, content func(io.Writer) error) error {
	if f.path == "-" {
		return content(p.stdout)
	}
	err := atomicfile.WriteFrom(f.path, 0o600, func(to io.Writer) error {
		if err := content(to); err != nil {
			return err
		}
		return f.check() // another backup may have written it meanwhile
	})
	switch {
	case err == nil:
		return nil
	case errors.Is(err, atomicfile.ErrNotDurable):
		return fmt.Errorf("%s: %w", f.path, err)
	case p.ctx.Err() != nil:
		return errors.New("interrupted; no backup was written")
	}
	return fmt.Errorf("no backup was written: %w", err)
}

// report returns the stream for messages about the backup: standard error if the backup itself goes
// to standard output, and otherwise standard output.
func (f backupFile) report(p *program) io.Writer {
	if f.path == "-" {
		return p.stderr
	}
	return p.stdout
}

// check returns an error if the path exists, unless it is a regular file and --force is given.
func (f backupFile) check() error {
	if f.path == "-" {
		return nil
	}
	info, err := os.Stat(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return cli.Usagef("%s is not a regular file; - writes to standard output", f.path)
	case !f.mayReplace:
		return fmt.Errorf("%s exists: give another name, or --force to replace it", f.path)
	}
	return nil
}

// readBackup reads a backup to its end and shows the progress. It returns an error if the backup is
// incomplete or damaged.
func readBackup(p *program, in io.Reader, doing, done string, size int64) (*archive.Reader, error) {
	r, err := archive.NewReader(in)
	if err != nil {
		return nil, err
	}
	return r, bulk.ReadEntries(r, newMeter(p.stderr, doing, done, size), func(wire.Entry) {})
}

func describeBackup(out io.Writer, r *archive.Reader) error {
	_, err := fmt.Fprintf(out, "%s of cluster %s as of %s, %s\n",
		counted(r.Count(), "key"), r.Header.Cluster, r.Header.Time.Format(time.RFC3339), byteSize(r.Bytes()))
	describeLoss(out, &r.Header)
	return err
}

type backupVerifyCmd struct {
	File string `arg:"" help:"The backup; - is standard input."`
}

// Run checks a backup.
func (c *backupVerifyCmd) Run(p *program) error {
	in, size, err := openInput(p, c.File)
	if err != nil {
		return err
	}
	defer in.Close()
	r, err := readBackup(p, in, "checking", "keys checked", size)
	if err != nil {
		return fmt.Errorf("%s: %w", c.File, err)
	}
	if r.Header.HighestRevision > wire.MaxBaseRevision-store.RestoreStep {
		return fmt.Errorf("%s is undamaged, but cannot be restored: %w", c.File, restore.ErrRevisionsTooHigh)
	}
	if r.Header.Loss.IsPartial() {
		return errors.Join(describeBackup(p.stdout, r),
			fmt.Errorf("%s is undamaged, but partial: only 'kvorum restore --partial' takes it", c.File))
	}
	if len(r.Header.Loss.StaleShards) > 0 {
		fmt.Fprint(p.stdout, "the backup is undamaged, but may lack writes: ")
	} else {
		fmt.Fprint(p.stdout, "the backup is complete and undamaged: ")
	}
	return describeBackup(p.stdout, r)
}
