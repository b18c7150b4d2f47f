package replica

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// lockTimeout is how long a command that spans shards waits for locked keys. It is longer than a
// normal transaction takes, and shorter than the time after which the locks of an abandoned
// transaction are detected.
const lockTimeout = 500 * time.Millisecond

// Propose implements kv.Replica.
func (r *Replica) Propose(ctx context.Context, command store.Command, locks kv.LockPolicy) (kv.Applied, error) {
	applied, err := r.proposeUntilUnlocked(ctx, command, locks)
	if err == nil {
		err = r.notForShard(applied.Result)
	}
	if err != nil {
		return kv.Applied{}, err
	}
	r.traffic.countTransaction(&command)
	applied.CommitDeadline, applied.WallClock = r.controller.View().CommitDeadline(), controller.WallClock()
	return applied, nil
}

// proposeUntilUnlocked proposes a command. While a transaction holds one of its keys, it waits and
// proposes the command again. This is the only retry after store.Locked: batches and key streams
// make the first attempt of a write without waiting, and then come here through Replica.write.
//
// A command waits until ctx ends, and then fails with wire.CodeLocked. The exception is a command
// that spans shards: its transaction delays others while it waits. It waits only if locks allows
// that, for lockTimeout at most, and its result is then store.Locked.
func (r *Replica) proposeUntilUnlocked(
	ctx context.Context, command store.Command, locks kv.LockPolicy,
) (kv.Applied, error) {
	applied, err := r.controller.Propose(ctx, command)
	waiting := ctx
	if command.SpansShards() {
		if locks == kv.FailAtLocks {
			return applied, err
		}
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, lockTimeout)
		defer cancel()
	}
	for err == nil && applied.Result.Code == store.Locked {
		_, late := r.controller.WaitView(waiting, func(v *store.View) bool { return !v.Blocks(&command) })
		switch {
		case late == nil:
			applied, err = r.controller.Propose(ctx, command)
		case command.SpansShards():
			return applied, nil
		default:
			return kv.Applied{}, wire.Errorf(wire.CodeLocked,
				"a transaction held the key all the time, and nothing was written: try again")
		}
	}
	return applied, err
}
