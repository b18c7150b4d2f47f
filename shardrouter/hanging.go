package shardrouter

import (
	"context"
	"errors"
	"sync"
	"time"
)

// hangCheckAfter is how long an attempt waits for another node before that is asked for its status.
const hangCheckAfter = 500 * time.Millisecond

var errHangs = errors.New("it hangs, and another replica leads")

// hangDetector ends attempts at nodes that have stopped answering, which would otherwise take all
// the time of their requests.
type hangDetector struct {
	router *Router
	silent sync.Map // name of a node -> *sharedAnswer[bool]
}

// attempt calls try. It ends the wait for a reply if the node does not even tell its status, while
// another one leads the shard. A write that was sent is unknown then, as after any lost reply.
func (h *hangDetector) attempt(ctx context.Context, to target, try attempt) error {
	if to.local != nil {
		return try(ctx, to)
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	check := time.AfterFunc(hangCheckAfter, func() {
		for ; ctx.Err() == nil; sleep(ctx, hangCheckAfter) {
			if h.isSilent(ctx, to) && h.awaitLeader(ctx, to.shard) != to.node {
				end(errHangs)
			}
		}
	})
	defer check.Stop()
	err := try(ctx, to)
	if noReply, ok := err.(*transportError); ok && context.Cause(ctx) == errHangs {
		return &transportError{to: to, sent: noReply.sent, err: errHangs}
	}
	return err
}

func (h *hangDetector) isSilent(ctx context.Context, to target) bool {
	shared, _ := h.silent.LoadOrStore(to.node, new(sharedAnswer[bool]))
	silent, _ := shared.(*sharedAnswer[bool]).get(ctx, lastPause, func() (bool, bool) {
		asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
		defer cancel()
		_, err := h.router.statusOf(asking, to)
		return errors.Is(err, context.DeadlineExceeded), true
	})
	return silent
}

// awaitLeader returns a node that says that it leads; "" when ctx ends.
func (h *hangDetector) awaitLeader(ctx context.Context, shard uint32) string {
	for ; ctx.Err() == nil; sleep(ctx, 5*firstPause) {
		if found := h.router.findLeader(ctx, shard, h.router.leaderNews(shard)); found.node != "" {
			return found.node
		}
	}
	return ""
}
