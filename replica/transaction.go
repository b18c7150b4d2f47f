package replica

import (
	"context"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// PathTransaction is where a shard's leader carries out one step of a transaction. The body is a
// log entry (see store.AppendEntry) with one command of store/transaction.go, the reply a
// TransactionStep. With ?waits a step that locks keys waits for those that others hold.
const PathTransaction = "/v1/shard/transaction"

// TransactionStep is what a step of a transaction came to.
type TransactionStep struct {
	Result  store.Result `json:"result"`
	Receipt kv.Receipt   `json:"receipt"`
	// CommitDeadline is the store.Transaction.Deadline for transactions that begin after this step;
	// 0 if the shard does not take store.CommandCommit.
	CommitDeadline uint64 `json:"commit_deadline,omitempty"`
}

// lockPatience is longer than a transaction takes, and shorter than the time after which the locks
// of one that was given up are found.
const lockPatience = 500 * time.Millisecond

// Transact carries out one step of a transaction. This replica must lead. If the step is to lock
// keys, waits says that it waits for those that others hold, for lockPatience at most.
func (r *Replica) Transact(ctx context.Context, command store.Command, waits bool) (TransactionStep, error) {
	takesCommit := command.Kind != store.CommandTransact
	if command.Kind == store.CommandCommit && !takesCommit {
		// the code with which a leader of an older release refuses it
		return TransactionStep{}, wire.Invalid("not all members of shard %d are known to read this step", r.shard)
	}
	applied, err := r.controller.Propose(ctx, command)
	if waits {
		patient, cancel := context.WithTimeout(ctx, lockPatience)
		defer cancel()
		for err == nil && applied.Result.Code == store.Locked {
			if _, late := r.controller.WaitView(patient, func(v *store.View) bool { return !v.Blocks(&command) }); late != nil {
				break
			}
			applied, err = r.controller.Propose(ctx, command)
		}
	}
	if err != nil {
		return TransactionStep{}, err
	}
	if err := r.notForShard(applied.Result); err != nil {
		return TransactionStep{}, err
	}
	step := TransactionStep{Result: applied.Result, Receipt: r.writeReceipt(applied)}
	if takesCommit {
		step.CommitDeadline = r.controller.View().CommitDeadline()
	}
	return step, nil
}

// maxStepBytes bounds the body of PathTransaction.
const maxStepBytes = 2*wire.MaxTransactionBytes + 1<<20

func (r *Replica) serveTransaction(w http.ResponseWriter, req *http.Request) error {
	held := r.opt.Budget.Holder()
	defer held.Close()
	body, err := httpio.ReadValue(w, req, maxStepBytes, held)
	if err != nil {
		return err
	}
	entry, err := store.DecodeEntry(body)
	if err != nil || len(entry.Commands) != 1 || entry.Commands[0].Transaction == nil {
		return wire.Invalid("the body is no step of a transaction: %v", err)
	}
	ctx, cancel := r.bounded(req)
	defer cancel()
	step, err := r.Transact(ctx, entry.Commands[0], req.URL.Query().Has("waits"))
	if err != nil {
		return err
	}
	return httpio.WriteJSON(w, step)
}

// unlocked waits until no transaction holds a key of interest that held it in view, and returns a
// view in which that is so. Such a transaction may have been executed as far as its client knows,
// and the row may still be the old one. One that locks the key later was not executed when the read
// began.
func (r *Replica) unlocked(ctx context.Context, view *store.View, isOfInterest func(key []byte) bool) (*store.View, error) {
	if !view.HasLocks() {
		return view, nil
	}
	var held []store.Lock
	for _, l := range view.Locks() {
		if isOfInterest(l.Key) {
			held = append(held, l)
		}
	}
	if len(held) == 0 {
		return view, nil
	}
	later, err := r.controller.WaitView(ctx, func(v *store.View) bool {
		for _, l := range held {
			if id, locked := v.LockedBy(l.Key); locked && id == l.ID {
				return false
			}
		}
		return true
	})
	if err != nil {
		return nil, wire.Errorf(wire.CodeReadTimeout, "a transaction held a key for too long: try again")
	}
	return later, nil
}

// readUnlocked reads a view in which no key of interest may have been changed by a transaction that
// was answered before. Only a stale read without a session does not need that. For a bounded read
// it is stricter than needed, but a lock does not say when the client got its reply.
func (r *Replica) readUnlocked(ctx context.Context, o controller.ReadOptions, isOfInterest func(key []byte) bool) (*store.View, controller.ReadReceipt, error) {
	view, read, err := r.controller.Read(ctx, o)
	if err != nil || o.Consistency == wire.Stale && o.MinIndex == 0 || !view.HasLocks() {
		return view, read, err
	}
	if o.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Timeout)
		defer cancel()
	}
	if view, err = r.unlocked(ctx, view, isOfInterest); err != nil {
		return nil, read, err
	}
	read.Index = view.Index()
	return view, read, nil
}
