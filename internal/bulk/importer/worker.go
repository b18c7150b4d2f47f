package importer

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/bulk"
)

// importLinger is how long a batch that is not full waits for another line.
const importLinger = 2 * time.Millisecond

// importWorker stores the lines of its keys in batches. A batch never holds a key twice, and the
// next batch is sent only after the previous one is done. So the lines of one key are stored in
// order, even if some must be sent again.
type importWorker struct {
	job   *Job
	lines <-chan importLine
	held  *importLine // already read, but did not fit into the previous batch
}

func (w *importWorker) run(ctx context.Context) error {
	for {
		batch, open := w.collect(ctx)
		if len(batch) > 0 {
			if err := w.store(ctx, batch); err != nil {
				return err
			}
		}
		if ctx.Err() != nil || (!open && w.held == nil) {
			return nil
		}
	}
}

// collect gathers lines until the batch is full, a key repeats, or no line arrives for
// importLinger.
func (w *importWorker) collect(ctx context.Context) (batch []importLine, open bool) {
	size, keys := 0, map[string]bool{}
	take := func(line importLine) (full bool) {
		size += len(line.key) + len(line.value)
		if keys[string(line.key)] || (len(batch) > 0 && size > bulk.BatchBytes) {
			w.held = &line
			return true
		}
		keys[string(line.key)] = true
		batch = append(batch, line)
		return len(batch) >= w.job.options.Batch
	}
	if w.held != nil {
		held := *w.held
		w.held = nil
		take(held)
	}
	linger := time.NewTimer(importLinger)
	defer linger.Stop()
	for {
		var lingerEnded <-chan time.Time
		if len(batch) > 0 {
			lingerEnded = linger.C
		}
		select {
		case line, ok := <-w.lines:
			if !ok {
				return batch, false
			}
			if take(line) {
				return batch, true
			}
			linger.Reset(importLinger)
		case <-lingerEnded:
			return batch, true
		case <-ctx.Done():
			return nil, true
		}
	}
}

// store sends a batch until each line is stored or permanently refused.
func (w *importWorker) store(ctx context.Context, left []importLine) error {
	progress := time.Now()
	for round := 0; ; round++ {
		results, err := w.send(ctx, left)
		if bulk.TooMuch(err) {
			if half := len(left) / 2; half > 0 {
				if err := w.store(ctx, left[:half]); err != nil || ctx.Err() != nil {
					return err
				}
				return w.store(ctx, left[half:])
			}
			results, err = w.sendOne(ctx, left[0])
		}
		if bulk.IsPermanent(err) {
			return err
		}
		again, cause := w.sortResults(left, results)
		if len(again) == 0 {
			return nil
		}
		if len(again) < len(left) {
			progress, round = time.Now(), 0
		}
		left = again
		if ctx.Err() != nil { // the job reports the cause
			return nil
		}
		w.job.sayWhyItWaits(ctx, cause, err, time.Since(progress))
		if time.Since(progress) > w.job.options.RetryFor {
			reason := bulk.DetailOf(cause)
			if err != nil {
				reason = err.Error()
			}
			return fmt.Errorf("nothing could be stored for %s: %s", w.job.options.RetryFor, reason)
		}
		bulk.BackOff(ctx, round)
	}
}

// sortResults marks lines as stored or refused, and returns the lines that must be sent again.
// cause is the first failure among these lines. It is the informative failure, because later
// results may say only that an earlier line is missing.
func (w *importWorker) sortResults(
	lines []importLine, results []client.Result,
) (again []importLine, cause client.Result) {
	for i, line := range lines {
		r := results[i]
		switch {
		// A lane's lines are executed in order, so a line that was passed has been stored.
		case r.Outcome == wire.Applied, bulk.FailureOf(r).Code == wire.CodeWriteIDPassed:
			w.finish(line, false)
		case r.Outcome == wire.NotApplied && bulk.IsRefused(bulk.FailureOf(r).Status):
			w.job.refuse(line, bulk.DetailOf(r))
			w.finish(line, true)
		default:
			if r.Outcome == wire.Unknown && !line.unknown {
				line.unknown = true
				w.job.unknownLines.Add(1)
			}
			if bulk.FailureOf(cause).Status == 0 {
				cause = r
			}
			again = append(again, line)
		}
	}
	return again, cause
}

// finish records that a line is stored or permanently refused.
func (w *importWorker) finish(line importLine, refused bool) {
	if line.unknown {
		w.job.unknownLines.Add(-1)
	}
	w.job.tracker.done(line.sequence, refused)
}

// send stores lines with one request. A large value is sent alone by PUT, which allows the largest
// values.
func (w *importWorker) send(ctx context.Context, lines []importLine) ([]client.Result, error) {
	if len(lines) == 1 && len(lines[0].value) > bulk.BatchBytes {
		return w.sendOne(ctx, lines[0])
	}
	operations := make([]client.Op, len(lines))
	for i, line := range lines {
		operations[i] = client.OpPut(string(line.key), line.value, w.optionsOf(line)...)
	}
	return w.job.kv.Batch(ctx, operations, client.OnlyThisCall())
}

func (w *importWorker) sendOne(ctx context.Context, line importLine) ([]client.Result, error) {
	_, err := w.job.kv.Put(ctx, string(line.key), line.value, append(w.optionsOf(line), client.OnlyThisCall())...)
	return []client.Result{{Outcome: client.OutcomeOf(err), Err: err}}, nil
}

func (w *importWorker) optionsOf(line importLine) []client.Option {
	options := []client.Option{client.WriteID(w.writeID(line))}
	if line.ttl > 0 {
		options = append(options, client.TTL(bulk.TTLOf(line.ttl)))
	}
	if !line.deadline.IsZero() {
		options = append(options, client.ExpiresAt(line.deadline))
	}
	return options
}

// writeID returns the write id of a line. The writer stands for the line's lane, and the number is
// the line number. There is no nonce, because a resumed import must compute the same ids.
func (w *importWorker) writeID(line importLine) wire.WriteID {
	return wire.WriteID{Writer: w.job.firstWriter + uint64(line.lane), Number: uint64(line.number)}
}

// firstWriterOf returns the writer of the first lane of the import with the given id. It is at
// least 1 and at most 2^63, so that adding a lane never gives 0.
func firstWriterOf(importID string) uint64 {
	hash := sha256.Sum256([]byte(importID))
	return binary.BigEndian.Uint64(hash[:])>>1 + 1
}
