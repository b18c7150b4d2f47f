package httpserver

import (
	"sync"
	"time"
)

// A client whose request is refused early may still be sending. Closing the connection at that
// point would reset it, and the client's kernel would discard the reply (RFC 9112, section 9.6). So
// the server lingers: it reads and discards the rest of the request, within these limits.
const (
	// lingerSilence is the base time for lingering. It grows by one second for every
	// bodyBytesPerSecond bytes that arrive.
	lingerSilence = 2 * time.Second
	// lingerLate replaces lingerSilence for a client that has already used up the time for its
	// body.
	lingerLate   = lingerSilence / 4
	lingerTime   = 2 * time.Minute
	lingerBytes  = 1 << 30
	lingerBuffer = 8 << 10
)

// lingeringConns are the connections whose reply was sent, and whose client may still be sending.
type lingeringConns struct {
	running sync.WaitGroup
	mu      struct {
		sync.Mutex
		open map[*conn]struct{}
		end  time.Time // deadline for all connections; set when the server stops
	}
}

// add registers a lingering connection. It reports false if the deadline of a stopping server has
// passed.
func (l *lingeringConns) add(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.mu.end.IsZero() && !time.Now().Before(l.mu.end) {
		return false
	}
	if l.mu.open == nil {
		l.mu.open = map[*conn]struct{}{}
	}
	l.mu.open[c] = struct{}{}
	l.running.Add(1)
	return true
}

func (l *lingeringConns) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.open)
}

func (l *lingeringConns) remove(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.open, c)
	l.running.Done()
}

// extend sets the connection's read deadline to t, or to the deadline of a stopping server if that
// is earlier.
func (l *lingeringConns) extend(c *conn, t time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.mu.end.IsZero() && l.mu.end.Before(t) {
		t = l.mu.end
	}
	return c.Conn.SetReadDeadline(t)
}

// stop makes all lingering connections end no later than t.
func (l *lingeringConns) stop(t time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.end = t
	for c := range l.mu.open {
		_ = c.Conn.SetReadDeadline(t) // fails only on a closed connection
	}
}

// wait returns when all have ended. No call of stop may follow.
func (l *lingeringConns) wait() { l.running.Wait() }

// Close implements net.Conn. It returns at once. A client that may still be sending gets time to
// read its reply.
func (c *conn) Close() error {
	if c.closed.Swap(true) {
		return nil
	}
	if c.maySend.Load() && !c.givenUp.Load() && c.server.linger.add(c) {
		go func() {
			defer c.server.linger.remove(c)
			c.drain()
			_ = c.end() // an error means that the client has disconnected
		}()
		return nil
	}
	return c.end()
}

func (c *conn) end() error {
	err := c.Conn.Close()
	c.connectionSlot.release()
	return err
}

// CloseWrite is called by net/http when a client may still be sending; net/http then waits half a
// second and closes the connection.
func (c *conn) CloseWrite() error {
	if !c.givenUp.Load() && c.server.linger.add(c) {
		defer c.server.linger.remove(c)
		c.drain()
	}
	return nil
}

// drain tells the client that the reply is complete, and discards what it still sends until it
// closes the connection.
func (c *conn) drain() {
	c.maySend.Store(false)
	c.waitsSince.CompareAndSwap(busy, now()) // from now on the connection may be evicted
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() != nil {
		return
	}
	start, silence := time.Now(), lingerSilence
	if c.late.Load() {
		silence = lingerLate
	}
	buffer := make([]byte, lingerBuffer)
	for dropped := 0; dropped < lingerBytes; {
		allowed := min(silence+time.Duration(dropped)*time.Second/bodyBytesPerSecond, lingerTime)
		if c.server.linger.extend(c, start.Add(allowed)) != nil {
			return
		}
		n, err := c.Conn.Read(buffer)
		if dropped += n; err != nil {
			return
		}
	}
}
