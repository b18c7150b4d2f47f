package httpserver

import (
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	// handlerStartTimeout is how long a new head waits for the previous head to reach its handler.
	handlerStartTimeout = 2 * time.Second
	// droppedHeadInterval is how often a new head checks whether net/http has dropped the previous
	// head.
	droppedHeadInterval = 20 * time.Millisecond
	// maxFramesPerWrite limits the frames that are read while one write waits. net/http queues a
	// reply to frames such as PING, and its own limit of 10,000 replies would need 650 KiB.
	maxFramesPerWrite = 100
)

var errNoHandler = errors.New("the previous request of the connection has not reached a handler")

// http2Conn is the connection that net/http reads and writes in HTTP/2. It keeps the slot of its
// conn, which waits while there is no stream.
//
// It also limits the requests that no handler knows of, because those have no slot yet: a head that
// has arrived only in part, a malformed request that net/http refuses itself, and a request that
// net/http queues behind the handlers of streams that were reset. A connection has at most one such
// request, because Read does not go on with a head until the previous head has reached its handler.
type http2Conn struct {
	net.Conn
	conn        *conn
	frames      frameScanner  // belongs to the goroutine that reads
	pendingHead chan struct{} // has an element from the start of a head until finishHead
	writing     chan struct{} // has an element during Write
	waitedAt    int           // frames.frames when Read last waited for Write
	handlers    atomic.Int32  // the number of handlers that run
	closed      atomic.Bool
}

func newHTTP2Conn(c *conn) *http2Conn {
	return &http2Conn{Conn: c.Conn, conn: c, pendingHead: make(chan struct{}, 1), writing: make(chan struct{}, 1)}
}

// enter is called by net/http when the first stream begins, and when the last stream has ended.
func (c *http2Conn) enter(state http.ConnState) {
	since := c.conn.waitsSince.Load()
	switch {
	case since == evicted:
	case state == http.StateActive:
		c.conn.waitsSince.CompareAndSwap(since, busy)
	case state == http.StateIdle:
		c.conn.waitsSince.CompareAndSwap(since, now())
	}
}

// Read implements net.Conn. net/http reads the header and the payload of each frame separately, so
// one call never both begins and ends the head of a request.
func (c *http2Conn) Read(p []byte) (int, error) {
	if c.frames.frames-c.waitedAt >= maxFramesPerWrite {
		c.waitedAt = c.frames.frames
		c.writing <- struct{}{} // each write has a deadline
		<-c.writing
	}
	n, err := c.Conn.Read(p)
	wasInHead := c.frames.inHead
	c.frames.scan(p[:n])
	switch {
	case c.frames.inHead && !wasInHead:
		if refused := c.beginHead(); refused != nil {
			return 0, refused
		}
	case wasInHead && !c.frames.inHead:
		_ = c.SetReadDeadline(time.Time{}) // fails only on a closed connection
		if c.frames.isTrailers {
			c.finishHead()
		}
	}
	return n, err
}

func (c *http2Conn) beginHead() error {
	if !c.awaitPreviousHead() {
		return errNoHandler
	}
	// The size of a head is not known until net/http has decompressed all of it.
	if c.frames.isLarge && !c.conn.connectionSlot.holdHead(largestHeadMemory) {
		return errNoMemory
	}
	return c.SetReadDeadline(time.Now().Add(c.conn.server.http2.ReadHeaderTimeout))
}

// awaitPreviousHead puts an element into pendingHead, and reports false if that takes too long.
func (c *http2Conn) awaitPreviousHead() bool {
	for range handlerStartTimeout / droppedHeadInterval {
		select {
		case c.pendingHead <- struct{}{}:
			return true
		case <-time.After(droppedHeadInterval):
		}
		// net/http queues a request while it runs maxStreams handlers. If the client resets that
		// request, net/http drops it as soon as a handler ends, and finishHead is never called.
		if c.frames.followsReset && c.handlers.Load() < maxStreams {
			c.finishHead()
		}
	}
	return false
}

// finishHead lets the next head be read. From now on, the stream accounts for its own head.
func (c *http2Conn) finishHead() {
	c.conn.connectionSlot.forgetHead()
	select {
	case <-c.pendingHead:
	default: // never wait, even if a later version of net/http reads frames differently
	}
}

// Write implements net.Conn.
func (c *http2Conn) Write(p []byte) (int, error) {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	return c.conn.writeInTime(p)
}

// Close implements net.Conn. It does not linger, because HTTP/2 ends a refused request without
// closing the connection.
func (c *http2Conn) Close() error {
	if c.closed.Swap(true) {
		return nil
	}
	return c.conn.end()
}
