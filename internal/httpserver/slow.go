package httpserver

import (
	"sync/atomic"
	"time"
)

// A client is slow if a write to it has been blocked for longer than slowGrace, or if it sends its
// body at less than slowBytesPerSecond after slowGrace. Its request continues until another client
// needs the connection slot.
const (
	slowGrace          = 2 * time.Second
	slowBytesPerSecond = 16 << 10
)

// progress records how fast a client sends its request and reads the reply. Timestamps are values
// of the function now.
type progress struct {
	wholeRequest atomic.Bool  // the request has been read to its end
	bodyBytes    atomic.Int64 // body bytes of this request, except those that arrived together with its head
	bodySince    atomic.Int64 // timestamp of the first read of the body; 0 before that
	writesSince  atomic.Int64 // timestamp of the start of the current Write; 0 if there is none
}

func (p *progress) hasWholeRequest() bool { return p.wholeRequest.Load() }

// slowSince returns the timestamp since which the request has been waiting for a slow client, or 0
// if the client is not slow at the timestamp at. It may be called from any goroutine.
func (p *progress) slowSince(at int64) int64 {
	if since := p.writesSince.Load(); since != 0 && at-since > int64(slowGrace) {
		return since
	}
	since := p.bodySince.Load()
	if since == 0 || p.wholeRequest.Load() {
		return 0
	}
	late := time.Duration(at-since) - slowGrace
	if late > 0 && float64(p.bodyBytes.Load()) < late.Seconds()*slowBytesPerSecond {
		return since
	}
	return 0
}

// giveUp ends the wait for a slow client. If it sends too slowly it gets the handler's reply to an
// incomplete body. If it reads too slowly the connection is closed.
func (c *conn) giveUp() {
	c.givenUp.Store(true)
	if c.writesSince.Load() != 0 {
		_ = c.Conn.Close() // this makes its goroutine exit
		return
	}
	_ = c.Conn.SetReadDeadline(longAgo()) // fails only on a closed connection
}
