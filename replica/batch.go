package replica

import (
	"bytes"
	"context"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// batchWindow limits how many writes of one batch are in progress at once. It is enough for two
// full log entries, so the proposer always has the next entry ready, but a single batch cannot fill
// the proposer's queue.
const batchWindow = kv.MaxAutoBatch

// ExecuteBatch implements kv.Replica.
func (r *Replica) ExecuteBatch(
	ctx context.Context, requests []*kv.Request, o kv.BatchOptions,
) (kv.ShardResults, error) {
	needsLeader := !o.Auto || kv.HasWrites(requests)
	if needsLeader && !r.Leads() {
		return nil, r.notLeading()
	}
	first := r.controller.View()
	b := &batchRun{replica: r, options: o, requests: requests, results: make([]kv.Result, len(requests))}
	if !o.Auto {
		if err := r.awaitTermStart(ctx); err != nil {
			return nil, err
		}
		b.runInOrder(ctx)
	} else if err := b.runAtOnce(ctx); err != nil && !needsLeader {
		return nil, err // the batch has only reads, so another replica can answer all of it
	}
	return newResults(requests, b.results, r.slow, first), nil
}

// termStartWait is how long a batch waits for a new leader to apply an entry of its term.
const termStartWait = time.Second

// awaitTermStart waits until this replica can answer reads, in case it has only just been elected.
// Without this wait, each get of the batch would be refused individually.
func (r *Replica) awaitTermStart(ctx context.Context) error {
	if r.controller.Leading() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, termStartWait)
	defer cancel()
	if leader, _, err := r.controller.WaitLeader(ctx, 0); err != nil || leader != r.controller.Node() {
		return r.notLeading()
	}
	return nil
}

// batchRun holds the state of one call of ExecuteBatch. The writes of the batch share log entries,
// and its gets share one linearizable read. A write that appears to change nothing is treated like
// a get: see controller.Propose.
type batchRun struct {
	replica  *Replica
	options  kv.BatchOptions
	requests []*kv.Request
	results  []kv.Result

	writes []batchWrite // writes that were started and not yet awaited, in order
	gets   []int        // positions of the requests that wait for the read

	// These are nil in an auto-batch.
	readKeys map[string]bool   // the keys that the current phase will read
	numbers  map[uint64]uint64 // for each writer, the number of its last write so far
	// noOps has the commands of the writes that wait for the read, by position in the batch.
	noOps map[int]store.Command
}

type batchWrite struct {
	at       int // position in the batch
	command  store.Command
	proposal *controller.Proposal
}

// runAtOnce executes an auto-batch, whose requests are independent and need no order. It returns
// the error of the shared read.
func (b *batchRun) runAtOnce(ctx context.Context) error {
	for i, req := range b.requests {
		b.start(ctx, i, req.Command())
	}
	defer b.awaitWrites(ctx, len(b.writes)) // deferred, so that the read runs while the writes are in flight
	if len(b.gets) == 0 {
		return nil
	}
	r := b.replica
	view, read, err := r.controller.Read(ctx, controller.ReadOptions{
		Consistency: wire.Linearizable, Timeout: b.options.AttemptTimeout,
	})
	for _, at := range b.gets {
		if err != nil {
			b.sendAlone(at, "the read of the auto-batch failed")
		} else {
			b.answerAtOnce(at, view, read)
		}
	}
	return err
}

// answerAtOnce answers a request of an auto-batch from the view. If the answer would delay the
// other requests, it tells the client to send this request on its own instead.
func (b *batchRun) answerAtOnce(at int, view *store.View, read wire.Receipt) {
	req := b.requests[at]
	_, locked := view.LockedBy(req.Key)
	switch {
	case locked:
		b.sendAlone(at, "a transaction holds the key")
	case !b.answerFromView(at, view, read):
		b.sendAlone(at, "the key has just changed")
	case req.Operation.Reads() && view.ShowsDueRow(controller.WallClock(), req.Key):
		b.sendAlone(at, "the key has just reached its deadline")
	case b.results[at].Reply.Size > wire.MaxAutoBatchValueBytes:
		b.sendAlone(at, "the value is large")
	}
}

func (b *batchRun) sendAlone(at int, reason string) {
	b.results[at] = kv.Result{Err: kv.SendAlone(reason)}
}

// runInOrder executes a batch in phases. A phase first waits for all its writes and then answers
// all its gets, so that each get sees every earlier write. A write to a key that the current phase
// will read starts a new phase, so that no get sees a later write.
func (b *batchRun) runInOrder(ctx context.Context) {
	b.readKeys, b.numbers = map[string]bool{}, map[uint64]uint64{}
	b.noOps = map[int]store.Command{}
	for i, req := range b.requests {
		if ctx.Err() != nil {
			b.results[i].Err = wire.Errorf(wire.CodeOverloaded,
				"the batch timed out before this operation was started: send it again, in a smaller batch")
			continue
		}
		if !req.Operation.Reads() && b.readKeys[string(req.Key)] {
			b.endPhase(ctx)
		}
		command := b.nextCommand(req)
		if proposed := b.start(ctx, i, command); !proposed {
			b.readKeys[string(req.Key)] = true
			if !req.Operation.Reads() {
				b.noOps[i] = command
			}
		}
	}
	b.endPhase(ctx)
}

