package replica

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// lockTimeout is longer than a transaction takes, and shorter than the time after which the locks
// of an abandoned one are found.
const lockTimeout = 500 * time.Millisecond

// Propose implements kv.Replica.
func (r *Replica) Propose(ctx context.Context, command store.Command, locks kv.LockPolicy) (kv.Applied, error) {
	applied, err := r.controller.Propose(ctx, command)
	if locks == kv.WaitForLocks {
		waiting, cancel := context.WithTimeout(ctx, lockTimeout)
		defer cancel()
		for err == nil && applied.Result.Code == store.Locked {
			if _, late := r.controller.WaitView(waiting, func(v *store.View) bool { return !v.Blocks(&command) }); late != nil {
				break
			}
			applied, err = r.controller.Propose(ctx, command)
		}
	}
	if err == nil {
		err = r.notForShard(applied.Result)
	}
	if err != nil {
		return kv.Applied{}, err
	}
	r.traffic.countTransaction(&command)
	return kv.Applied{
		Result: applied.Result, Receipt: r.writeReceipt(applied),
		CommitDeadline: r.controller.View().CommitDeadline(), WallClock: controller.WallClock(),
	}, nil
}
