package shardrouter

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// unresponsiveFor is how long a node that did not answer is asked after all others. One that is
// paused, or cut off with open connections, would delay every read by ReadAttempt.
const unresponsiveFor = 5 * time.Second

// slowRead is how long a node must have kept a read waiting when a client gives up, to count as
// unresponsive. A healthy replica answers much sooner.
const slowRead = 100 * time.Millisecond

// unresponsiveNodes are those that could not be reached or did not answer lately. They are still
// asked, but last.
type unresponsiveNodes struct {
	mu struct {
		sync.Mutex
		until map[string]time.Time
	}
}

func (u *unresponsiveNodes) init() { u.mu.until = map[string]time.Time{} }

// note records the result of an attempt at a node. Without a reply it counts as unresponsive, until
// a reply comes or unresponsiveFor is over. A cancelled attempt says nothing.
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

// noteRead is note for a read. A node also counts as unresponsive if the read waited there in vain:
// its disk may be full, so the next read would wait, too. A client whose time limit is below
// ReadAttempt would then never get to another replica.
func (u *unresponsiveNodes) noteRead(node string, err error, began time.Time) {
	if err != nil && (wire.AsError(err).Code == wire.CodeReadTimeout || errors.Is(err, context.Canceled) && time.Since(began) >= slowRead) {
		u.add(node)
		return
	}
	u.note(node, err)
}

func (u *unresponsiveNodes) add(node string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.mu.until[node] = time.Now().Add(unresponsiveFor)
}

func (u *unresponsiveNodes) has(node string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	until, ok := u.mu.until[node]
	if ok && time.Now().After(until) {
		delete(u.mu.until, node)
		return false
	}
	return ok
}
