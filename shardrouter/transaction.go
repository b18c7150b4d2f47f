package shardrouter

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// serveTransaction carries out a transaction over any keys. ARCHITECTURE.md has the protocol.
func (r *Router) serveTransaction(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "a transaction"); err != nil {
		return err
	}
	if err := callerOf(req.Context()).mayAnything(); err != nil { // before the body takes memory
		return err
	}
	held := r.cfg.Budget.Holder()
	defer held.Close()
	request, err := httpio.ReadTransaction(w, req, r.cfg.MaxValueBytes, held)
	if err != nil {
		return err
	}
	if err := r.isRevoked(req.Context()); err != nil {
		return err
	}
	if err := callerOf(req.Context()).mayTransact(&request); err != nil {
		return err
	}
	if len(r.routing().table.Slots) == 0 {
		return errNoTable
	}
	// It goes on if the client disconnects: others wait for the keys.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(req.Context()), r.cfg.RequestTimeout)
	defer cancel()
	t := newTransaction(r, request)
	reply, err := t.run(ctx)
	if err != nil {
		return finalError(err)
	}
	if err := httpio.TakeMemory(held, replyBytes(reply)); err != nil && t.onlyReads() { // else the client must get it
		return err
	}
	r.setSession(w, t.session)
	return httpio.WriteJSON(w, reply)
}

// replyBytes is about how much memory a reply takes.
func replyBytes(reply wire.TransactionReply) (n int64) {
	for i := range reply.Results {
		n += 2 * int64(len(reply.Results[i].Value))
	}
	return n
}

// transaction is a client's request for a transaction.
type transaction struct {
	router  *Router
	request kv.Transaction
	whole   store.Transaction // its comparisons and operations
	session kv.Session        // after it
	// another transaction held a key in an earlier attempt
	hadConflict bool
}

func newTransaction(r *Router, request kv.Transaction) *transaction {
	t := &transaction{router: r, request: request}
	t.whole.Compare = request.Compare
	for i := range request.Then {
		t.whole.Then = append(t.whole.Then, request.Then[i].Command())
	}
	for i := range request.Else {
		t.whole.Else = append(t.whole.Else, request.Else[i].Command())
	}
	return t
}

// onlyReads reports whether the transaction can't change anything.
func (t *transaction) onlyReads() bool {
	return !slices.ContainsFunc(slices.Concat(t.request.Then, t.request.Else), func(r kv.Request) bool { return !r.Operation.Reads() })
}

// run tries until the transaction was executed or refused. Other transactions that hold its keys,
// and shards that split, mean another attempt. Conflicts are tried for half of RequestTimeout.
func (t *transaction) run(ctx context.Context) (wire.TransactionReply, error) {
	retry := newTransactionRetry(t.router)
	for {
		tableChanged := t.router.tableChanged() // before routing: a change in between is not missed
		participants := t.participants()
		var reply wire.TransactionReply
		var err error
		if len(participants) == 1 {
			reply, err = t.inOneShard(ctx, participants[0])
		} else {
			reply, err = t.acrossShards(ctx, participants)
		}
		if err == nil || !retry.mayGoOn(ctx, tableChanged, err) {
			return reply, err
		}
		t.hadConflict = t.hadConflict || wire.AsError(finalError(err)).Code == wire.CodeTransactionConflict
	}
}

// command makes a command for any shard of this transaction. Its Key is the home key.
func (t *transaction) command(kind store.CommandKind, with store.Transaction) store.Command {
	c := store.Command{Kind: kind, Key: t.request.Keys[0], IdempotencyKey: t.request.IdempotencyKey, Transaction: &with}
	if c.IdempotencyKey != "" {
		c.Value = t.request.Hash
	}
	return c
}

func (t *transaction) inOneShard(ctx context.Context, in *participant) (wire.TransactionReply, error) {
	step, err := t.router.step(ctx, in.shard, t.command(store.CommandTransact, t.whole))
	if err != nil {
		return wire.TransactionReply{}, err
	}
	t.session = t.session.Merge(kv.Session(nil).With(step.Receipt.Shard, step.Receipt.Index))
	result := step.Result
	if result.Transaction == nil || !result.Code.Applied() {
		return t.withoutResults(result)
	}
	return t.reply(result.Transaction.Holds, t.replies(result.Transaction)), nil
}

// withoutResults is the reply if nothing was executed now: the transaction was executed before, or
// it can't be.
func (t *transaction) withoutResults(result store.Result) (wire.TransactionReply, error) {
	if result.Replayed && result.Code.Applied() {
		return wire.TransactionReply{Succeeded: result.Code == store.ExecutedThen, Results: []wire.BatchResult{}, Replayed: true}, nil
	}
	if done := result.Transaction; done != nil {
		err := refusedOperation(t.whole.Then, done.Then)
		if err == nil {
			err = refusedOperation(t.whole.Else, done.Else)
		}
		if err != nil {
			return wire.TransactionReply{}, err
		}
	}
	return wire.TransactionReply{}, kv.Refusal(result)
}

// replies are the results of the operations that were executed.
func (t *transaction) replies(done *store.TransactionResult) (results []wire.BatchResult) {
	requests, operations := t.request.Else, done.Else
	if done.Decision == store.ExecuteThen {
		requests, operations = t.request.Then, done.Then
	}
	for i := range operations {
		results = append(results, httpio.BatchResult(i, requests[i].Operation, new(kv.OperationReply(&requests[i], &operations[i]))))
	}
	return results
}

func (t *transaction) reply(succeeded bool, results []wire.BatchResult) wire.TransactionReply {
	if results == nil {
		results = []wire.BatchResult{}
	}
	return wire.TransactionReply{Succeeded: succeeded, Results: results}
}

// transactionRetry bounds how long a transaction is tried.
type transactionRetry struct {
	router *Router
	until  time.Time
	pause  time.Duration
	wait   *waiter
}

const (
	firstTransactionPause = 2 * time.Millisecond
	lastTransactionPause  = 20 * time.Millisecond
)

func newTransactionRetry(r *Router) *transactionRetry {
	return &transactionRetry{router: r, until: time.Now().Add(r.cfg.RequestTimeout / 2), pause: firstTransactionPause, wait: r.newWaiter()}
}

// mayGoOn reports whether another attempt may follow one that ended with err, after a pause.
func (o *transactionRetry) mayGoOn(ctx context.Context, tableChanged <-chan struct{}, err error) bool {
	switch wire.AsError(finalError(err)).Code {
	case wire.CodeSlotMoved:
		o.router.requestRefresh()
		return o.wait.pause(ctx, tableChanged) == nil
	case wire.CodeTransactionConflict:
		// random, so that two transactions do not meet again and again
		sleep(ctx, o.pause/2+time.Duration(randomUint64()%uint64(o.pause)))
		o.pause = min(2*o.pause, lastTransactionPause)
		return ctx.Err() == nil && time.Now().Before(o.until)
	}
	return false
}
