package shardrouter

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

const (
	// how long an attempt waits for another node before that is asked for its status
	hangCheckAfter  = 500 * time.Millisecond
	hangCheckFresh  = 160 * time.Millisecond // how long attempts share the result
	hangLeaderPause = 50 * time.Millisecond  // between two searches for another leader
)

var errHangs = errors.New("it hangs, and another replica leads")

// hangDetector ends attempts at nodes that have stopped answering, which would otherwise take all
// the time of their requests.
type hangDetector struct {
	leaders *Leaders
	checks  sync.Map // name of a node -> *await.Shared[bool]
}

// attempt calls try. It ends the wait for a reply if the node does not even tell its status, while
// another one leads the shard. A write that was sent is unknown then, as after any lost reply.
func (h *hangDetector) attempt(ctx context.Context, to kv.Target, try kv.Attempt) error {
	if to.IsLocal() {
		return try(ctx, to)
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	check := time.AfterFunc(hangCheckAfter, func() {
		for ; ctx.Err() == nil; await.Sleep(ctx, hangCheckAfter) {
			if h.hangs(ctx, to) && h.awaitLeader(ctx, to.Shard) != to.Node {
				end(errHangs)
			}
		}
	})
	defer check.Stop()
	err := try(ctx, to)
	var noReply *kv.TransportError
	if errors.As(err, &noReply) && context.Cause(ctx) == errHangs {
		return &kv.TransportError{To: noReply.To, Sent: noReply.Sent, Err: errHangs}
	}
	return err
}

func (h *hangDetector) hangs(ctx context.Context, to kv.Target) bool {
	shared, _ := h.checks.LoadOrStore(to.Node, new(await.Shared[bool]))
	hangs, _ := shared.(*await.Shared[bool]).Get(ctx, hangCheckFresh, func() (bool, bool) {
		asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
		defer cancel()
		_, err := to.Admin.Status(asking)
		return errors.Is(err, context.DeadlineExceeded), true
	})
	return hangs
}

// awaitLeader returns a node that says that it leads; "" when ctx ends.
func (h *hangDetector) awaitLeader(ctx context.Context, shard wire.Shard) string {
	for ; ctx.Err() == nil; await.Sleep(ctx, hangLeaderPause) {
		if found := h.leaders.find(ctx, shard, h.leaders.changed(shard)); found.node != "" {
			return found.node
		}
	}
	return ""
}
