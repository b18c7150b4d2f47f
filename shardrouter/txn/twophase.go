package txn

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// acrossShards makes one attempt: it locks all keys, decides, and finishes.
func (t *transaction) acrossShards(ctx context.Context, participants []*participant) (kv.TransactionReply, error) {
	id := newID(&t.whole)
	for _, p := range participants {
		p.ID = id
	}
	// The deadline must be obtained before the first lock is taken; see store.View.CommitDeadline.
	if deadline := t.steps.deadlines.get(participants[0].shard); deadline > 0 && !t.hadConflict {
		return t.commitLastAgent(ctx, participants, deadline)
	}
	if t.hadConflict {
		return t.decideAndFinish(ctx, participants,
			t.withPrimaryFirst(ctx, participants[0], t.lockInOrder(ctx, participants)))
	}
	t.lockAtOnce(ctx, participants)
	return t.decideAndFinish(ctx, participants, participants)
}

// decideAndFinish completes an attempt after the prepare phase. called lists the participants whose
// answers to that phase are to be evaluated.
func (t *transaction) decideAndFinish(
	ctx context.Context, participants, called []*participant,
) (kv.TransactionReply, error) {
	id := participants[0].ID
	decision, refused := decide(called)
	if err := t.checkRowDeadlines(ctx, called); err != nil {
		refused = err
	}
	if refused == nil {
		refused = t.storeDecision(ctx, participants, decision)
	}
	if refused != nil {
		var unknown *undecidedError
		if errors.As(refused, &unknown) { // keep the locks; repairLoop will find out the decision
			return kv.TransactionReply{}, unknown.error
		}
		// if this fails, repairLoop releases the locks later
		_, _ = t.steps.finish(ctx, id, store.Abort, mayBeLocked(called))
		var replayed *replayedError
		if errors.As(refused, &replayed) {
			return t.notExecuted(replayed.result)
		}
		return kv.TransactionReply{}, refused
	}
	return t.finish(ctx, participants, decision), nil
}

// checkRowDeadlines returns an error if a row that one shard has locked had reached its deadline
// before the last shard locked its keys (rule T1). It does nothing unless all shards have locked.
func (t *transaction) checkRowDeadlines(ctx context.Context, participants []*participant) error {
	var lastLock uint64
	for _, p := range participants {
		if p.applied.Result.Transaction == nil {
			return nil
		}
		lastLock = max(lastLock, p.applied.WallClock)
	}
	return await.All(participants, func(_ int, p *participant) error {
		deadline := p.applied.Result.Transaction.FirstDeadline
		if deadline == 0 || lastLock < deadline {
			return nil
		}
		// The clock of another shard may be ahead, so the row's own shard decides (rule T2).
		now, err := t.steps.propose(ctx, p.shard, store.Command{Kind: store.CommandTick}, kv.FailAtLocks)
		if err == nil && now.WallClock < deadline {
			return nil
		}
		return wire.Errorf(wire.CodeTransactionConflict,
			"a key reached its expires_at during the transaction, and nothing was executed: try again")
	})
}

// finish executes a durable decision in the shards that still have locks, and returns the reply.
func (t *transaction) finish(
	ctx context.Context, participants []*participant, decision store.Decision,
) kv.TransactionReply {
	id, locked := participants[0].ID, mayBeLocked(participants)
	finished, err := t.steps.finish(ctx, id, decision, locked)
	if err == nil {
		t.forgetter.add(id, t.keys[0])
	}
	return t.reply(t.merge(participants, decision, finished))
}

// lockAtOnce prepares all given shards concurrently. A shard whose keys are locked by another
// transaction refuses without waiting.
func (t *transaction) lockAtOnce(ctx context.Context, participants []*participant) {
	_ = await.All(participants, func(_ int, p *participant) error {
		p.applied, p.err = t.steps.propose(ctx, p.shard, t.command(store.CommandPrepare, p.Transaction), kv.FailAtLocks)
		return nil // decide looks at all errors
	})
}

// lockInOrder prepares one shard after the other, in order of shard number, and waits for locks
// that other transactions hold. All transactions use the same order, so they cannot deadlock. It
// stops at the first shard that refuses, and returns the participants that it has called.
func (t *transaction) lockInOrder(ctx context.Context, participants []*participant) (called []*participant) {
	byShard := slices.SortedFunc(slices.Values(participants), func(a, b *participant) int {
		return cmp.Compare(a.shard, b.shard)
	})
	for i, p := range byShard {
		p.applied, p.err = t.steps.propose(ctx, p.shard, t.command(store.CommandPrepare, p.Transaction),
			kv.WaitForLocks)
		if p.err != nil || p.applied.Result.Transaction == nil {
			return byShard[:i+1]
		}
	}
	return byShard
}

