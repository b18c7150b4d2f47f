// Package restore stores the keys and access tokens of a backup in an empty cluster, through the
// client. It implements 'kvorum restore'. The servers' side is in internal/backup.
package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/bulk"
)

// Options are the settings of a restore. 'kvorum restore --help' describes the first four.
type Options struct {
	Parallel       int // requests at a time
	RetryFor       time.Duration
	Partial        bool // accept a backup that lacks shards
	RevisionsAbove uint64

	// NewMeter returns the meter for one pass over a backup of size bytes; -1: unknown.
	NewMeter func(doing, done string, size int64) bulk.Meter
	// Printable formats a key for an error message.
	Printable func(key string) string
	// TokenRestored is called for each access token that is valid again.
	TokenRestored func(name string)
}

// Job stores the keys of a backup. Their order does not matter, and a key may be sent again:
// the servers recognize it.
type Job struct {
	options      Options
	backup       *archive.Reader
	kv           *client.Client
	baseRevision uint64
	stored       atomic.Int64
}

// NewJob returns the job for a backup that has been read to its end, and so is verified.
func NewJob(kv *client.Client, backup *archive.Reader, options Options) *Job {
	return &Job{options: options, backup: backup, kv: kv}
}

// Prepare makes the cluster ready for the keys, unless the backup must not be restored there.
func (j *Job) Prepare(ctx context.Context) (err error) {
	backup := j.backup
	if backup.Header.Loss.IsPartial() && !j.options.Partial {
		return errors.New(
			"the backup is partial: give --partial to restore it without the missing keys; nothing was restored")
	}
	if err := j.checkTokenNames(ctx, backup.Header.Tokens); err != nil {
		return err
	}
	j.baseRevision, err = baseRevisionFor(&backup.Header, backup.SHA256(), time.Now(), j.options.RevisionsAbove)
	if err != nil {
		return err
	}
	awaitClock(ctx, j.baseRevision)
	return j.kv.PrepareRestore(ctx, j.baseRevision)
}

// checkTokenNames returns an error if the cluster has other tokens with the same names.
func (j *Job) checkTokenNames(ctx context.Context, tokens []wire.Token) error {
	if len(tokens) == 0 {
		return nil
	}
	present, err := j.kv.Tokens(ctx)
	for _, other := range present {
		if slices.ContainsFunc(tokens, func(t wire.Token) bool { return t.Name == other.Name && t.ID != other.ID }) {
			return fmt.Errorf("the cluster and the backup have different tokens named %q: "+
				"revoke the cluster's with 'kvorum token revoke'; nothing was restored", other.Name)
		}
	}
	return err
}

// Run stores the keys and then the access tokens, after Prepare. in is the same backup again, from
// its beginning, and has size bytes.
func (j *Job) Run(ctx context.Context, in io.Reader, size int64) error {
	err := j.storeKeys(ctx, in, size, j.backup.SHA256())
	if ctx.Err() != nil {
		return errors.New("interrupted; run the same command again to continue")
	}
	if err != nil {
		return fmt.Errorf("restore stopped: %w", err)
	}
	if err := j.checkUndisturbed(ctx); err != nil {
		return err
	}
	// Restore the tokens last, so that applications cannot use a cluster that has only some of the
	// keys.
	for _, token := range j.backup.Header.Tokens {
		if err := j.kv.RestoreToken(ctx, token); err != nil {
			return fmt.Errorf("all keys are stored, but not all access tokens; run the same command again: %w", err)
		}
		j.options.TokenRestored(token.Name)
	}
	return nil
}

func (j *Job) storeKeys(ctx context.Context, in io.Reader, size int64, sha256 string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	batches := make(chan []client.Op)
	var workers sync.WaitGroup
	for range j.options.Parallel {
		workers.Go(func() {
			for batch := range batches {
				if err := j.store(ctx, batch); err != nil {
					cancel(err)
				}
			}
		})
	}
	meter := j.options.NewMeter("restoring", "keys stored", size)
	offset, err := j.feed(ctx, in, sha256, batches, func(offset int64) {
		meter.Show(j.stored.Load(), offset)
	})
	close(batches)
	workers.Wait()
	meter.End(j.stored.Load(), offset)
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// feed reads the backup and passes its keys on in batches.
func (j *Job) feed(
	ctx context.Context, in io.Reader, sha256 string, batches chan<- []client.Op, show func(offset int64),
) (int64, error) {
	r, err := archive.NewReader(in)
	if err != nil {
		return 0, err
	}
	var batch []client.Op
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
		size += len(entry.Key) + len(entry.Value)
		if len(batch) == restoreBatch || (len(batch) > 0 && size > bulk.BatchBytes) {
			if err := send(); err != nil {
				return r.Bytes(), err
			}
			size = len(entry.Key) + len(entry.Value)
		}
		batch = append(batch, client.OpRestore(client.Item{
			Key:       string(entry.Key),
			Value:     entry.Value,
			Revision:  entry.Revision,
			ExpiresIn: bulk.TTLOf(entry.TTL),
			ExpiresAt: entry.ExpiresAt,
		}, j.baseRevision))
		if time.Since(shown) > bulk.MeterPause {
			shown = time.Now()
			show(r.Bytes())
		}
	}
}

// restoreBatch is the number of keys in one request.
const restoreBatch = 500

// store sends a batch until each key is stored.
func (j *Job) store(ctx context.Context, left []client.Op) error {
	progress := time.Now()
	for round := 0; len(left) > 0; round++ {
		results, err := j.kv.Batch(ctx, left)
		if half := len(left) / 2; bulk.TooMuch(err) && half > 0 {
			if err := j.store(ctx, left[:half]); err != nil {
				return err
			}
			return j.store(ctx, left[half:])
		}
		if bulk.IsPermanent(err) || bulk.TooMuch(err) {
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
		if time.Since(progress) > j.options.RetryFor {
			return fmt.Errorf("nothing could be stored for %s; run the same command again to continue: %s",
				j.options.RetryFor, reason)
		}
		if len(left) > 0 {
			bulk.BackOff(ctx, round)
		}
	}
	return nil
}

// sort returns the keys that must be sent again, and why. refused is the error for a key that
// cannot be stored.
func (j *Job) sort(
	batch []client.Op, results []client.Result,
) (again []client.Op, reason string, refused error) {
	for i, operation := range batch {
		r := results[i]
		switch status := bulk.FailureOf(r).Status; {
		case r.Outcome == wire.Applied:
			j.stored.Add(1)
		case r.Outcome == wire.NotApplied && (bulk.IsRefused(status) || status == http.StatusConflict):
			return nil, "", fmt.Errorf("key %q: %s", operation.Key(), bulk.DetailOf(r))
		default:
			again, reason = append(again, operation), bulk.DetailOf(r)
		}
	}
	return again, reason, nil
}
