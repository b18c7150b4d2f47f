package shardrouter

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

// Write executes a write at the shard's leader. It retries only after proof that the previous
// attempt had no effect; see afterWrite. While there is no leader, it waits for one, unless the
// shard's circuit breaker is open.
func (s *Shards) Write(ctx context.Context, shard wire.Shard, try kv.Attempt) error {
	retry := &writeRetry{dir: s.dir, leaders: s.leaders, shard: shard, wait: s.newBackoff(), refusedBy: refusedBy{}}
	retry.waiter = waiter{breakers: &s.breakers, shard: shard}
	if err := retry.waiter.admit(); err != nil {
		return err
	}
	defer retry.waiter.end()
	for {
		to, term, err := retry.nextLeader(ctx)
		if err != nil {
			return s.noLeader(retry)
		}
		err = s.tryLeader(ctx, shard, to, try)
		s.unresponsive.note(to.Node, err)
		switch afterWrite(err) {
		case writeDone:
			retry.waiter.noteLeader()
			if err == nil {
				s.leaders.Learn(shard, to.Node)
			}
			return err
		case writeUnknown:
			// The node may be paused or cut off, so make the next write look for the leader again.
			s.leaders.forget(shard, to.Node)
			return kv.FinalError(err)
		case writeRetriable:
			s.noteRefusal(shard, to, err)
			if !retry.prepareRetry(ctx, to, term, err) {
				return s.gaveUpError(shard, err)
			}
		}
	}
}

// writeStep is what may follow an attempt at a write.
type writeStep int

const (
	// writeDone means that the replica's answer is final: success, a refusal, or "unknown" from the
	// leader itself.
	writeDone writeStep = iota
	// writeUnknown means that no answer came. The write may have been applied, so it is never sent
	// again.
	writeUnknown
	// writeRetriable means that the write was not applied, and may be sent again.
	writeRetriable
)

// afterWrite classifies the result of an attempt at a write. It implements the retry rule in
// README.md.
func afterWrite(err error) writeStep {
	var noReply *kv.TransportError
	switch {
	case err == nil:
		return writeDone
	case errors.As(err, &noReply) && noReply.Sent:
		return writeUnknown
	case errors.As(err, &noReply):
		return writeRetriable
	case slices.Contains(retryableCodes, wire.AsError(err).Code):
		return writeRetriable
	}
	return writeDone
}

// retryableCodes are the refusals after which another replica, or the same one a little later, may
// accept the request. All of them prove that it was not applied.
var retryableCodes = []wire.Code{
	wire.CodeMisdirected, wire.CodeNoLeader, wire.CodeNotReady, wire.CodeDraining, wire.CodeDiskStalled,
}

// suspectAfter is how long a write may take before the router stops assuming that its target leads.
// The node may be cut off or stopped, and another leader may have been elected, so later writes
// look for the leader again. The slow write itself is not sent elsewhere, because it may still be
// applied.
const suspectAfter = time.Second

// tryLeader makes one attempt. If it takes longer than suspectAfter, the router forgets who leads.
func (s *Shards) tryLeader(ctx context.Context, shard wire.Shard, to kv.Target, try kv.Attempt) error {
	suspect := time.AfterFunc(suspectAfter, func() { s.leaders.forget(shard, to.Node) })
	defer suspect.Stop()
	return s.hangs.attempt(ctx, to, try)
}

// writeRetry is what a write remembers between its attempts.
type writeRetry struct {
	dir       *Directory
	leaders   *Leaders
	shard     wire.Shard
	wait      *await.Backoff
	reached   bool // some replica has answered, even if only that it does not lead
	refusedBy refusedBy
	refusals  int   // number of refusals by other nodes
	last      error // the last attempt's; nil before the first attempt has failed
	waiter    waiter
	tripped   error // set if the shard's circuit breaker has ended the wait
}

// refusedBy has the nodes that refused a write or could not be reached, each with the term in which
// it had said that it leads; 0 if the router had only assumed that it leads.
type refusedBy map[string]uint64

