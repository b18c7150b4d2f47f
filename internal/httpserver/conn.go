package httpserver

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/network"
)

const (
	// bodyBytesPerSecond is the average rate at which a client must send a body once BodyTimeout
	// has passed.
	bodyBytesPerSecond = 1 << 10
	// writeTimeout closes a connection whose client reads nothing for this long. Handlers that send
	// large replies set shorter deadlines.
	writeTimeout = time.Minute
)

// tlsHandshake is the first byte of a TLS connection. No HTTP request begins with it.
const tlsHandshake = 0x16

// Special values of waitsSince.
const (
	busy    = 0  // a request is in progress
	evicted = -1 // closed while waiting, to make space for another connection or by Shutdown
)

// started is the origin of the timestamps in atomic fields. Its monotonic reading keeps them
// correct when the wall clock is changed.
var started = time.Now()

// now returns the nanoseconds since started. The result is always positive, so it never equals busy
// or evicted.
func now() int64 { return max(1, int64(time.Since(started))) }

var errEvicted = errors.New("the connection was idle and made space for another")

// conn is the connection that net/http reads and writes. Its non-atomic fields belong to the
// goroutine that serves the connection. While a handler runs, they belong to the background
// goroutine in which net/http watches for the client to disconnect.
//
// A connection is in one of these states:
//
//	waiting   for a request: expecting is true, and waitsSince is when the wait began
//	head      part of the request's head has arrived: waitsSince is when its first piece arrived
//	body      the handler runs and may read the body: expecting is false, waitsSince is busy
//	replying  the whole request has been read: wholeRequest is true (a reply may begin earlier)
//	evicted   waitsSince is evicted: the connection is closed and takes no more requests
//
// After the reply, the connection is either waiting again or closed. While drain discards what the
// client still sends, waitsSince is a timestamp again, so that the connection can be evicted.
//
// All timestamps are values of the function now.
type conn struct {
	net.Conn
	progress
	server         *Server
	connectionSlot connectionSlot // what the ConnectionLimiter knows about this connection

	waitsSince atomic.Int64 // a timestamp (see the states above), or busy, or evicted
	maySend    atomic.Bool  // the client has a reply, and may still be sending
	closed     atomic.Bool

	needsHandshake bool // the connection uses TLS, and nothing has been read yet

	expecting bool // waiting for a request, or for the rest of its head
	head      head
	refused   error // if set, Read and Write fail with this error

	readDeadline atomic.Int64 // timestamp of the read deadline that net/http set; 0 if none
	late         atomic.Bool  // the body did not come in time
	givenUp      atomic.Bool  // the client was too slow, and its connection slot went to another connection

	ownWriteDeadline atomic.Bool // a handler has set a write deadline
	writeUntil       time.Time   // the default write deadline, used while no handler has set one
}

// enter is called by net/http when a request begins and ends.
func (c *conn) enter(state http.ConnState) {
	switch state {
	case http.StateActive:
		c.expecting = false
		if since := c.waitsSince.Load(); since > 0 {
			c.waitsSince.CompareAndSwap(since, busy)
		}
		c.bodyBytes.Store(0)
		c.bodySince.Store(0)
	case http.StateIdle:
		if c.givenUp.Load() { // the request has finished, but its connection slot is already taken
			_ = c.Conn.Close()
		}
		c.connectionSlot.forgetHead()
		c.expectRequest()
	}
}

func (c *conn) expectRequest() {
	c.expecting = true
	c.head = head{}
	c.wholeRequest.Store(false)
	if c.waitsSince.Load() != evicted {
		c.waitsSince.Store(now())
	}
}

func (c *conn) slot() *connectionSlot { return &c.connectionSlot }

// waitingSince is when the connection began to wait for a request; 0 if it does not wait.
func (c *conn) waitingSince() int64 { return max(c.waitsSince.Load(), 0) }

func (c *conn) closeIfWaiting(since int64) bool {
	if !c.waitsSince.CompareAndSwap(since, evicted) {
		return false
	}
	_ = c.Conn.Close() // this makes its goroutine exit
	return true
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	if c.wholeRequest.Load() && len(p) == 1 {
		return c.awaitDisconnect(p)
	}
	if c.refused != nil {
		return 0, c.refused
	}
	if c.needsHandshake && c.handshake() == protocolHTTP2 {
		c.refused = io.EOF // the server for HTTP/1.1 lets go of the connection without a reply
		c.server.serveHTTP2(c)
		return 0, c.refused
	}
	if !c.expecting && c.bodySince.Load() == 0 {
		c.bodySince.Store(now())
	}
	n, err := c.Conn.Read(p)
	if err != nil && c.speaksPlainHTTP(err) {
		c.refused = err
		return 0, err
	}
	for n > 0 && err == nil && c.expecting && c.head.bytes == 0 && !c.head.carried {
		if rest := withoutEmptyLines(p[:n]); len(rest) > 0 {
			n = copy(p, rest)
			break
		}
		n, err = c.Conn.Read(p)
	}
	for n == 0 && !c.expecting && errors.Is(err, os.ErrDeadlineExceeded) && c.moreTime() {
		n, err = c.Conn.Read(p)
	}
	if n == 0 {
		return n, err
	}
	if c.expecting {
		if failed := c.readHead(p[:n]); failed != nil {
			// net/http sends no reply of its own after this kind of read error.
			c.refused = &net.OpError{Op: "read", Net: "tcp", Addr: c.RemoteAddr(), Err: failed}
			return 0, c.refused
		}
	} else {
		c.bodyBytes.Add(int64(n))
		c.head.atEnd = false
	}
	return n, err
}

