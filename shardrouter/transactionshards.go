package shardrouter

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// participant is a shard that has keys of a transaction, with their comparisons and operations.
type participant struct {
	shard uint32
	store.Transaction
	all [][]byte // keys of the transaction in this shard
	// positions of the operations in the lists of the whole transaction
	thenAt, elseAt []int
	step           replica.TransactionStep
	err            error
	hasCommitted   bool // step has executed its operations, and took no locks
}

// participants divides the transaction by shards; the first one has the home key.
func (t *transaction) participants() (participants []*participant) {
	routing, at := t.router.routing(), map[uint32]*participant{}
	of := func(key []byte) *participant {
		shard, _ := routing.shardOf(key) // the table is known
		if at[shard] == nil {
			at[shard] = &participant{shard: shard}
			participants = append(participants, at[shard])
		}
		return at[shard]
	}
	for _, key := range t.request.Keys {
		p := of(key)
		p.all = append(p.all, key)
	}
	for _, c := range t.whole.Compare {
		p := of(c.Key)
		p.Compare = append(p.Compare, c)
	}
	for i, c := range t.whole.Then {
		p := of(c.Key)
		p.Then, p.thenAt = append(p.Then, c), append(p.thenAt, i)
	}
	for i, c := range t.whole.Else {
		p := of(c.Key)
		p.Else, p.elseAt = append(p.Else, c), append(p.elseAt, i)
	}
	participants[0].Keys = t.request.Keys
	return participants
}

// acrossShards makes one attempt: it locks all keys, decides, and finishes.
func (t *transaction) acrossShards(ctx context.Context, participants []*participant) (wire.TransactionReply, error) {
	var id store.TransactionID
	_, _ = rand.Read(id[:]) // never fails
	for _, p := range participants {
		p.ID = id
	}
	// before the first lock: see store.View.CommitDeadline
	if deadline := t.router.commitDeadlines.get(participants[0].shard); deadline > 0 && !t.hadConflict {
		return t.homeLast(ctx, participants, deadline)
	}
	if t.hadConflict {
		return t.decideAndFinish(ctx, participants, t.withHomeFirst(ctx, participants[0], t.lockInOrder(ctx, participants)))
	}
	t.lockAtOnce(ctx, participants)
	return t.decideAndFinish(ctx, participants, participants)
}

// decideAndFinish ends an attempt after the shards in asked have answered the request for locks.
func (t *transaction) decideAndFinish(ctx context.Context, participants, asked []*participant) (wire.TransactionReply, error) {
	id := participants[0].ID
	decision, refused := decide(asked)
	if refused == nil {
		refused = t.storeDecision(ctx, participants[0].shard, id, decision)
	}
	if refused != nil {
		var unknown *undecidedError
		if errors.As(refused, &unknown) { // whoever meets the locks finds out
			return wire.TransactionReply{}, unknown.error
		}
		_, _ = t.router.finishTransaction(ctx, id, store.Abort, mayBeLocked(asked)) // else the locks are found later
		var replayed *replayedTransaction
		if errors.As(refused, &replayed) {
			return t.withoutResults(replayed.result)
		}
		return wire.TransactionReply{}, refused
	}
	return t.finish(ctx, participants, decision), nil
}

// finish executes a durable decision in the shards that still have locks, and returns the reply.
func (t *transaction) finish(ctx context.Context, participants []*participant, decision store.Decision) wire.TransactionReply {
	id, locked := participants[0].ID, mayBeLocked(participants)
	finished, err := t.router.finishTransaction(ctx, id, decision, locked)
	if err == nil {
		t.router.forgetLater(id, t.request.Keys[0])
	}
	for _, p := range participants { // where a key is not finished, a read in this session sees at least the lock
		t.session = t.session.With(p.step.Receipt.Shard, p.step.Receipt.Index)
	}
	t.session = t.session.Merge(finished.session)
	return t.reply(decision == store.ExecuteThen, t.replies(t.merge(participants, decision, finished)))
}

// lockAtOnce locks the keys in all shards at the same time. It does not wait for those that others
// hold.
func (t *transaction) lockAtOnce(ctx context.Context, participants []*participant) {
	lock := func(p *participant) {
		p.step, p.err = t.router.step(ctx, p.shard, t.command(store.CommandPrepare, p.Transaction))
	}
	var running sync.WaitGroup
	for _, p := range participants[1:] {
		running.Go(func() { lock(p) })
	}
	lock(participants[0]) // often the only one: a new goroutine would take time to start
	running.Wait()
}

