package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/wire"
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
	return `The cluster must be empty, and nobody else may write to it until the command has ended. It may have any number of
shards. Keys get the revisions that they had, and access tokens are valid again.
If the command is interrupted or gives up, run it again to resume.`
}

// Run restores a backup. It reads the file twice, so that it writes nothing before the whole backup
// is verified.
func (c *restoreCmd) Run(p *program) error {
	if c.Parallel < 1 || c.Parallel > 1000 {
		return cli.Usagef("--parallel goes from 1 to 1000")
	}
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	file, size, err := openTwice(p, c.File)
	if err != nil {
		return err
	}
	defer file.Close()
	job := &restoreJob{cmd: c, kv: kv}
	checked, err := archive.NewReader(file)
	if err == nil {
		err = readEntries(p, checked, "checking", "keys checked", size, func(wire.Entry) {})
	}
	if err != nil {
		return fmt.Errorf("%s: %w; nothing was restored", c.File, err)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	if err := job.prepare(p, checked); err != nil {
		return err
	}
	started := time.Now()
	err = job.run(p, file, size, checked.SHA256())
	if p.ctx.Err() != nil {
		return errors.New("interrupted; run the same command again to go on")
	}
	if err != nil {
		return fmt.Errorf("restore stopped: %w", err)
	}
	if err := job.checkUndisturbed(p); err != nil {
		return err
	}
	// Last, so that applications cannot use a cluster that has only some of the keys.
	for _, token := range checked.Header.Tokens {
		if err := kv.RestoreToken(p.ctx, token); err != nil {
			return fmt.Errorf("all keys are stored, but not all access tokens; run the same command again: %w", err)
		}
		fmt.Fprintf(p.stderr, "the access token %q is valid again\n", token.Name)
	}
	return p.confirm("%s restored in %s\n", counted(checked.Count(), "key"), time.Since(started).Round(10*time.Millisecond))
}

// openTwice is openInput for what is read twice. What can be read only once, such as standard
// input, is copied to a temporary file, which Close removes.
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
		return nil, 0, fmt.Errorf("a backup from a pipe needs a temporary file: %w; set TMPDIR to a directory with space for it, such as /data in a container", err)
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

// restoreJob stores the keys of a backup. Their order does not matter, and a key may be sent again:
// the servers recognize it.
type restoreJob struct {
	cmd          *restoreCmd
	kv           *client.Client
	baseRevision uint64
	stored       atomic.Int64
}

// prepare makes the cluster ready for the keys, unless the backup must not be restored there.
func (j *restoreJob) prepare(p *program, backup *archive.Reader) (err error) {
	describeLoss(p.stderr, &backup.Header)
	if backup.Header.Loss.IsPartial() && !j.cmd.Partial {
		return errors.New("the backup is partial: give --partial to restore it without the missing keys; nothing was restored")
	}
	if err := j.checkTokenNames(p.ctx, backup.Header.Tokens); err != nil {
		return err
	}
	if j.baseRevision, err = baseRevisionFor(&backup.Header, backup.SHA256(), time.Now(), j.cmd.RevisionsAbove); err != nil {
		return err
	}
	awaitClock(p.ctx, j.baseRevision)
	return j.kv.PrepareRestore(p.ctx, j.baseRevision)
}

// checkTokenNames returns an error if the cluster has other tokens with the same names.
func (j *restoreJob) checkTokenNames(ctx context.Context, tokens []wire.Token) error {
	if len(tokens) == 0 {
		return nil
	}
	present, err := j.kv.Tokens(ctx)
	for _, other := range present {
		if slices.ContainsFunc(tokens, func(t wire.Token) bool { return t.Name == other.Name && t.ID != other.ID }) {
			return fmt.Errorf("the cluster and the backup have different tokens named %q: revoke the cluster's with 'kvorum token revoke'; nothing was restored", other.Name)
		}
	}
	return err
}

func (j *restoreJob) run(p *program, in io.Reader, size int64, sha256 string) error {
	ctx, cancel := context.WithCancelCause(p.ctx)
	defer cancel(nil)
	batches := make(chan []wire.BatchOperation)
	var workers sync.WaitGroup
	for range j.cmd.Parallel {
		workers.Go(func() {
			for batch := range batches {
				if err := j.store(ctx, batch); err != nil {
					cancel(err)
				}
			}
		})
	}
	meter := newMeter(p.stderr, "restoring", "keys stored", size)
	offset, err := j.feed(ctx, in, sha256, batches, func(offset int64) {
		meter.show(progressState{Stored: j.stored.Load(), Offset: offset})
	})
	close(batches)
	workers.Wait()
	meter.end(progressState{Stored: j.stored.Load(), Offset: offset})
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// feed reads the backup and passes its keys on in batches.
func (j *restoreJob) feed(ctx context.Context, in io.Reader, sha256 string, batches chan<- []wire.BatchOperation, show func(offset int64)) (int64, error) {
	r, err := archive.NewReader(in)
	if err != nil {
		return 0, err
	}
	var batch []wire.BatchOperation
	size, shown := 0, time.Now()
	send := func() error {
		select {
		case batches <- batch:
			batch, size = nil, 0
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	for {
		entry, err := r.Next()
		if errors.Is(err, io.EOF) && r.SHA256() != sha256 {
			err = errors.New("the file was changed meanwhile")
		}
		if errors.Is(err, io.EOF) {
			return r.Bytes(), send()
		}
		if err != nil {
			return r.Bytes(), err
		}
		if size += len(entry.Key) + len(entry.Value); len(batch) == restoreBatch || (len(batch) > 0 && size > importBatchBytes) {
			if err := send(); err != nil {
				return r.Bytes(), err
			}
			size = len(entry.Key) + len(entry.Value)
		}
		batch = append(batch, wire.BatchOperation{Op: "restore", Key: entry.Key, Value: entry.Value, TTL: entry.TTL, ExpiresAt: entry.ExpiresAt, Revision: entry.Revision, BaseRevision: j.baseRevision})
		if time.Since(shown) > meterPause {
			shown = time.Now()
			show(r.Bytes())
		}
	}
}

// restoreBatch is the number of keys in one request.
const restoreBatch = 500

// store sends a batch until each key is stored.
func (j *restoreJob) store(ctx context.Context, left []wire.BatchOperation) error {
	progress := time.Now()
	for round := 0; len(left) > 0; round++ {
		results, err := j.kv.Batch(ctx, left)
		if half := len(left) / 2; tooMuch(err) && half > 0 {
			if err := j.store(ctx, left[:half]); err != nil {
				return err
			}
			return j.store(ctx, left[half:])
		}
		if isPermanent(err) || tooMuch(err) {
			return err
		}
		again, reason, refused := j.sort(left, results)
		if refused != nil {
			return refused
		}
		if err != nil {
			reason = err.Error()
		}
		if len(again) < len(left) {
			progress, round = time.Now(), 0
		}
		left = again
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if time.Since(progress) > j.cmd.RetryFor {
			return fmt.Errorf("nothing could be stored for %s; run the same command again to go on: %s", j.cmd.RetryFor, reason)
		}
		if len(left) > 0 {
			backOff(ctx, round)
		}
	}
	return nil
}

// sort returns the keys that must be sent again, and why. refused is the error for a key that
// cannot be stored.
func (j *restoreJob) sort(batch []wire.BatchOperation, results []wire.BatchResult) (again []wire.BatchOperation, reason string, refused error) {
	for i, operation := range batch {
		r := results[i]
		switch {
		case r.Outcome == wire.Applied:
			j.stored.Add(1)
		case r.Outcome == wire.NotApplied && (isRefused(r.Status) || r.Status == http.StatusConflict):
			return nil, "", fmt.Errorf("key %q: %s", operation.Key, detailOf(r))
		default:
			again, reason = append(again, operation), detailOf(r)
		}
	}
	return again, reason, nil
}
