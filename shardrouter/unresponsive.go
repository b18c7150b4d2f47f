package shardrouter

import (
	"context"
	"errors"
	"sync"
	"time"
)

// unresponsiveFor is how long a node that did not answer is asked after all others. One that is
// paused, or cut off with open connections, would delay every read by ReadAttempt.
const unresponsiveFor = 5 * time.Second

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
	var failed *transportError
	noReply := errors.As(err, &failed)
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
