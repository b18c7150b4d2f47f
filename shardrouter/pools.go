package shardrouter

import (
	"errors"
	"sync"
)

// pool is a set of up to maxConnections connections to each node. Replies that last as long as a
// client wants have pools of their own, so that they leave connections for all other requests.
type pool int

const (
	poolOfRequests pool = iota
	poolOfRows          // listings and backups
	poolOfWatches
	poolCount
)

var errWatchesFull = errors.New("all connections for watches are in use")

// remoteWatches counts the watches at each other node. One that finds no connection must not wait
// for it, as watches may never end.
type remoteWatches struct {
	mu     sync.Mutex
	byNode map[string]int // guarded by mu
}

// enter reports whether there is a connection for one more watch. Then leave must follow.
func (w *remoteWatches) enter(node string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byNode[node] == maxConnections {
		return false
	}
	if w.byNode == nil {
		w.byNode = map[string]int{}
	}
	w.byNode[node]++
	return true
}

func (w *remoteWatches) leave(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byNode[node]--; w.byNode[node] == 0 {
		delete(w.byNode, node)
	}
}
