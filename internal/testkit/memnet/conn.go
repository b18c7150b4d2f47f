package memnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// bufferBytes is how much may be unread before a Write waits. net.Pipe has no buffer, so two ends
// that write at the same time would wait for each other.
const bufferBytes = 256 << 10

// latency is how long bytes take to arrive. Without latency, virtual time would stand still while
// two ends keep answering each other, so no timeout could ever end such an exchange.
const latency = 250 * time.Microsecond

// stream is one direction of a connection.
type stream struct {
	mu             sync.Mutex
	changed        sync.Cond
	unread         bytes.Buffer
	arrival        time.Time // when the first unread byte becomes readable
	reader, writer end
}

// end is the state of a stream's reader or writer.
type end struct {
	closed   bool
	deadline time.Time
}

func (e *end) err(operation string) error {
	switch {
	case e.closed:
		return &net.OpError{Op: operation, Net: "tcp", Err: net.ErrClosed}
	case !e.deadline.IsZero() && !time.Now().Before(e.deadline):
		return &net.OpError{Op: operation, Net: "tcp", Err: os.ErrDeadlineExceeded}
	}
	return nil
}

func newStream() *stream {
	s := &stream{}
	s.changed.L = &s.mu
	return s
}

func (s *stream) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	s.changed.Broadcast()
}

// wait returns after a change, or at the deadline unless that is zero. The caller holds mu.
func (s *stream) wait(deadline time.Time) {
	if !deadline.IsZero() {
		defer time.AfterFunc(time.Until(deadline), func() { s.change(func() {}) }).Stop()
	}
	s.changed.Wait()
}

type conn struct {
	in, out       *stream
	local, remote net.Addr
}

func (c *conn) Read(p []byte) (int, error) {
	s := c.in
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch err := s.reader.err("read"); {
		case err != nil:
			return 0, err
		case time.Now().Before(s.arrival):
			s.wait(s.arrival)
		case s.unread.Len() > 0 || len(p) == 0:
			s.changed.Broadcast()
			return s.unread.Read(p)
		case s.writer.closed:
			return 0, io.EOF
		default:
			s.wait(s.reader.deadline)
		}
	}
}

func (c *conn) Write(p []byte) (written int, err error) {
	s := c.out
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; ; s.wait(s.writer.deadline) {
		if err := s.writer.err("write"); err != nil {
			return written, err
		}
		if s.reader.closed {
			return written, &net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE}
		}
		if n := min(len(p)-written, bufferBytes-s.unread.Len()); n > 0 {
			if s.unread.Len() == 0 {
				s.arrival = time.Now().Add(latency)
			}
			s.unread.Write(p[written : written+n])
			written += n
			s.changed.Broadcast()
		}
		if written == len(p) {
			return written, nil
		}
	}
}

// CloseWrite ends the sending half, like that of a *net.TCPConn.
func (c *conn) CloseWrite() error {
	c.out.change(func() { c.out.writer.closed = true })
	return nil
}

func (c *conn) Close() error {
	c.in.change(func() { c.in.reader.closed = true })
	return c.CloseWrite()
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.change(func() { c.in.reader.deadline = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.change(func() { c.out.writer.deadline = t })
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t) // never fails
	return c.SetWriteDeadline(t)
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }
