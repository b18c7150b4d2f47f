package replica

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// batchWindow is how many writes of one batch are under way at once: two full log entries, so that
// the proposer always has the next one ready, and one batch can't fill its queue.
const batchWindow = 1024

// Batch carries out requests independently of each other; those for the same key in this order. It
// returns one result per request, which must be closed, and the session after all of them. An error
// means that nothing was started.
func (r *Replica) Batch(ctx context.Context, requests []*kv.Request) (*Results, kv.Session, error) {
	if !r.Leads() {
		return nil, nil, r.notLeading()
	}
	if err := r.awaitTermStart(ctx); err != nil {
		return nil, nil, err
	}
	first := r.controller.View()
	b := &batchRun{
		replica: r, requests: requests, results: make([]wire.BatchResult, len(requests)), read: map[string]struct{}{}, numbers: map[numbering]uint64{},
	}
	b.writes = make([]startedWrite, 0, min(len(requests), batchWindow))
	for i, req := range requests {
		b.add(ctx, i, req)
	}
	b.endRound(ctx)
	return r.newResults(requests, b.results, first), b.session, nil
}

// termStartWait is how long a new leader may take to apply an entry of its term.
const termStartWait = time.Second

// awaitTermStart waits until this replica, which has just been elected, can answer reads. A batch
// that did not wait would have its gets refused one by one.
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

// Leads reports whether this replica takes itself for the leader. It may be wrong for a moment:
// then proposals fail.
func (r *Replica) Leads() bool { return r.controller.Leader() == r.controller.Node() }

// notLeading is the error for what only the leader can do. It names the leader, if this replica
// knows another one.
func (r *Replica) notLeading() error {
	refusal := &wire.Error{Code: wire.CodeMisdirected, Detail: "node " + r.controller.Node() + " does not lead"}
	if leader := r.controller.Leader(); leader != r.controller.Node() {
		refusal.Leader = leader
	}
	return refusal
}

// batchRun works in rounds. A round awaits all its writes and then answers all its gets by one
// linearizable read, so that a get sees every write before it. A write to a key that the round is
// to read ends the round first, so that no get sees a later write. A write that would change
// nothing counts as a get: it needs no log entry (see controller.Propose).
type batchRun struct {
	replica  *Replica
	requests []*kv.Request
	results  []wire.BatchResult
	session  kv.Session

	writes []startedWrite      // of this round, not yet awaited, in order
	gets   []int               // positions of this round's gets, and of its writes without effect
	read   map[string]struct{} // the keys of gets

	numbers map[numbering]uint64 // the number of the last write in each numbering
}

// numbering are the writes that are numbered together: those under one idempotency key in one slot.
type numbering struct {
	key  string
	slot store.Slot
}

type startedWrite struct {
	at       int
	command  store.Command
	proposal *controller.Proposal
}

// add starts request i if it is a write, and leaves it to the end of the round if it is a get. It
// may wait for earlier requests: see batchRun and batchWindow.
func (b *batchRun) add(ctx context.Context, i int, req *kv.Request) {
	if ctx.Err() != nil {
		// the requests before it have taken all the time, and this one is never started
		b.results[i] = httpio.FailedResult(i, wire.Errorf(wire.CodeOverloaded, "the batch's time was up before this operation was started: send it again, in a smaller batch"))
		return
	}
	key := string(req.Key)
	if req.Operation.Reads() {
		b.read[key] = struct{}{}
		b.gets = append(b.gets, i)
		return
	}
	if _, conflict := b.read[key]; conflict {
		b.endRound(ctx)
	}
	command := b.nextCommand(req)
	if b.replica.controller.IsNoOp(&command) && !b.writesKey(req.Key) {
		b.read[key] = struct{}{}
		b.gets = append(b.gets, i)
		return
	}
	if len(b.writes) == batchWindow {
		b.awaitWrites(ctx, batchWindow/2)
	}
	b.writes = append(b.writes, startedWrite{i, command, b.replica.controller.Start(command)})
}

// writesKey reports whether a write of the key is under way, whose result is not known yet.
func (b *batchRun) writesKey(key []byte) bool {
	return slices.ContainsFunc(b.writes, func(w startedWrite) bool { return bytes.Equal(b.requests[w.at].Key, key) })
}

// nextCommand makes the command of a write, with what only its batch knows: that it came with
// others, and the number of the numbered write before it. If that one gets lost, the machine
// refuses this one. Otherwise a repeat of the lost one would be taken for a duplicate.
func (b *batchRun) nextCommand(req *kv.Request) store.Command {
	command := req.Command()
	command.Batched = len(b.requests) > 1
	if command.Number > 0 {
		in := numbering{req.IdempotencyKey, b.replica.controller.View().Slot(req.Key)}
		command.After = b.numbers[in]
		b.numbers[in] = command.Number
	}
	return command
}

// endRound awaits the writes, then reads: one view answers all gets of the round.
func (b *batchRun) endRound(ctx context.Context) {
	b.awaitWrites(ctx, len(b.writes))
	b.runGets(ctx)
	clear(b.read)
}