// lockInOrder locks the keys in one shard after the other, by number, and waits for those that
// others hold. As all have the same order, no two wait for each other. It ends at the first shard
// that refuses, and returns those that it has asked.
func (t *transaction) lockInOrder(ctx context.Context, participants []*participant) (asked []*participant) {
	byShard := slices.SortedFunc(slices.Values(participants), func(a, b *participant) int { return cmp.Compare(a.shard, b.shard) })
	for i, p := range byShard {
		p.step, p.err = t.router.stepWaiting(ctx, p.shard, t.command(store.CommandPrepare, p.Transaction), true)
		if p.err != nil || p.step.Result.Transaction == nil {
			return byShard[:i+1]
		}
	}
	return byShard
}

// withHomeFirst asks the home shard, too, if another one has refused a transaction that may have
// been executed before. Only the home shard knows that, so its answer counts first.
func (t *transaction) withHomeFirst(ctx context.Context, home *participant, asked []*participant) []*participant {
	if t.request.IdempotencyKey == "" || slices.Contains(asked, home) {
		return asked
	}
	asked = append([]*participant{home}, asked...)
	t.lockAtOnce(ctx, asked[:1])
	return asked
}

// mayBeLocked are the keys that the transaction may hold after its first step.
func mayBeLocked(participants []*participant) (keys [][]byte) {
	for _, p := range participants {
		refused := p.err != nil && wire.AsError(finalError(p.err)).Outcome() == wire.NotApplied
		if !refused && !p.hasCommitted && (p.err != nil || p.step.Result.Transaction != nil) {
			keys = append(keys, p.all...)
		}
	}
	return keys
}

// replayedTransaction is the error of an attempt that found out that the transaction was executed
// before, or may not be under its idempotency key.
type replayedTransaction struct{ result store.Result }

func (*replayedTransaction) Error() string { return "the transaction was executed before" }

// undecidedError means that nobody knows yet whether the transaction is executed.
type undecidedError struct{ error }

// decide returns the decision that follows from the shards' answers, or why there can be none.
func decide(participants []*participant) (store.Decision, error) {
	decision := store.ExecuteThen
	for _, p := range participants {
		result := p.step.Result
		switch {
		case p.err != nil:
			// Without a decision nothing is executed, whatever became of this step.
			if failed := wire.AsError(finalError(p.err)); failed.Outcome() != wire.NotApplied {
				return 0, wire.Errorf(wire.CodeTransactionConflict, "shard %d did not answer in time, and nothing was executed (%s): try again", p.shard, failed.Detail)
			}
			return 0, p.err
		case result.Replayed:
			return 0, &replayedTransaction{result}
		case result.Code == store.ReadsTooMuch:
			return 0, kv.Refusal(result)
		case result.Transaction == nil:
			return 0, errTransactionConflict()
		case !result.Transaction.Holds:
			decision = store.ExecuteElse
		}
	}
	read := 0
	for _, p := range participants {
		list, results := p.Then, p.step.Result.Transaction.Then
		if decision == store.ExecuteElse {
			list, results = p.Else, p.step.Result.Transaction.Else
		}
		if err := refusedOperation(list, results); err != nil {
			return 0, err
		}
		read += store.ReadBytes(results)
	}
	if read > store.MaxTransactionReads {
		return 0, kv.Refusal(store.Result{Code: store.ReadsTooMuch})
	}
	return decision, nil
}

// refusedOperation is the error of the first operation that can't be executed; nil if all can.
func refusedOperation(list []store.Command, results []store.OperationResult) error {
	for i := range results {
		if code := results[i].Code; code == store.NotANumber || code == store.OutOfRange {
			err := kv.Refusal(results[i].Result)
			err.Detail = fmt.Sprintf("increment of %s: %s", kv.Quote(string(list[i].Key)), err.Detail)
			return err
		}
	}
	return nil
}

func errTransactionConflict() error {
	return kv.Refusal(store.Result{Code: store.Aborted})
}