// awaitDisconnect waits, while a handler runs, until more data arrives or the client disconnects.
// It hides an EOF from net/http, which would treat it as a disconnect and cancel the request,
// because a client that has closed only its sending half still wants the reply.
func (c *conn) awaitDisconnect(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	// skip empty lines before the next request
	for n > 0 && err == nil && c.head.atEnd && len(withoutEmptyLines(p[:n])) == 0 {
		n, err = c.Conn.Read(p)
	}
	if errors.Is(err, io.EOF) {
		err = network.AwaitReset(c.Conn)
	}
	if n == 0 {
		c.maySend.Store(false)
	}
	return n, err
}

// readHead checks a piece of a request's head before net/http parses it.
func (c *conn) readHead(got []byte) error {
	waits := c.waitsSince.Load()
	if c.head.bytes == 0 && got[0] == tlsHandshake {
		c.refuse(speaksTLS)
		return errTLS
	}
	c.head.add(got)
	if c.head.lines > maxHeaderLines && c.connectionSlot.in != nil {
		c.refuse(tooManyLines)
		return errTooManyLines
	}
	if !c.connectionSlot.holdHead(c.head.memory()) {
		c.refuseForNow(noMemory, got)
		return errNoMemory
	}
	since := int64(busy)
	if !c.head.whole {
		since = waits
		if c.head.bytes == len(got) { // the first piece
			since = now()
		}
	}
	if waits == evicted || !c.waitsSince.CompareAndSwap(waits, since) {
		return errEvicted
	}
	return nil
}

// moreTime extends the read deadline for a client that continues to send.
func (c *conn) moreTime() bool {
	deadline := c.readDeadline.Load()
	if deadline == 0 || c.givenUp.Load() {
		return false
	}
	moved := started.Add(time.Duration(deadline) + time.Duration(c.bodyBytes.Load())*time.Second/bodyBytesPerSecond)
	c.late.Store(!time.Now().Before(moved))
	return !c.late.Load() && c.Conn.SetReadDeadline(moved) == nil
}

// SetReadDeadline implements net.Conn. net/http clears the deadline after the last byte of a
// request, before it watches for a disconnect. A zero t therefore tells conn that the whole request
// has been read.
func (c *conn) SetReadDeadline(t time.Time) error {
	if t.IsZero() {
		c.readDeadline.Store(0)
		if !c.expecting {
			c.wholeRequest.Store(true)
		}
	} else {
		c.readDeadline.Store(int64(t.Sub(started)))
		if c.expecting {
			c.head.deadline()
		}
	}
	err := c.Conn.SetReadDeadline(t)
	// giveUp may have just expired the deadline, and the call above must not undo that
	if c.givenUp.Load() && !t.IsZero() {
		return c.Conn.SetReadDeadline(longAgo())
	}
	return err
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if c.refused != nil {
		return 0, c.refused
	}
	if !c.maySend.Load() {
		c.maySend.Store(true)
	}
	return c.writeInTime(p)
}

// writeInTime writes with the handler's deadline, or else with the default deadline.
func (c *conn) writeInTime(p []byte) (int, error) {
	current := time.Now()
	if !c.ownWriteDeadline.Load() && c.writeUntil.Sub(current) < writeTimeout/2 {
		c.writeUntil = current.Add(writeTimeout)
		_ = c.Conn.SetWriteDeadline(c.writeUntil) // fails only on a closed connection
	}
	c.writesSince.Store(now())
	defer c.writesSince.Store(0)
	return c.Conn.Write(p)
}

// SetWriteDeadline implements net.Conn. While the handler has set no deadline, Write sets one.
func (c *conn) SetWriteDeadline(t time.Time) error {
	if !t.IsZero() {
		c.ownWriteDeadline.Store(true)
		return c.Conn.SetWriteDeadline(t)
	}
	if c.ownWriteDeadline.Swap(false) {
		c.writeUntil = time.Time{}
	}
	return nil
}
