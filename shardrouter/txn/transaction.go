package txn

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// transaction holds one transaction request, and the state that its attempts share.
type transaction struct {
	steps       *steps
	forgetter   *forgetter
	request     *kv.Transaction
	keys        [][]byte          // the first one is the primary key
	whole       store.Transaction // all comparisons and operations, before they are divided by shard
	hadConflict bool              // another transaction held a key in an earlier attempt
}

func newTransaction(s *steps, f *forgetter, request *kv.Transaction) *transaction {
	t := &transaction{steps: s, forgetter: f, request: request, keys: request.Keys()}
	t.whole.Compare = request.Compare
	for i := range request.Then {
		t.whole.Then = append(t.whole.Then, request.Then[i].Command())
	}
	for i := range request.Else {
		t.whole.Else = append(t.whole.Else, request.Else[i].Command())
	}
	return t
}

// attempt makes one attempt at the transaction, using the current slot table.
func (t *transaction) attempt(ctx context.Context) (kv.TransactionReply, error) {
	participants := t.participants()
	if t.readsWithoutLocks() {
		return t.readWithoutLocks(ctx, participants)
	}
	if len(participants) == 1 {
		return t.inOneShard(ctx, participants[0])
	}
	return t.acrossShards(ctx, participants)
}

// participant is a shard that has keys of a transaction, with their comparisons and operations.
type participant struct {
	shard wire.Shard
	store.Transaction
	all [][]byte // keys of the transaction in this shard
	// thenAt and elseAt give the index of each of this shard's operations in the lists of the whole
	// transaction.
	thenAt, elseAt []int
	applied        kv.Applied
	err            error
	hasCommitted   bool // the shard has executed its operations with CommandCommit, and holds no locks
}

// participants divides the transaction by shards; the first one has the primary key.
func (t *transaction) participants() (participants []*participant) {
	routing, at := t.steps.dir.Routing(), map[wire.Shard]*participant{}
	of := func(key []byte) *participant {
		shard, _ := routing.ShardOf(key) // cannot fail, because Transact has checked that the table is known
		if at[shard] == nil {
			at[shard] = &participant{shard: shard}
			participants = append(participants, at[shard])
		}
		return at[shard]
	}
	for _, key := range t.keys {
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
	participants[0].Keys = t.keys
	return participants
}

// command makes a command for any shard of this transaction. Its Key is the primary key.
func (t *transaction) command(kind store.CommandKind, with store.Transaction) store.Command {
	c := store.Command{Kind: kind, Key: t.keys[0], Transaction: &with}
	if r := t.request; r.IsRepeatable() {
		c.WriteID, c.IdempotencyKey, c.Account, c.Value = r.WriteID, r.IdempotencyKey, r.Account, r.Hash
	}
	return c
}

func (t *transaction) inOneShard(ctx context.Context, in *participant) (kv.TransactionReply, error) {
	applied, err := t.steps.propose(ctx, in.shard, t.command(store.CommandTransact, t.whole), kv.FailAtLocks)
	if err != nil {
		return kv.TransactionReply{}, err
	}
	result := applied.Result
	if result.Transaction == nil || !result.Code.Applied() {
		return t.notExecuted(result)
	}
	return t.reply(result.Transaction), nil
}

// notExecuted returns the reply for an attempt that executed nothing, either because the
// transaction was executed by an earlier attempt, or because it was refused.
func (t *transaction) notExecuted(result store.Result) (kv.TransactionReply, error) {
	if result.Replayed && result.Code.Applied() {
		return t.replayed(result), nil
	}
	if done := result.Transaction; done != nil {
		err := refusedOperation(nil, done.Then)
		if err == nil {
			err = refusedOperation(nil, done.Else)
		}
		if err != nil {
			return kv.TransactionReply{}, err
		}
	}
	return kv.TransactionReply{}, kv.Refusal(result)
}

// replayed builds the reply for a transaction that an earlier attempt has executed.
func (t *transaction) replayed(result store.Result) kv.TransactionReply {
	reply := kv.TransactionReply{Succeeded: result.Code == store.ExecutedThen, Replayed: true}
	requests := t.request.Else
	if reply.Succeeded {
		requests = t.request.Then
	}
	if result.Kept != nil && len(result.Kept.Results) == len(requests) {
		for i, kept := range result.Kept.Results {
			reply.Results = append(reply.Results, kv.KeptReply(&requests[i], kept))
		}
	}
	return reply
}

// withKnownResults adds the results that the prepared participants have computed to a command that
// decides the transaction, so that the primary shard can keep them for a repetition. They are also
// the results of the execution, because locked keys do not change.
func (t *transaction) withKnownResults(deciding store.Transaction, prepared []*participant) store.Transaction {
	if t.request.WriteID.IsZero() {
		return deciding
	}
	deciding.KnownThen = make([]store.KeptResult, len(t.whole.Then))
	deciding.KnownElse = make([]store.KeptResult, len(t.whole.Else))
	for _, p := range prepared {
		found := p.applied.Result.Transaction
		for i := range found.Then {
			deciding.KnownThen[p.thenAt[i]] = found.Then[i].Kept()
		}
		for i := range found.Else {
			deciding.KnownElse[p.elseAt[i]] = found.Else[i].Kept()
		}
	}
	return deciding
}

// refusedOperation is the error of the first operation that can't be executed; nil if all can.
// indexes has the index of each operation in the whole transaction, or is nil if the results are
// those of the whole transaction. The error does not quote the key, which may be a secret.
func refusedOperation(indexes []int, results []store.OperationResult) error {
	for i := range results {
		if code := results[i].Code; code == store.NotANumber || code == store.OutOfRange {
			index := i
			if indexes != nil {
				index = indexes[i]
			}
			err := kv.Refusal(results[i].Result)
			err.Detail = fmt.Sprintf("the increment with index %d: %s", index, err.Detail)
			return err
		}
	}
	return nil
}

// reply builds the reply for a transaction that this attempt has executed.
func (t *transaction) reply(done *store.TransactionResult) kv.TransactionReply {
	reply := kv.TransactionReply{Succeeded: done.Decision == store.ExecuteThen}
	requests, results := t.request.Else, done.Else
	if reply.Succeeded {
		requests, results = t.request.Then, done.Then
	}
	for i := range results {
		reply.Results = append(reply.Results, kv.OperationReply(&requests[i], &results[i]))
	}
	return reply
}
