package httpserver

import "time"

// A client is slow if a write to it has been blocked for longer than slowGrace, or if it sends its
// body at less than slowBytesPerSecond after slowGrace. Its request continues until another client
// needs the connection slot.
const (
	slowGrace          = 2 * time.Second
	slowBytesPerSecond = 16 << 10
)

// slowSince returns the timestamp since which the request has been waiting for a slow client, or 0
// if the client is not slow at the timestamp at. Timestamps are values of the function now. It may
// be called from any goroutine.
func (c *conn) slowSince(at int64) int64 {
	if since := c.writesSince.Load(); since != 0 && at-since > int64(slowGrace) {
		return since
	}
	since := c.bodySince.Load()
	if since == 0 || c.wholeRequest.Load() {
		return 0
	}
	late := time.Duration(at-since) - slowGrace
	if late > 0 && float64(c.bodyBytes.Load()) < late.Seconds()*slowBytesPerSecond {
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
	_ = c.Conn.SetReadDeadline(time.Unix(1, 0)) // fails only on a closed connection
}
