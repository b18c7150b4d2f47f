package shardrouter

import (
	"errors"
	"sync"
	"time"
)

const (
	maxHandshakes = 4 // with one node at a time
	// handshakeWait leaves a handshake half of dialTimeout: one that is given up is wasted work.
	handshakeWait = dialTimeout / 2
)

var errHandshakes = errors.New("earlier connections to it are still being opened")

// handshakes bounds the TLS handshakes with each node. After an election all waiting requests want
// a connection at once. On a busy machine their handshakes would all time out and begin again, and
// leave no processor time for Raft. A request that waits takes any connection that becomes free.
type handshakes struct {
	running sync.Map // by address: a channel with one token for each handshake
}

// begin waits until a handshake may begin. The function must be called at its end.
func (h *handshakes) begin(address string) (end func(), err error) {
	found, _ := h.running.LoadOrStore(address, make(chan struct{}, maxHandshakes))
	tokens := found.(chan struct{})
	select {
	case tokens <- struct{}{}:
		return func() { <-tokens }, nil
	case <-time.After(handshakeWait):
		return nil, errHandshakes
	}
}
