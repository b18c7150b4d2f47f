package workload

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/await"
	lin "github.com/kvorum/kvorum/linearizability"
)

// If Config.Backups is set, a client that is not bound takes a backup once in backupIn turns, on
// average.
const backupIn = 20

// backupTurns decides when a client takes a backup. It has its own random generator, so that
// enabling backups does not change the client's other operations.
type backupTurns struct {
	random   *rand.Rand
	restored bool // the keys were restored before
}

func newBackupTurns(c Config, number int, restored bool) backupTurns {
	return backupTurns{rand.New(rand.NewPCG(c.Seed, uint64(number)|1<<33)), restored}
}

// backupStep takes a backup if it is time for one, and reports whether it did.
func (w *worker) backupStep() bool {
	switch {
	case w.isBound:
		return false
	case w.Backups && w.backups.random.IntN(backupIn) == 0:
		// Take two backups in a row. A node cannot block writes again right after a backup, so the
		// second backup begins while writes continue.
		for range 2 {
			w.executeWithin(w.OperationTimeout, w.nextBackup())
		}
	case w.backups.restored && w.backups.random.IntN(backupIn) == 0:
		w.restoreLate()
	default:
		return false
	}
	return true
}

// nextBackup returns the operation that represents a backup in the history: a snapshot listing. Its
// prefix is one byte shorter than that of ordinary listings, so by default it covers all keys.
func (w *worker) nextBackup() *lin.Operation {
	key := w.Keys[w.backups.random.IntN(len(w.Keys))]
	return &lin.Operation{
		Client:  w.number,
		Kind:    lin.List,
		Listing: &lin.Listing{Snapshot: true, Prefix: key[:min(len(key), w.PrefixBytes-1)]},
	}
}

// backup takes a backup. It may be interrupted, but must never contain wrong data.
func (w *worker) backup(ctx context.Context, o *lin.Operation) error {
	o.Listing.Items = nil
	err := w.client.Backup(ctx, func(in io.Reader) error { return readBackup(in, o.Listing) })
	if errors.Is(err, archive.ErrDamaged) {
		w.reportUnexpected(BackupContents.errorf("backup: %v", err))
	}
	if err == nil {
		o.Output.Result = lin.OK
		return nil
	}
	if e := (*client.Error)(nil); !errors.As(err, &e) {
		return &client.Error{Operation: "backup", Outcome: wire.NotApplied, Err: err}
	}
	return err
}

func readBackup(in io.Reader, into *lin.Listing) error {
	r, err := archive.NewReader(in)
	if err != nil {
		return err
	}
	for {
		entry, err := r.Next()
		if errors.Is(err, io.EOF) {
			slices.SortFunc(into.Items, func(a, b lin.Item) int { return strings.Compare(a.Key, b.Key) })
			return nil
		}
		if err != nil {
			return err
		}
		if key := string(entry.Key); strings.HasPrefix(key, into.Prefix) && !IsOfApplication(key) {
			into.Items = append(into.Items, lin.Item{Key: key, Value: string(entry.Value), Revision: entry.Revision})
		}
	}
}

const (
	// restoreTime is the timeout of the restore, for which all other clients wait. No other
	// operation takes longer.
	restoreTime = 11 * time.Second

	restoreBaseRevision = 1 << 41
	restoredRevision    = 100 // the key with index i is restored with revision restoredRevision+i
)

// restoreLines returns the operations that restore every second key.
func restoreLines(keys []string) (lines []wire.BatchOperation) {
	for i := 0; i < len(keys); i += 2 {
		lines = append(lines, wire.BatchOperation{
			Op:           "restore",
			Key:          []byte(keys[i]),
			Value:        []byte("restored:" + keys[i]),
			Revision:     restoredRevision + uint64(i),
			BaseRevision: restoreBaseRevision,
		})
	}
	return lines
}

// restore performs the restore if Config.Restore is set. It uses a separate client, which ends
// before the other clients begin.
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

// restoreAll sends the whole batch repeatedly, until all keys are restored or ctx ends.
func (w *worker) restoreAll(ctx context.Context, lines []wire.BatchOperation) bool {
	prepared := false
	for ctx.Err() == nil {
		if !prepared {
			err := w.client.PrepareRestore(ctx, restoreBaseRevision)
			if errors.Is(err, client.ErrConflict) {
				w.reportUnexpected(RestoreOnce.errorf("an empty cluster refused a restore: %v", err))
				return false
			}
			prepared = err == nil
		}
		if prepared && w.allRestored(ctx, lines) {
			return true
		}
		await.Sleep(ctx, 50*time.Millisecond)
	}
	return false
}

func (w *worker) allRestored(ctx context.Context, lines []wire.BatchOperation) bool {
	results, err := sendBatch(ctx, w.client, lines)
	all := err == nil
	for _, r := range results {
		if r.Status == http.StatusConflict {
			w.reportUnexpected(RestoreOnce.errorf("a restore was refused, and nobody else had written: %s",
				r.Problem.Detail))
		}
		all = all && r.Outcome == wire.Applied
	}
	return all
}

// restoreLate resends a restore that finished long ago, as if the network had delivered a delayed
// copy of the request. The copy must not restore any key.
func (w *worker) restoreLate() {
	ctx, cancel := context.WithTimeout(context.Background(), w.OperationTimeout)
	defer cancel()
	lines := restoreLines(w.Keys)
	results, _ := sendBatch(ctx, w.client, lines) // without an answer there is nothing to check
	for i, r := range results {
		if r.Status == http.StatusCreated {
			w.reportUnexpected(RestoreOnce.errorf("a late copy of a restore brought %q back", lines[i].Key))
		}
	}
}
