package collect

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
)

// Views is a set of views, one for each shard. Its methods fail with wire.CodeBackupDisturbed or
// wire.CodeSnapshotDisturbed if the views may not all show the same moment.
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
	firstPauseInHold = time.Millisecond      // between the collects within one hold; also doubles
	collectingTime   = holdTimeout / 4       // within a hold, no collect starts after this time
)

// Once performs one double collect: it opens the views, and then checks that nothing has changed.
// If it succeeds, the views are open, and together show the state at a moment between those two
// steps.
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

// Collect repeats Once until the shards are quiet, for up to collectingTime. Several tries may be
// needed because transactions that have already begun still finish during a hold. If some leader is
// not holding its writes, Collect tries only once, so that writes in the other shards are not
// delayed in vain.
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

// Retry calls try with attempt numbers from 1 to MaxAttempts, for as long as it fails because the
// views were disturbed (see IsDisturbed) or a node was overloaded. It returns the last error.
func Retry(ctx context.Context, try func(attempt int) error) error {
	for attempt, pause := 1, firstPause; ; attempt, pause = attempt+1, 2*pause {
		err := try(attempt)
		again := IsDisturbed(err) || hasCode(err, wire.CodeOverloaded)
		if !again || attempt == MaxAttempts || !await.Sleep(ctx, pause) {
			return err
		}
	}
}

// IsDisturbed reports whether err, which may be nil, says that the views did not show the same
// moment.
func IsDisturbed(err error) bool {
	return hasCode(err, wire.CodeBackupDisturbed) || hasCode(err, wire.CodeSnapshotDisturbed)
}

func hasCode(err error, code wire.Code) bool { return err != nil && wire.AsError(err).Code == code }
