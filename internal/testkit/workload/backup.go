package workload

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/archive"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/wire"
)

// With backups, a client that is not bound takes a backup in one of backupIn turns.
const backupIn = 20

// backupTurns decides when a client takes a backup. It has its own random numbers, so that the
// other operations of the client stay the same.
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
		// A node can't block writes again at once for the next backup, so the second one begins
		// while writes continue.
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

// nextBackup returns a listing of keys at one moment. It lists all keys. If listings use prefixes
// longer than one byte, it lists the keys whose prefix is one byte shorter.
func (w *worker) nextBackup() *lin.Operation {
	key := w.Keys[w.backups.random.IntN(len(w.Keys))]
	return &lin.Operation{Client: w.number, Kind: lin.List, Listing: &lin.Listing{Snapshot: true, Prefix: key[:min(len(key), w.PrefixBytes-1)]}}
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
