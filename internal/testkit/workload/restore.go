package workload

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/client"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/wire"
)

const (
	// restoreTime limits the restore. All other clients wait for it. It is the longest operation.
	restoreTime = 11 * time.Second

	restoreSlotRevision = 1 << 41
	restoredRevision    = 100 // of the first key, and so on
)

// restoreLines returns the operations that restore every second key.
func restoreLines(keys []string) (lines []wire.BatchOperation) {
	for i := 0; i < len(keys); i += 2 {
		lines = append(lines, wire.BatchOperation{Op: "restore", Key: []byte(keys[i]), Value: []byte("restored:" + keys[i]),
			Revision: restoredRevision + uint64(i), SlotRevision: restoreSlotRevision})
	}
	return lines
}

// restore uses a separate client, which ends before the others begin.
func (c Config) restore(ctx context.Context, r Recorder) (done bool, err error) {
	if !c.Restore {
		return false, nil
	}
	w, err := newWorker(c, c.First, false, r)
	if err != nil {
		return false, err
	}
	defer w.client.Close()
	return w.restore(ctx), nil
}

// restore restores keys as 'kvorum restore' does, before other clients write. In the history they
// are puts whose revisions are known in advance. It reports whether all keys were restored.
func (w *worker) restore(ctx context.Context) bool {
	lines := restoreLines(w.Keys)
	operations, numbers := make([]*lin.Operation, len(lines)), make([]uint64, len(lines))
	for i, line := range lines {
		operations[i] = &lin.Operation{Kind: lin.Put, Key: string(line.Key), Client: w.number, Outcome: lin.Unknown,
			Input: lin.Input{Value: string(line.Value), IdempotencyKey: lin.RestoreKey}}
		numbers[i] = w.recorder.Called(operations[i])
	}
	ctx, cancel := context.WithTimeout(ctx, restoreTime)
	defer cancel()
	done := w.restoreAll(ctx, lines)
	for i, o := range operations {
		if done {
			o.Outcome, o.Output = lin.Applied, lin.Output{Result: lin.OK, Revision: lines[i].Revision}
		}
		w.recorder.Returned(numbers[i], o)
	}
	return done
}

// restoreAll sends all keys again until all are restored or ctx ends.
func (w *worker) restoreAll(ctx context.Context, lines []wire.BatchOperation) bool {
	prepared := false
	for ctx.Err() == nil {
		if !prepared {
			err := w.client.PrepareRestore(ctx, restoreSlotRevision)
			if errors.Is(err, client.ErrConflict) {
				w.reportUnexpected(RestoreOnce.errorf("an empty cluster refused a restore: %v", err))
				return false
			}
			prepared = err == nil
		}
		if prepared && w.allRestored(ctx, lines) {
			return true
		}
		wait := time.NewTimer(50 * time.Millisecond)
		select {
		case <-ctx.Done():
		case <-wait.C:
		}
		wait.Stop()
	}
	return false
}

func (w *worker) allRestored(ctx context.Context, lines []wire.BatchOperation) bool {
	results, err := w.client.Batch(ctx, lines)
	all := err == nil
	for _, r := range results {
		if r.Status == http.StatusConflict {
			w.reportUnexpected(RestoreOnce.errorf("a restore was refused, and nobody else had written: %s", r.Problem.Detail))
		}
		all = all && r.Outcome == wire.Applied
	}
	return all
}

// restoreLate repeats a restore that has finished long ago, like a network that delivers a delayed
// copy. It must not restore any key.
func (w *worker) restoreLate() {
	ctx, cancel := context.WithTimeout(context.Background(), w.OperationTimeout)
	defer cancel()
	lines := restoreLines(w.Keys)
	results, _ := w.client.Batch(ctx, lines) // without an answer there is nothing to check
	for i, r := range results {
		if r.Status == http.StatusCreated {
			w.reportUnexpected(RestoreOnce.errorf("a late copy of a restore brought %q back", lines[i].Key))
		}
	}
}
