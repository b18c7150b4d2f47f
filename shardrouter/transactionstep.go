package shardrouter

import (
	"context"
	"errors"
	"net/http"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
)

// step has the leader of a shard carry out one command of a transaction.
func (r *Router) step(ctx context.Context, shard uint32, c store.Command) (replica.TransactionStep, error) {
	return r.stepWaiting(ctx, shard, c, false)
}

// stepWaiting is step; waits says whether it waits for keys that others hold.
func (r *Router) stepWaiting(ctx context.Context, shard uint32, c store.Command, waits bool) (step replica.TransactionStep, err error) {
	path := replica.PathTransaction
	if waits {
		path += "?waits"
	}
	err = r.write(ctx, shard, func(ctx context.Context, to target) (err error) {
		if to.local != nil {
			step, err = to.local.Transact(ctx, c, waits)
			return err
		}
		body := store.AppendEntry(nil, store.Entry{Commands: []store.Command{c}})
		_, err = r.askBytes(ctx, to, http.Header{}, http.MethodPost, path, body, &step)
		if err == nil && !resultsFit(c.Kind, c.Transaction, step.Result.Transaction) {
			err = &transportError{to: to, sent: true, err: errors.New("its results do not fit the transaction")}
		}
		if err != nil {
			step = replica.TransactionStep{} // a part may have been decoded
		}
		return err
	})
	if err == nil && c.Kind != store.CommandTransact {
		r.commitDeadlines.set(shard, step.CommitDeadline)
	}
	return step, err
}

// resultsFit reports whether the results of another node can be matched with what it was asked for.
func resultsFit(kind store.CommandKind, asked *store.Transaction, results *store.TransactionResult) bool {
	if results == nil {
		return true
	}
	if kind == store.CommandFinish {
		return len(results.Finished) == len(asked.Keys)
	}
	return len(results.Then) <= len(asked.Then) && len(results.Else) <= len(asked.Else)
}

// stepAtKey is step at the shard that has a key now. It follows the key when a shard splits.
func (r *Router) stepAtKey(ctx context.Context, key []byte, c store.Command) (replica.TransactionStep, error) {
	for {
		shard, err := r.routing().shardOf(key)
		if err != nil {
			return replica.TransactionStep{}, err
		}
		step, err := r.step(ctx, shard, c)
		if err == nil || ctx.Err() != nil || !r.followMove(shard, key, err) {
			return step, err
		}
	}
}