// prepareRetry records that a replica refused the write or could not be reached. It pauses if the
// same replica has failed before. It reports false if no further attempt may follow, because other
// nodes have refused the write wire.MaxRefusals times or time has run out.
func (w *writeRetry) prepareRetry(ctx context.Context, to kv.Target, term uint64, err error) bool {
	w.last = err
	_, refusedBefore := w.refusedBy[to.Node]
	w.refusedBy[to.Node] = term
	var refusal *wire.Error
	if errors.As(err, &refusal) && !to.IsLocal() {
		w.refusals++
		if w.refusals == wire.MaxRefusals {
			return false
		}
	}
	// A local leader with a stalled disk refuses immediately every time, and local refusals are not
	// counted. Without the pause this would be an endless busy loop.
	if refusedBefore && w.wait.Pause(ctx, w.leaders.changed(w.shard)) != nil {
		return false
	}
	return ctx.Err() == nil
}

// nextLeader returns the replica to send the write to, and the term in which it says that it leads;
// 0 if the router only assumes that it leads. It takes the first of these that has not refused the
// write:
//
//  1. the leader that the local replica knows, if it belongs to the shard
//  2. the leader that earlier replies named
//  3. the leader that is found by asking all replicas, see awaitLeader
//
// If the leader may be frozen, nextLeader begins with the third step. A write that is sent to a
// frozen node has an unknown outcome, and ends only when that node is found to hang.
func (w *writeRetry) nextLeader(ctx context.Context) (to kv.Target, term uint64, err error) {
	if w.leaders.isLate(w.shard) {
		return w.awaitLeader(ctx)
	}
	if to, ok := w.unlessRefused(w.leaders.local(w.shard)); ok {
		return to, 0, nil
	}
	if to, ok := w.unlessRefused(w.leaders.get(w.shard)); ok {
		return to, 0, nil
	}
	return w.awaitLeader(ctx)
}

// awaitLeader asks all replicas who leads, again and again, until there is a leader that may be
// sent the write or the time to wait is over.
func (w *writeRetry) awaitLeader(ctx context.Context) (to kv.Target, term uint64, err error) {
	for {
		news := w.leaders.changed(w.shard) // get the channel before reading the leader, so that no change is missed
		if to, ok := w.unlessRefused(w.leaders.local(w.shard)); ok && !w.leaders.isLate(w.shard) {
			return to, 0, nil
		}
		found := w.leaders.find(ctx, w.shard, news)
		if to, ok := w.dir.targetOf(w.shard, found.node); ok && w.maySendTo(found) {
			w.waiter.noteLeader() // other requests must not fail while this write is on its way
			return to, found.term, nil
		}
		w.reached = w.reached || found.reached
		if !found.reached {
			w.leaders.querySeeds(ctx)
		}
		if found.node == "" {
			if w.tripped = w.waiter.noteNoLeader(); w.tripped != nil {
				return kv.Target{}, 0, w.tripped
			}
		}
		if err := w.wait.Pause(ctx, news); err != nil {
			return kv.Target{}, 0, err
		}
	}
}

// unlessRefused returns the shard's replica on node. ok is false if that node has already refused
// the write, or is not a known replica of the shard.
func (w *writeRetry) unlessRefused(node string) (to kv.Target, ok bool) {
	if _, refused := w.refusedBy[node]; refused {
		return kv.Target{}, false
	}
	return w.dir.targetOf(w.shard, node)
}

// maySendTo reports whether the write may be sent to a node that says that it leads. A leader that
// has refused the write is usually about to hand over its leadership. So the write is sent to that
// node again only if it leads in a later term, or once half of the waiting time has passed.
func (w *writeRetry) maySendTo(found leaderAnswer) bool {
	refusedIn, refused := w.refusedBy[found.node]
	if !refused || w.wait.IsHalfOver() {
		return true
	}
	// If the term of the refusal is unknown, refusedIn is 0 and every term counts as later. So at
	// least one pause is required, or the node would get the write again immediately and refuse it
	// again.
	return w.wait.HasBegun() && found.term > refusedIn
}