// nextCommand returns the command for req, with After set to the number of the previous write of
// the same writer. If that previous write is lost, After makes the state machine refuse this write
// too. Otherwise the lost write could not be sent again, because a higher number would already have
// been executed.
func (b *batchRun) nextCommand(req *kv.Request) store.Command {
	command := req.Command()
	if id := req.WriteID; !id.IsZero() && !req.Operation.Reads() && !b.hasMoved(req.Key) {
		command.After = b.numbers[id.Writer]
		b.numbers[id.Writer] = id.Number
	}
	return command
}

// commandAt returns the command of a write that waits for the read. The command keeps the field
// that nextCommand has set, because the write may have to be proposed after all.
func (b *batchRun) commandAt(at int) store.Command {
	if b.options.Auto {
		return b.requests[at].Command()
	}
	return b.noOps[at]
}

// hasMoved reports whether the key has moved to another shard. This shard will never execute a
// write to such a key, so no later write may wait for that write.
func (b *batchRun) hasMoved(key []byte) bool {
	view := b.replica.controller.View()
	return !view.Owns(key) && view.Ownership().MovedTo(store.BucketOf(key)) != 0
}

// start proposes a write, or adds a get or an apparent no-op to the requests that the shared read
// will answer. If batchWindow writes are in progress, it first waits for the older half of them.
func (b *batchRun) start(ctx context.Context, at int, command store.Command) (proposed bool) {
	c := b.replica.controller
	if b.requests[at].Operation.Reads() ||
		(c.IsNoOp(&command) && (b.options.Auto || !writesKey(b.writes, command.Key))) {
		b.gets = append(b.gets, at)
		return false
	}
	if b.writes == nil {
		b.writes = make([]batchWrite, 0, min(len(b.requests)-at, batchWindow))
	} else if len(b.writes) == batchWindow {
		b.awaitWrites(ctx, batchWindow/2)
	}
	b.writes = append(b.writes, batchWrite{at, command, c.Start(command)})
	return true
}

func writesKey(writes []batchWrite, key []byte) bool {
	for i := range writes {
		if bytes.Equal(writes[i].command.Key, key) {
			return true
		}
	}
	return false
}

func (b *batchRun) endPhase(ctx context.Context) {
	b.awaitWrites(ctx, len(b.writes))
	b.runGets(ctx)
	clear(b.readKeys)
	clear(b.noOps)
}

// awaitWrites awaits the n oldest writes.
func (b *batchRun) awaitWrites(ctx context.Context, n int) {
	for i := range n {
		w := &b.writes[i]
		result := &b.results[w.at]
		result.Reply, result.Err = pendingWrite{b.replica, b.requests[w.at], w.proposal}.Wait(ctx)
		switch {
		case result.Reply.Code != wire.CodeLocked:
		case b.options.Auto:
			b.sendAlone(w.at, "a transaction holds the key")
		case !writesKey(b.writes[i+1:], w.command.Key):
			// retry the locked write, unless a later write to the same key may already have been
			// executed
			result.Reply, result.Err = b.replica.write(ctx, b.requests[w.at], w.command)
		}
	}
	b.writes = append(b.writes[:0], b.writes[n:]...)
}

// runGets answers all gets of the phase from one view. An apparent no-op can turn out to have an
// effect because another client has written in the meantime. runGets then executes that write, and
// reads a new view for the remaining gets.
func (b *batchRun) runGets(ctx context.Context) {
	r, keys := b.replica, make([][]byte, len(b.gets))
	for i, at := range b.gets {
		keys[i] = b.requests[at].Key
	}
	isRead := func(key []byte) bool { return b.readKeys[string(key)] }
	for rest := b.gets; len(rest) > 0; {
		view, read, err := r.readUnexpired(ctx, controller.ReadOptions{Consistency: wire.Linearizable}, isRead, keys...)
		if err != nil && wire.AsError(err).Code == wire.CodeNoLeader {
			err = r.notLeading() // so the router calls the next leader, as it does for writes
		}
		for isFresh := true; isFresh && len(rest) > 0; rest = rest[1:] {
			req, result := b.requests[rest[0]], &b.results[rest[0]]
			if err != nil {
				result.Err = err
			} else if !b.answerFromView(rest[0], view, read) {
				result.Reply, result.Err = r.write(ctx, req, b.commandAt(rest[0]))
				isFresh = false
			}
		}
	}
	b.gets = b.gets[:0]
}

// answerFromView answers a get, or a write that changes nothing, from the view. It returns false if
// the request is a write that would have an effect.
func (b *batchRun) answerFromView(at int, view *store.View, read wire.Receipt) bool {
	r, req, result := b.replica, b.requests[at], &b.results[at]
	if req.Operation.Reads() {
		result.Reply, result.Err = r.answerRead(req, view, read)
		return true
	}
	applied, isNoOp := r.controller.ConfirmNoOp(view, read, b.commandAt(at))
	if isNoOp {
		result.Reply, result.Err = r.answerWrite(req, applied)
	}
	return isNoOp
}
