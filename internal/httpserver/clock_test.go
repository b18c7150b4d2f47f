package httpserver

import (
	"net"
	"strings"
	"testing"
	"time"
)

// deadlineConn keeps the last read deadline.
type deadlineConn struct {
	net.Conn
	deadline time.Time
}

func (c *deadlineConn) SetReadDeadline(t time.Time) error {
	c.deadline = t
	return nil
}

// TestTimesDoNotFollowTheClock: setting the system's clock changes no timeout of an open
// connection.
func TestTimesDoNotFollowTheClock(t *testing.T) {
	inner := &deadlineConn{}
	c := &conn{server: new(Server), Conn: inner}
	before := time.Since(started)
	c.expectRequest()
	if since := time.Duration(c.waitingSince()); since < before || since > time.Since(started) {
		t.Errorf("it waits since %s after the start of the process", since)
	}
	if err := c.SetReadDeadline(time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if !c.moreTime() || !strings.Contains(inner.deadline.String(), " m=") { // the monotonic part
		t.Errorf("the deadline was moved to %s, which follows the clock", inner.deadline)
	}
}
