package restore

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/store"
)

// The clusters write half a million times a second to one slot, and each is lost after a moment.
func TestEachRestoreExceedsAllEarlierRevisions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backup, highest := archive.Header{Time: time.Now(), HighestRevision: 7}, uint64(7)
		var last store.Revision
		for i := range 100 {
			isSame := i%3 > 0
			if !isSame {
				backup = archive.Header{Time: time.Now(), HighestRevision: highest}
			}
			revision, err := baseRevisionFor(&backup, fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, backup))),
				time.Now(), 0)
			if err != nil || revision < highest || store.Revision(revision).Continues(last) != isSame {
				t.Fatalf("restore %d counts from %d, the one before from %d up to %d: %v",
					i, revision, last, highest, err)
			}
			awaitClock(t.Context(), revision)
			time.Sleep(2 * time.Millisecond)
			last, highest = store.Revision(revision), revision+1000
		}
	})
}

func TestRestoreNeedsClockOrLowerBound(t *testing.T) {
	taken := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		years          int // that the clock is ahead of the backup
		highest, above uint64
		isRefused      bool
	}{
		"clock is behind":            {-1, 7, 0, true},
		"clock is behind, bound":     {-70, 7, 3e15, false},
		"clock is far ahead":         {100, 7, 0, true},
		"clock is far ahead, bound":  {100, 7, 100, false},
		"revisions are ahead":        {1, 3e15, 0, true},
		"revisions are ahead, bound": {1, 3e15, 1, false},
		"bound is too high":          {1, 7, 1 << 53, true},
	} {
		revision, err := baseRevisionFor(&archive.Header{Time: taken, HighestRevision: c.highest}, "0123456789",
			taken.AddDate(c.years, 0, 0), c.above)
		if (err != nil) != c.isRefused ||
			(err == nil && (revision < max(c.highest, c.above) || revision > wire.MaxBaseRevision)) {
			t.Errorf("%s: %d, %v", name, revision, err)
		}
	}
}
