package httpserver

import "time"

// A client is slow if a request has waited for it longer than slowGrace, and it sends less than
// slowBytesPerSecond. Its request continues until another client needs the place.
const (
	slowGrace          = 2 * time.Second
	slowBytesPerSecond = 16 << 10
)

// slowSince is since when a request waits for a slow client; 0 if it does not. Both this and at are
// points in time as the function now returns them. It may be called from any goroutine.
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
		_ = c.Conn.Close() // its goroutine ends by that
		return
	}
	_ = c.Conn.SetReadDeadline(time.Unix(1, 0)) // fails only on a closed connection
}
