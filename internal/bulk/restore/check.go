package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/bulk"
)

// checkUndisturbed returns an error if a client has written to the cluster since the restore began.
// A shard that a client has written to refuses further restored keys, but that goes unnoticed if
// the shard had already received all its keys. Such a shard also refuses PrepareRestore, so calling
// it again detects the write.
func (j *Job) checkUndisturbed(ctx context.Context) error {
	err := j.kv.PrepareRestore(ctx, j.baseRevision)
	if errors.Is(err, client.ErrConflict) {
		return fmt.Errorf("a client wrote to the cluster during the restore (%s): restore into a new cluster",
			j.describeWrites(ctx))
	}
	if err != nil {
		return fmt.Errorf("all keys are stored, but it is unknown whether a client wrote meanwhile; "+
			"run the same command again to find out: %w", err)
	}
	return nil
}

// describeWrites reads all keys of the cluster and tells which ones clients have written.
func (j *Job) describeWrites(ctx context.Context) string {
	var written []string // the first few
	count := 0
	err := j.kv.Backup(ctx, func(in io.Reader) error {
		now, err := archive.NewReader(in)
		if err != nil {
			return err
		}
		return bulk.ReadEntries(now, j.options.NewMeter("looking for other writes", "keys checked",
			-1), func(entry wire.Entry) {
			if entry.Revision <= j.baseRevision {
				return
			}
			if count++; count <= 3 {
				written = append(written, j.options.Printable(string(entry.Key)))
			}
		})
	})
	switch {
	case err != nil:
		return fmt.Sprintf("its keys are not known: %v", err)
	case count == 0:
		return "keys were deleted"
	case count > len(written):
		written = append(written, fmt.Sprintf("%d more", count-len(written)))
	}
	return "written: " + strings.Join(written, ", ")
}
