package txn

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// steps sends the commands of transactions to shards, for the coordinator and for repairs.
type steps struct {
	shards    Shards
	dir       Directory
	deadlines commitDeadlines

	readAttempt time.Duration // of a read at one replica
}

// propose has the leader of a shard apply one command.
func (s *steps) propose(
	ctx context.Context, shard wire.Shard, c store.Command, locks kv.LockPolicy,
) (applied kv.Applied, err error) {
	err = s.shards.Write(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
		applied, err = to.Replica.Propose(ctx, c, locks)
		return err
	})
	if err != nil {
		return kv.Applied{}, kv.FinalError(err)
	}
	if c.Kind != store.CommandTransact {
		s.deadlines.set(shard, applied.CommitDeadline)
	}
	return applied, nil
}

// proposeAtPrimary proposes at the shard that has the primary key now, also after a split.
func (s *steps) proposeAtPrimary(ctx context.Context, c store.Command) (applied kv.Applied, err error) {
	err = s.shards.AtKey(ctx, c.Key, func(shard wire.Shard) (err error) {
		applied, err = s.propose(ctx, shard, c, kv.FailAtLocks)
		return err
	})
	return applied, err
}

// resolve returns the decision for a transaction, and aborts the transaction if it has none yet.
// isForgotten is true if the primary shard knows nothing about the transaction, because it never
// prepared there or has already ended. The decision is then Abort, which is correct for any lock
// that still exists or arrives late.
func (s *steps) resolve(
	ctx context.Context, id store.TransactionID, primary []byte,
) (d store.Decision, isForgotten bool, err error) {
	applied, err := s.proposeAtPrimary(ctx, store.Command{
		Kind:        store.CommandDecide,
		Key:         primary,
		Transaction: &store.Transaction{ID: id, Decision: store.Abort},
	})
	if err != nil {
		return 0, false, err
	}
	switch applied.Result.Code {
	case store.ExecutedThen:
		return store.ExecuteThen, false, nil
	case store.ExecutedElse:
		return store.ExecuteElse, false, nil
	}
	return store.Abort, applied.Result.Code == store.Forgotten, nil
}

// finishedKeys collects the operation results of the keys that have been finished so far.
type finishedKeys map[string]store.OperationResult

// finish executes the decision for the given keys, and unlocks them. If a shard splits meanwhile,
// it continues with the remaining keys. Repeating it is harmless.
func (s *steps) finish(
	ctx context.Context, id store.TransactionID, d store.Decision, keys [][]byte,
) (finishedKeys, error) {
	done := finishedKeys{}
	err := s.shards.FollowMoves(ctx, func() error {
		shards, byShard, err := done.left(s.dir.Routing(), keys)
		if err != nil {
			return err
		}
		applied := make([]kv.Applied, len(shards))
		err = await.All(shards, func(i int, shard wire.Shard) (err error) {
			c := store.Command{
				Kind:        store.CommandFinish,
				Key:         keys[0],
				Transaction: &store.Transaction{ID: id, Decision: d, Keys: byShard[shard]},
			}
			applied[i], err = s.propose(ctx, shard, c, kv.FailAtLocks)
			return err
		})
		for i, shard := range shards {
			if applied[i].Result.Transaction != nil {
				done.add(byShard[shard], applied[i])
			}
		}
		return err
	})
	return done, err
}

// left groups the keys that are not finished by their shards.
func (f finishedKeys) left(
	routing *kv.Routing, keys [][]byte,
) (shards []wire.Shard, byShard map[wire.Shard][][]byte, err error) {
	byShard = map[wire.Shard][][]byte{}
	for _, key := range keys {
		if _, isFinished := f[string(key)]; isFinished {
			continue
		}
		shard, err := routing.ShardOf(key)
		if err != nil {
			return nil, nil, err
		}
		if byShard[shard] == nil {
			shards = append(shards, shard)
		}
		byShard[shard] = append(byShard[shard], key)
	}
	return shards, byShard, nil
}

func (f finishedKeys) add(keys [][]byte, applied kv.Applied) {
	for i, key := range keys {
		f[string(key)] = applied.Result.Transaction.Finished[i]
	}
}

// forget removes a decision. Errors are ignored, because repairLoop removes any decision that is
// left over.
func (s *steps) forget(ctx context.Context, id store.TransactionID, primary []byte) {
	_, _ = s.proposeAtPrimary(ctx, store.Command{
		Kind:        store.CommandForget,
		Key:         primary,
		Transaction: &store.Transaction{ID: id},
	})
}