// storeDecision has the shard of the home key decide. A nil error means that this decision counts.
func (t *transaction) storeDecision(ctx context.Context, home uint32, id store.TransactionID, d store.Decision) error {
	step, err := t.router.step(ctx, home, t.command(store.CommandDecide, store.Transaction{ID: id, Decision: d}))
	if err != nil {
		if wire.AsError(finalError(err)).Outcome() == wire.NotApplied {
			return err
		}
		counts, isForgotten, resolveErr := t.router.resolveTransaction(ctx, id, t.request.Keys[0])
		if resolveErr != nil || isForgotten { // others may have finished what this step decided
			return &undecidedError{finalError(err)}
		}
		if counts == d {
			return nil
		}
		return errTransactionConflict()
	}
	switch result := step.Result; {
	case result.Replayed, result.Code == store.IdempotencyMismatch, result.Code == store.IdempotencyFull:
		return &replayedTransaction{result}
	case result.Code == store.ExecutedThen || result.Code == store.ExecutedElse:
		return nil
	}
	return errTransactionConflict()
}

// resolveTransaction returns the decision about a transaction. If there is none it is aborted.
// isForgotten says that nothing is known of it, since it did not begin or has ended; then Abort is
// right for locks that may come late.
func (r *Router) resolveTransaction(ctx context.Context, id store.TransactionID, home []byte) (d store.Decision, isForgotten bool, err error) {
	step, err := r.stepAtKey(ctx, home, store.Command{Kind: store.CommandDecide, Key: home, Transaction: &store.Transaction{ID: id, Decision: store.Abort}})
	if err != nil {
		return 0, false, err
	}
	switch step.Result.Code {
	case store.ExecutedThen:
		return store.ExecuteThen, false, nil
	case store.ExecutedElse:
		return store.ExecuteElse, false, nil
	}
	return store.Abort, step.Result.Code == store.Forgotten, nil
}

// finishedKeys are the results of the operations of finished keys.
type finishedKeys struct {
	results map[string]store.OperationResult
	session kv.Session
}

// finishTransaction executes the decision for all keys, and unlocks them. After a split it goes on
// with the keys that are left. It can be repeated.
func (r *Router) finishTransaction(ctx context.Context, id store.TransactionID, d store.Decision, keys [][]byte) (finishedKeys, error) {
	done := finishedKeys{results: map[string]store.OperationResult{}}
	wait := r.newWaiter()
	for {
		tableChanged := r.tableChanged() // before routing: a change in between is not missed
		byShard := map[uint32][][]byte{}
		var shards []uint32
		for _, key := range keys {
			if _, is := done.results[string(key)]; is {
				continue
			}
			shard, err := r.routing().shardOf(key)
			if err != nil {
				return done, err
			}
			if byShard[shard] == nil {
				shards = append(shards, shard)
			}
			byShard[shard] = append(byShard[shard], key)
		}
		if len(shards) == 0 {
			return done, nil
		}
		steps := make([]replica.TransactionStep, len(shards))
		err := await.All(shards, func(i int, shard uint32) (err error) {
			steps[i], err = r.step(ctx, shard, store.Command{Kind: store.CommandFinish, Key: keys[0], Transaction: &store.Transaction{ID: id, Decision: d, Keys: byShard[shard]}})
			return err
		})
		for i, shard := range shards {
			if result := steps[i].Result.Transaction; result != nil {
				for j, key := range byShard[shard] {
					done.results[string(key)] = result.Finished[j]
				}
				done.session = done.session.With(steps[i].Receipt.Shard, steps[i].Receipt.Index)
			}
		}
		if err != nil && wire.AsError(finalError(err)).Code != wire.CodeSlotMoved {
			return done, err
		}
		if err != nil {
			r.requestRefresh()
			if wait.pause(ctx, tableChanged) != nil {
				return done, err
			}
		}
	}
}

// merge puts the results of all shards into the order of the request. What was read is from the
// time when the keys were locked; revisions are from when they were finished.
func (t *transaction) merge(participants []*participant, d store.Decision, finished finishedKeys) *store.TransactionResult {
	done := &store.TransactionResult{Decision: d, Then: make([]store.OperationResult, len(t.whole.Then)), Else: make([]store.OperationResult, len(t.whole.Else))}
	operations := done.Then
	if d == store.ExecuteElse {
		operations = done.Else
	}
	for _, p := range participants {
		from, at, list := p.step.Result.Transaction.Then, p.thenAt, p.Then
		if d == store.ExecuteElse {
			from, at, list = p.step.Result.Transaction.Else, p.elseAt, p.Else
		}
		for i, o := range from {
			if result := finished.results[string(list[i].Key)]; result.Code != 0 && result.Code != store.OK {
				o = result
			} else if !p.hasCommitted {
				o.Revision = 0 // it was only read, or others finish it and its revision is not known
			}
			operations[at[i]] = o
		}
	}
	return done
}

func randomUint64() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}
