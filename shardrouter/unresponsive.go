package shardrouter

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// unresponsiveFor is how long a node that failed to answer is tried last. Otherwise a node that is
// paused, or cut off while its connections stay open, would delay every read by ReadAttempt.
const unresponsiveFor = 5 * time.Second

// slowRead applies to reads that the client cancels: if the read had waited at least this long for
// a node, that node counts as unresponsive. A healthy replica answers much sooner.
const slowRead = 100 * time.Millisecond

// unresponsiveNodes tracks the nodes that recently could not be reached or did not answer. Reads
// still try these nodes, but last.
type unresponsiveNodes struct {
	// lastUntil is the latest time in until, or nil. It lets most reads avoid the lock.
	lastUntil atomic.Pointer[time.Time]

	mu struct {
		sync.Mutex
		until map[string]time.Time
	}
}

func (u *unresponsiveNodes) init() { u.mu.until = map[string]time.Time{} }

// note records the result of an attempt at a node. A node that did not reply counts as unresponsive
// until it replies again or unresponsiveFor has passed. A canceled attempt is ignored.
func (u *unresponsiveNodes) note(node string, err error) {
	_, noReply := errors.AsType[*kv.TransportError](err)
	if noReply && errors.Is(err, context.Canceled) {
		return
	}
	if noReply {
		u.add(node)
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.mu.until, node)
}

// noteRead is like note, for a read. The node also counts as unresponsive if the read timed out
// there, or was canceled after slowRead. Its disk may be full, for example, so that the next read
// would wait as well. Without this rule, a client whose timeout is shorter than ReadAttempt would
// never reach another replica.
func (u *unresponsiveNodes) noteRead(node string, err error, began time.Time) {
	if err != nil && (wire.AsError(err).Code == wire.CodeReadTimeout ||
		(errors.Is(err, context.Canceled) && time.Since(began) >= slowRead)) {
		u.add(node)
		return
	}
	u.note(node, err)
}

func (u *unresponsiveNodes) add(node string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	until := time.Now().Add(unresponsiveFor)
	u.mu.until[node] = until
	u.lastUntil.Store(&until)
}

func (u *unresponsiveNodes) has(node string) bool {
	if last := u.lastUntil.Load(); last == nil || time.Now().After(*last) {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	until, ok := u.mu.until[node]
	if ok && time.Now().After(until) {
		delete(u.mu.until, node)
		return false
	}
	return ok
}
