package replica

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/wire"
)

// A replica that is cut off from its shard, or was removed from it, gets no changes. Its watchers
// would get heartbeats and believe that nothing changes. So while there are watches, the replica
// confirms that it is up to date. If it cannot, they end, and go on at another replica.
const (
	confirmInterval = 2 * time.Second
	// maxUnconfirmed is longer than an election, which should not end all watches.
	maxUnconfirmed = 10 * time.Second
)

// confirmLoop runs until ctx ends. Its cost does not depend on the number of watches.
func (w *watches) confirmLoop(ctx context.Context) {
	ticker := time.NewTicker(confirmInterval)
	defer ticker.Stop()
	for confirmed := time.Now(); ; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		_, _, err := w.controller.Read(ctx, controller.ReadOptions{Consistency: wire.Bounded, MaxStale: confirmInterval, Timeout: confirmInterval})
		if err == nil {
			confirmed = time.Now()
		} else if ctx.Err() == nil && time.Since(confirmed) >= maxUnconfirmed {
			w.endUnconfirmed(err)
		}
	}
}

func (w *watches) endUnconfirmed(cause error) {
	reason := wire.Errorf(wire.CodeNotReady, "this replica may miss changes: go on at another one (%v)", cause)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.endIf(func(*watch) *wire.Error { return reason })
}