// withPrimaryFirst handles the case that lockInOrder stopped before it reached the primary shard. A
// repeatable transaction may have been executed before, and only the primary shard knows that. So
// withPrimaryFirst prepares that shard too, and puts it first in the result so that its answer
// takes precedence.
func (t *transaction) withPrimaryFirst(
	ctx context.Context, primary *participant, called []*participant,
) []*participant {
	if !t.request.IsRepeatable() || slices.Contains(called, primary) {
		return called
	}
	called = append([]*participant{primary}, called...)
	t.lockAtOnce(ctx, called[:1])
	return called
}

// mayBeLocked returns the keys that the transaction may have locked in the prepare phase, including
// those of shards whose reply was lost.
func mayBeLocked(participants []*participant) (keys [][]byte) {
	for _, p := range participants {
		refused := p.err != nil && wire.AsError(p.err).Outcome() == wire.NotApplied
		if !refused && !p.hasCommitted && (p.err != nil || p.applied.Result.Transaction != nil) {
			keys = append(keys, p.all...)
		}
	}
	return keys
}

// replayedError ends an attempt that has found that the transaction was executed before, or that
// its write id or idempotency key was refused.
type replayedError struct{ result store.Result }

func (*replayedError) Error() string { return "the transaction was executed before" }

// undecidedError means that the coordinator could not find out whether the transaction was
// committed.
type undecidedError struct{ error }

// decide returns the decision that follows from the shards' answers, or why there can be none.
func decide(participants []*participant) (store.Decision, error) {
	decision := store.ExecuteThen
	for _, p := range participants {
		result := p.applied.Result
		switch {
		case p.err != nil:
			// Whether or not this shard has prepared, nothing is executed without a decision, so
			// the outcome is "not applied".
			if failed := wire.AsError(p.err); failed.Outcome() != wire.NotApplied {
				return 0, wire.Errorf(wire.CodeTransactionConflict,
					"shard %d did not answer in time, and nothing was executed (%s): try again", p.shard, failed.Detail)
			}
			return 0, p.err
		case result.Replayed, result.Code.RefusesRetry():
			return 0, &replayedError{result}
		case result.Code == store.ReadsTooMuch:
			return 0, kv.Refusal(result)
		case result.Transaction == nil:
			return 0, errConflict()
		case !result.Transaction.Holds:
			decision = store.ExecuteElse
		}
	}
	read := 0
	for _, p := range participants {
		indexes, results := p.thenAt, p.applied.Result.Transaction.Then
		if decision == store.ExecuteElse {
			indexes, results = p.elseAt, p.applied.Result.Transaction.Else
		}
		if err := refusedOperation(indexes, results); err != nil {
			return 0, err
		}
		read += store.ReadBytes(results)
	}
	if read > store.MaxTransactionReads {
		return 0, kv.Refusal(store.Result{Code: store.ReadsTooMuch})
	}
	return decision, nil
}

func errConflict() error {
	return kv.Refusal(store.Result{Code: store.Aborted})
}

// storeDecision proposes the decision d to the shard of the primary key. It returns nil if d is the
// decision that took effect.
func (t *transaction) storeDecision(ctx context.Context, participants []*participant, d store.Decision) error {
	id := participants[0].ID
	deciding := t.withKnownResults(store.Transaction{ID: id, Decision: d}, participants)
	applied, err := t.steps.propose(ctx, participants[0].shard, t.command(store.CommandDecide, deciding),
		kv.FailAtLocks)
	if err != nil {
		if wire.AsError(err).Outcome() == wire.NotApplied {
			return err
		}
		counts, isForgotten, resolveErr := t.steps.resolve(ctx, id, t.keys[0])
		// if forgotten, d may have been stored, and then finished and removed by a repair
		if resolveErr != nil || isForgotten {
			return &undecidedError{err}
		}
		if counts == d {
			return nil
		}
		return errConflict()
	}
	switch result := applied.Result; {
	case result.Replayed, result.Code.RefusesRetry():
		return &replayedError{result}
	case result.Code == store.ExecutedThen || result.Code == store.ExecutedElse:
		return nil
	}
	return errConflict()
}

// merge puts the results of all shards into the order of the request. Values that were read come
// from the prepare phase, and the revisions of writes from the finish phase.
func (t *transaction) merge(
	participants []*participant, d store.Decision, finished finishedKeys,
) *store.TransactionResult {
	done := &store.TransactionResult{
		Decision: d,
		Then:     make([]store.OperationResult, len(t.whole.Then)),
		Else:     make([]store.OperationResult, len(t.whole.Else)),
	}
	operations := done.Then
	if d == store.ExecuteElse {
		operations = done.Else
	}
	for _, p := range participants {
		from, at, list := p.applied.Result.Transaction.Then, p.thenAt, p.Then
		if d == store.ExecuteElse {
			from, at, list = p.applied.Result.Transaction.Else, p.elseAt, p.Else
		}
		for i, o := range from {
			if result := finished[string(list[i].Key)]; result.Code != 0 && result.Code != store.OK {
				o = result
			} else if !p.hasCommitted {
				o.Revision = 0 // a read, or a write that a repair finishes, whose new revision is unknown here
			}
			operations[at[i]] = o
		}
	}
	return done
}
