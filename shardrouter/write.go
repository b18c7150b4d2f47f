package shardrouter

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kvorum/kvorum/wire"
)

// attempt carries a request out at one replica. A nil error means that it was answered there. Other
// errors are *wire.Error, when the replica refused it, or *transportError, when no reply came.
type attempt func(ctx context.Context, to target) error

// write carries a write out at its shard's leader. It retries only after proof that the attempt
// before had no effect: see afterWrite. While there is no leader it waits for one.
func (r *Router) write(ctx context.Context, shard uint32, try attempt) error {
	retry := &writeRetry{router: r, shard: shard, wait: r.newWaiter(), refusedBy: refusedBy{}}
	for {
		to, term, err := retry.nextLeader(ctx)
		if err != nil {
			return r.noLeader(shard, retry.last, retry.wait)
		}
		err = r.tryLeader(ctx, shard, to, try)
		r.unresponsive.note(to.node, err)
		switch afterWrite(err) {
		case writeDone:
			if err == nil {
				r.leaders.learn(shard, to.node)
			}
			return err
		case writeUnknown:
			// the node may be paused or cut off: the next write asks who leads
			r.leaders.forget(shard, to.node)
			return finalError(err)
		case writeRetriable:
			r.noteRefusal(shard, to, err)
			if !retry.prepareRetry(ctx, to, term, err) {
				return r.gaveUpError(shard, err)
			}
		}
	}
}

// writeStep is what may follow an attempt at a write.
type writeStep int

const (
	// the replica's answer is final: success, a refusal, or "unknown" from the leader itself
	writeDone writeStep = iota
	// no answer came, and the write may have been applied: it is never sent again
	writeUnknown
	// it was not applied, and may be sent again
	writeRetriable
)

// afterWrite is the table of what may follow an attempt that ended with err.
func afterWrite(err error) writeStep {
	var noReply *transportError
	switch {
	case err == nil:
		return writeDone
	case errors.As(err, &noReply) && noReply.sent:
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
var retryableCodes = []wire.Code{wire.CodeMisdirected, wire.CodeNoLeader, wire.CodeNotReady, wire.CodeDraining, wire.CodeDiskStalled}

// suspectAfter is how long a leader may take for a write before other writes ask who leads: it may
// be cut off or stopped, and another one elected. The write itself stays where it was sent, since
// it may be applied there.
const suspectAfter = time.Second

// tryLeader makes one attempt. If it takes longer than suspectAfter, the router forgets who leads.
func (r *Router) tryLeader(ctx context.Context, shard uint32, to target, try attempt) error {
	suspect := time.AfterFunc(suspectAfter, func() { r.leaders.forget(shard, to.node) })
	defer suspect.Stop()
	return r.hangs.attempt(ctx, to, try)
}

// writeRetry is what a write remembers between its attempts.
type writeRetry struct {
	router    *Router
	shard     uint32
	wait      *waiter
	refusedBy refusedBy
	refusals  int   // by other nodes
	last      error // the last attempt's; nil before the first attempt has failed
}

// refusedBy has the nodes that refused a write or could not be reached, each with the term in which
// it had said that it leads; 0 if the router had only assumed that it leads.
type refusedBy map[string]uint64

// prepareRetry records that a replica refused the write, or could not be reached. If the same one
// did so before, it pauses. It reports whether another attempt may follow: not when other nodes
// have refused the write wire.MaxRefusals times, and not when the time is over.
func (w *writeRetry) prepareRetry(ctx context.Context, to target, term uint64, err error) bool {
	w.last = err
	_, refusedBefore := w.refusedBy[to.node]
	w.refusedBy[to.node] = term
	var refusal *wire.Error
	if errors.As(err, &refusal) && to.local == nil {
		w.refusals++
		if w.refusals == wire.MaxRefusals {
			return false
		}
	}
	// A local leader with a stalled disk refuses at once, again and again, and is not counted.
	// Without the pause this would be a busy loop that never ends.
	if refusedBefore && w.wait.pause(ctx, w.router.leaderNews(w.shard)) != nil {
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
//  3. the leader that is found by asking all replicas, see askForLeader
func (w *writeRetry) nextLeader(ctx context.Context) (to target, term uint64, err error) {
	if to, ok := w.unlessRefused(w.router.localLeader(w.shard)); ok {
		return to, 0, nil
	}
	if to, ok := w.unlessRefused(w.router.leaders.get(w.shard)); ok {
		return to, 0, nil
	}
	return w.askForLeader(ctx)
}

// askForLeader asks all replicas who leads, again and again, until there is a leader that may be
// sent the write or the time to wait is over.
func (w *writeRetry) askForLeader(ctx context.Context) (to target, term uint64, err error) {
	r := w.router
	for {
		news := r.leaderNews(w.shard) // before localLeader: a change in between is not missed
		if to, ok := w.unlessRefused(r.localLeader(w.shard)); ok {
			return to, 0, nil
		}
		found := r.findLeader(ctx, w.shard, news)
		if to, ok := r.targetOf(w.shard, found.node); ok && w.maySendTo(found) {
			return to, found.term, nil
		}
		w.wait.reached = w.wait.reached || found.reached
		if !found.reached {
			r.askSeeds(ctx)
		}
		if err := w.wait.pause(ctx, news); err != nil {
			return target{}, 0, err
		}
	}
}

// unlessRefused returns where to send the write if node is to get it. ok is false if the node has
// refused it, or is not a known replica of the shard.
func (w *writeRetry) unlessRefused(node string) (to target, ok bool) {
	if _, refused := w.refusedBy[node]; refused {
		return target{}, false
	}
	return w.router.targetOf(w.shard, node)
}

// maySendTo reports whether the write may be sent to a node that says that it leads. A leader that
// has refused it will usually hand over its leadership. So it gets the write again only when it
// leads in a later term, or when half the time to wait is over.
func (w *writeRetry) maySendTo(found leaderAnswer) bool {
	refusedIn, refused := w.refusedBy[found.node]
	if !refused || w.wait.isHalfOver() {
		return true
	}
	// If the term of the refusal is not known, refusedIn is 0 and any term is later. Without a
	// pause the node would get the write again at once, and refuse it again.
	return w.wait.hasBegun() && found.term > refusedIn
}
