package peer

import (
	"net"
	"sync"
)

// backlog is how many connections of one kind may wait for Accept. Connections are normally
// accepted immediately, but after a restart all routers of the cluster dial at the same moment,
// each with many connections.
const backlog = 1024

// Conn is what a Listener's Accept returns.
type Conn struct {
	net.Conn
	Peer Identity // the dialer's identity from the handshake, which has passed all checks
}

// listener queues the connections of one kind for Accept. An entry in the queue is reserved before
// the dialer is told that it is accepted, so that an accepted connection is never dropped for lack
// of space.
type listener struct {
	address net.Addr
	queue   chan *Conn
	done    chan struct{} // closed with mu held
	mu      struct {
		sync.Mutex
		closed   bool
		reserved int // queued connections plus reservations; at most backlog
	}
}

func newListener(address net.Addr) *listener {
	return &listener{address: address, queue: make(chan *Conn, backlog), done: make(chan struct{})}
}

// reserve reserves an entry in the queue. Unless it returns a refusal, the caller must call put or
// release.
func (l *listener) reserve() *Refusal {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed {
		return &Refusal{Closing, "the node is shutting down: try another one, or this one later"}
	}
	if l.mu.reserved == backlog {
		return &Refusal{Busy, "the node has not yet taken up earlier connections: try again in a moment"}
	}
	l.mu.reserved++
	return nil
}

func (l *listener) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.reserved--
}

// put queues c in a reserved entry, or closes c if the listener is closed.
func (l *listener) put(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed {
		c.Close()
		return
	}
	l.queue <- c // never blocks, because the entry is reserved
}

// Accept waits for the next connection of this kind, which is a *Conn. After Close it returns
// net.ErrClosed.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		l.release()
		return c, nil
	case <-l.done:
		return nil, &net.OpError{Op: "accept", Net: l.address.Network(), Addr: l.address, Err: net.ErrClosed}
	}
}

// Close refuses further connections of this kind, and closes those that were not accepted. The port
// stays open. It may be called twice.
func (l *listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed {
		return nil
	}
	l.mu.closed = true
	close(l.done)
	for {
		select {
		case c := <-l.queue:
			c.Close()
		default:
			return nil
		}
	}
}

// Addr is the address of the port, shared by all kinds.
func (l *listener) Addr() net.Addr { return l.address }