// awaitWrites awaits the n oldest writes.
func (b *batchRun) awaitWrites(ctx context.Context, n int) {
	for i, w := range b.writes[:n] {
		applied, err := w.proposal.Wait(ctx)
		if err == nil && applied.Result.Code == store.Locked && !b.isWrittenAgain(i) {
			applied, err = b.replica.controller.Propose(ctx, w.command) // waits for the transaction
		}
		var reply kv.Reply
		if err == nil {
			reply, err = b.replica.answerWrite(b.requests[w.at], applied)
		}
		b.setResult(w.at, reply, err)
	}
	b.writes = append(b.writes[:0], b.writes[n:]...)
}

// isWrittenAgain reports whether a later write under way has the key of write i: then it may have
// been executed already, and write i must not come after it.
func (b *batchRun) isWrittenAgain(i int) bool {
	key := b.requests[b.writes[i].at].Key
	return slices.ContainsFunc(b.writes[i+1:], func(w startedWrite) bool { return bytes.Equal(b.requests[w.at].Key, key) })
}

// runGets answers all gets of the round from one view. A new view is needed only after a write that
// seemed to have no effect has one, because another client has written in the meantime.
func (b *batchRun) runGets(ctx context.Context) {
	keys := make([][]byte, len(b.gets))
	for i, at := range b.gets {
		keys[i] = b.requests[at].Key
	}
	for rest := b.gets; len(rest) > 0; {
		view, read, err := b.replica.readUnexpired(ctx, controller.ReadOptions{Consistency: wire.Linearizable}, func(key []byte) bool {
			_, reads := b.read[string(key)]
			return reads
		}, keys...)
		if err != nil && wire.AsError(err).Code == wire.CodeNoLeader {
			err = b.replica.notLeading() // so the router asks the next leader, as it does for writes
		}
		for isFresh := true; isFresh && len(rest) > 0; rest = rest[1:] {
			at := rest[0]
			switch {
			case err != nil:
				b.setResult(at, kv.Reply{}, err)
			case b.requests[at].Operation.Reads():
				b.answerGet(at, view, read)
			default:
				isFresh = b.answerNoEffect(ctx, at, view, read)
			}
		}
	}
	b.gets = b.gets[:0]
}

func (b *batchRun) answerGet(at int, view *store.View, read controller.ReadReceipt) {
	var reply kv.Reply
	refused := b.replica.readable(view, b.requests[at].Key)
	if refused == nil {
		row, found := view.Get(b.requests[at].Key)
		reply = kv.ReadReply(b.requests[at], row, found, b.replica.readReceipt(view, read))
	}
	b.setResult(at, reply, refused)
}

// answerNoEffect answers a write from the view if it would change nothing. Otherwise it is carried
// out, and the view is out of date.
func (b *batchRun) answerNoEffect(ctx context.Context, at int, view *store.View, read controller.ReadReceipt) (isFresh bool) {
	command := b.requests[at].Command()
	result, isFresh := b.replica.controller.DryRun(view, &command)
	if !isFresh {
		b.writes = append(b.writes, startedWrite{at, command, b.replica.controller.Start(command)})
		b.awaitWrites(ctx, 1)
		return false
	}
	reply, err := b.replica.answerWrite(b.requests[at], controller.Applied{Result: result, Index: read.Index, Term: read.Term, Node: read.Node})
	b.setResult(at, reply, err)
	return true
}

// setResult stores the result of request i.
func (b *batchRun) setResult(i int, reply kv.Reply, err error) {
	if err != nil {
		b.results[i] = httpio.FailedResult(i, err)
		return
	}
	b.session = b.session.With(reply.Receipt.Shard, reply.Receipt.Index)
	b.results[i] = httpio.BatchResult(i, b.requests[i].Operation, &reply)
}

// serveBatch answers a batch or a pack whose lines are all for this shard.
func (r *Replica) serveBatch(w http.ResponseWriter, req *http.Request) error {
	held := r.opt.Budget.Holder()
	defer held.Close()
	session, err := httpio.SessionOf(req.Header)
	if err != nil {
		return err
	}
	items, err := httpio.ReadBatch(w, req, r.opt.MaxValueBytes, held)
	if err != nil {
		return err
	}
	requests := make([]*kv.Request, len(items))
	for i := range items {
		if items[i].Err != nil { // the router sends only lines that it understood
			return items[i].Err
		}
		requests[i] = &items[i].Request
	}
	ctx, cancel := r.bounded(req)
	defer cancel()
	var results *Results
	var seen kv.Session
	if req.URL.Path == PathPack {
		results, seen, err = r.Pack(ctx, requests, session, 0)
	} else {
		results, seen, err = r.Batch(ctx, requests)
	}
	if err != nil {
		return err
	}
	defer results.Close()
	w.Header()[wire.HeaderSession] = []string{session.Merge(seen).String()}
	if results.Incomplete() {
		w.Header()[wire.HeaderIncomplete] = []string{"true"}
	}
	return writeResults(w, results)
}

func writeResults(w http.ResponseWriter, results *Results) error {
	stream := httpio.NewStream(w)
	count := 0
	for result, more := results.Next(); more; result, more = results.Next() {
		if stream.Result(&result) != nil {
			return nil // the other node has disconnected
		}
		count++
	}
	_ = stream.End(wire.End{Complete: true, Count: count})
	return nil
}
