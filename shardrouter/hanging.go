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
	// hangCheckAfter is how long an attempt waits for a reply before the router asks the node for
	// its status.
	hangCheckAfter  = 500 * time.Millisecond
	hangCheckFresh  = 160 * time.Millisecond // how long other attempts may reuse the result of a status check
	hangLeaderPause = 50 * time.Millisecond  // between two searches for another leader
)

var errHangs = errors.New("the node hangs, and another replica leads")

// hangDetector cancels attempts at nodes that have stopped answering. Such an attempt would
// otherwise use up the whole timeout of its request.
type hangDetector struct {
	leaders *Leaders
	checks  sync.Map // name of a node -> *await.Shared[bool]
}

// attempt calls try. It cancels the call if the node does not even answer a status request and
// another node leads the shard. If a write was already sent, its outcome is then unknown, as after
// any lost reply.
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
	if errors.As(err, &noReply) && errors.Is(context.Cause(ctx), errHangs) {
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

// awaitLeader waits until some node reports that it leads the shard, and returns that node. It
// returns "" if ctx ends first.
func (h *hangDetector) awaitLeader(ctx context.Context, shard wire.Shard) string {
	for ; ctx.Err() == nil; await.Sleep(ctx, hangLeaderPause) {
		if found := h.leaders.find(ctx, shard, h.leaders.changed(shard)); found.node != "" {
			return found.node
		}
	}
	return ""
}

// Hangs reports whether a node of the slot table gives no answer at all within the timeout. A node
// that refuses the connection does not hang.
func (d *Directory) Hangs(ctx context.Context, node string, timeout time.Duration) bool {
	n, isKnown := d.Routing().Node(node)
	if !isKnown {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := d.Node(n).Table(ctx)
	return errors.Is(err, context.DeadlineExceeded)
}
