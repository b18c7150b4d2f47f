package controller

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// Propose executes one command. A command that would change nothing, for example because its
// condition does not hold, gets no log entry; otherwise a client could fill the disks with such
// commands. It is answered from a linearizable read instead. That is linearizable, because the
// command would have had no effect at the moment of the read, which lies between the call and its
// return.
//
// Propose makes one attempt. If a transaction holds a key, the result is store.Locked.
func (c *Controller) Propose(ctx context.Context, command store.Command) (kv.Applied, error) {
	// a split must not overlap with a membership change: see membership.checkChange
	if command.Kind == store.CommandSplit {
		c.membership.changing.Lock()
		defer c.membership.changing.Unlock()
	}
	spansShards := command.SpansShards()
	mayBeRepeated := spansShards && c.View().IsRepetition(&command)
	// only the leader refuses early, because a follower's view may be out of date
	if spansShards && !mayBeRepeated && c.View().Blocks(&command) && c.Leading() {
		return c.applied(store.Result{Code: store.Locked}, 0, 0), nil
	}
	if !c.IsNoOp(&command) {
		return c.Start(command).Wait(ctx)
	}
	view, receipt, err := c.Read(ctx, ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return kv.Applied{}, notDecided(ctx, err)
	}
	if applied, isNoOp := c.ConfirmNoOp(view, receipt, command); isNoOp {
		return applied, nil
	}
	return c.Start(command).Wait(ctx) // another write came first, so the command now has an effect
}

// applied adds the receipt to the result of a command. term and index say where in the log the
// command was executed. The receipt of a repeated write names the entry of the first write instead,
// except for an increment, whose first entry is not known.
func (e *env) applied(result store.Result, term, index uint64) kv.Applied {
	if result.Replayed && result.ReplayIndex > 0 {
		term, index = result.ReplayTerm, result.ReplayIndex
	}
	return kv.Applied{Result: result, Receipt: wire.Receipt{
		Node: e.cfg.Node, Shard: e.cfg.Shard, Epoch: uint64(result.Epoch), Term: term, Index: index,
		Consistency: wire.Linearizable, AtLeader: true,
	}}
}

// PrepareSplit is store.StateMachine.PrepareSplit.
func (c *Controller) PrepareSplit(leaving store.BucketSet) { c.fsm.machine.PrepareSplit(leaving) }

// ConfirmNoOp answers a command from the view of a linearizable read, if it would change nothing.
func (c *Controller) ConfirmNoOp(
	view *store.View, read wire.Receipt, command store.Command,
) (applied kv.Applied, isNoOp bool) {
	result, isNoOp := c.dryRun(view, &command)
	return c.applied(result, read.Term, read.Index), isNoOp
}

// IsNoOp reports whether this replica is the leader and the command would change nothing in its
// current view. The view may be out of date, so the caller must confirm the result with
// ConfirmNoOp. The check is free for an unconditional put; for other writes it costs one lookup of
// the key.
func (c *Controller) IsNoOp(command *store.Command) bool {
	_, isNoOp := c.dryRun(c.View(), command)
	return isNoOp && c.Leading() && !c.life.closing.Load()
}

// dryRun reports whether the command would change nothing in view, and returns the result that the
// command would have. It extends store.View.DryRun by one case: it refuses a write with a new
// writer or idempotency key if its account had no space for such a write within the last second.
// The view cannot decide that case, because the state machine frees such space as time passes, and
// learns the time only from log entries.
func (c *Controller) dryRun(view *store.View, command *store.Command) (result store.Result, isNoOp bool) {
	result, isNoOp = view.DryRun(command)
	if isNoOp && view.ShowsDueRow(WallClock(), command.Key) {
		return store.Result{}, false // the row is past its deadline, and the command's log entry would remove it first
	}
	// Of the shards of a transaction, only the owner of the primary key stores the result.
	if isNoOp || !command.IsRepeatable() || !view.Owns(command.Key) {
		return result, isNoOp
	}
	short := shortageOf(command)
	if !c.proposer.shortages.isCurrent(short) || view.Remembers(command) {
		return store.Result{}, false
	}
	return store.Result{Code: short.code, Slot: store.SlotOf(command.Key), Epoch: view.Epoch()}, true
}

// notDecided converts the error of the read that should have confirmed a write as a no-op. The
// write was never proposed, so a timeout of the read becomes an error that means "not applied".
func notDecided(ctx context.Context, err error) error {
	var failure *Error
	if !errors.As(err, &failure) || failure.Code != wire.CodeReadTimeout {
		return err
	}
	if ctx.Err() != nil {
		return newError(wire.CodeOverloaded,
			"the request timed out before the write was proposed: try again, or give it more time")
	}
	return newError(wire.CodeNoLeader,
		"no majority confirmed in time whether this write has an effect: nothing was written, try again")
}
