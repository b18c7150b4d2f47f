package collect

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
)

// Views are a view of each shard. Their methods fail with wire.CodeBackupDisturbed or
// wire.CodeSnapshotDisturbed if the views may not be of one moment.
type Views interface {
	// Open opens the views by linearizable reads. It may be called again after Close.
	Open(context.Context) error
	// Recheck reads each shard again, linearizably, and fails if its view is out of date.
	Recheck(context.Context) error
	// Close releases the views that are open, also after Open has failed.
	Close()
}

// ErrNeedsWrites, joined with the error of disturbed views, says that they stay disturbed until the
// hold ends.
var ErrNeedsWrites = errors.New("a log entry is needed first")

// MaxAttempts is how often Retry tries.
const MaxAttempts = 8

const (
	firstPause       = 10 * time.Millisecond // after the first failed attempt; doubles each time
	firstPauseInHold = time.Millisecond      // the same between the collects of one hold
	collectingTime   = holdTimeout / 4       // no collect begins later in a hold
)

// Once is one double collect. If it succeeds, the views are open, and are the state at the moment
// between its two steps.
func Once(ctx context.Context, views Views) error {
	err := views.Open(ctx)
	if err == nil {
		err = views.Recheck(ctx)
	}
	if err != nil {
		views.Close()
	}
	return err
}

// Collect repeats Once while the shards come to rest: transactions that have begun still end during
// a hold. If one leader does not hold its writes, the others are not kept waiting for that.
func (h Hold) Collect(ctx context.Context, views Views) error {
	for pause, begun := firstPauseInHold, time.Now(); ; pause *= 2 {
		err := Once(ctx, views)
		if errors.Is(err, ErrNeedsWrites) {
			return err
		}
		if !IsDisturbed(err) || !h.byAll || time.Since(begun)+pause > collectingTime || !await.Sleep(ctx, pause) {
			return err
		}
	}
}

// Retry calls try, with the numbers from 1 to MaxAttempts, while it is disturbed or a node is
// overloaded. It returns the last error.
func Retry(ctx context.Context, try func(attempt int) error) error {
	for attempt, pause := 1, firstPause; ; attempt, pause = attempt+1, 2*pause {
		err := try(attempt)
		again := IsDisturbed(err) || hasCode(err, wire.CodeOverloaded)
		if !again || attempt == MaxAttempts || !await.Sleep(ctx, pause) {
			return err
		}
	}
}

// IsDisturbed reports whether err, which may be nil, says that views were not of one moment.
func IsDisturbed(err error) bool {
	return hasCode(err, wire.CodeBackupDisturbed) || hasCode(err, wire.CodeSnapshotDisturbed)
}

func hasCode(err error, code wire.Code) bool { return err != nil && wire.AsError(err).Code == code }
