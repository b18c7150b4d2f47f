package restore

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/store"
)

// A restored cluster starts its revisions at the time of the restore, in microseconds since 1970.
// No shard executes a million writes per second, so revisions grow more slowly than this clock. The
// new revisions are therefore higher than those of all earlier clusters, even if these kept running
// after the backup. The clock reaches wire.MaxBaseRevision in the year 2112.

// toleratedClockSkew is how far the time of a backup may be ahead of this machine's clock.
const toleratedClockSkew = time.Minute

// ErrRevisionsTooHigh means that new revisions would exceed wire.MaxBaseRevision.
var ErrRevisionsTooHigh = errors.New("revisions would get too high for JavaScript: give a lower --revisions-above, " +
	"or move the keys with 'kvorum import', which gives new revisions")

// baseRevisionFor returns the revision from which the restored cluster counts. above is the
// operator's lower bound; 0: none. The lowest bits come from the backup's checksum, so that an
// interrupted restore cannot be continued with a different backup.
func baseRevisionFor(header *archive.Header, sha256 string, now time.Time, above uint64) (uint64, error) {
	sum, err := strconv.ParseUint(sha256[:10], 16, 64)
	if err != nil {
		return 0, err
	}
	const limit = wire.MaxBaseRevision - store.RestoreStep
	clock := uint64(now.UnixMicro())
	if clock > limit {
		clock = 0
	}
	lowest := max(clock, above, header.HighestRevision)
	if lowest > limit {
		return 0, ErrRevisionsTooHigh
	}
	if above == 0 && (clock <= header.HighestRevision || now.Add(toleratedClockSkew).Before(header.Time)) {
		return 0, fmt.Errorf("this machine's clock (%s) does not fit the backup (%s, revisions up to %d), "+
			"so fencing tokens could repeat: correct the clock, or give --revisions-above; nothing was restored",
			now.UTC().Format(time.RFC3339), header.Time.Format(time.RFC3339), header.HighestRevision)
	}
	return lowest + (sum-lowest)%store.RestoreStep, nil
}

// awaitClock waits until the clock has passed a base revision that was derived from it, which takes
// about a second at most. Without the wait, the next restore could get a lower base revision.
func awaitClock(ctx context.Context, revision uint64) {
	if ahead := time.Until(time.UnixMicro(int64(revision))); ahead <= store.RestoreStep*time.Microsecond {
		await.Sleep(ctx, ahead)
	}
}
