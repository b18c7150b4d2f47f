package httpserver

import (
	"io"
	"net/http"
	"sync"
	"time"
)

// resetTimeout is how long the reset of a stream may wait behind other data that the client does
// not read. After that time the connection is closed.
const resetTimeout = time.Second

// longAgo returns a deadline that has always passed.
func longAgo() time.Time { return time.Unix(1, 0) }

// stream is the http.ResponseWriter of one request in HTTP/2, and the occupant of its slot. It
// gives deadlines the meaning that they have in HTTP/1.1: the deadline of the body moves while the
// body arrives, every write has a deadline, and a write deadline matters only while a write waits.
type stream struct {
	http.ResponseWriter
	progress
	control        *http.ResponseController
	conn           *conn
	connectionSlot connectionSlot
	contentLength  int64     // of the request; -1 if it is not known
	bodyDeadline   time.Time // before it is moved for the bytes that have arrived

	mu struct {
		sync.Mutex
		writeDeadline time.Time   // set by the handler; zero if there is none
		writeTimer    *time.Timer // runs while a write waits; nil before the first write
		waitUntil     time.Time   // when writeTimer is due; zero if no write waits
		wasReset      bool
		ended         bool // the handler has returned, so control must not be used
	}
}

func newStream(w http.ResponseWriter, r *http.Request, c *conn) *stream {
	s := &stream{
		ResponseWriter: w,
		control:        http.NewResponseController(w),
		conn:           c,
		contentLength:  r.ContentLength,
		bodyDeadline:   time.Now().Add(c.server.http2.ReadTimeout),
	}
	s.wholeRequest.Store(r.ContentLength == 0)
	// Remove the server's WriteTimeout, which would also end a stream that is not writing.
	_ = s.control.SetWriteDeadline(time.Time{}) // never fails in HTTP/2
	return s
}

// end frees the slot. It must be called before the handler returns to net/http.
func (s *stream) end() {
	s.mu.Lock()
	s.mu.ended = true
	s.mu.Unlock()
	s.connectionSlot.release()
}

func (s *stream) slot() *connectionSlot { return &s.connectionSlot }

// waitingSince returns 0, because a stream always has a request.
func (s *stream) waitingSince() int64 { return 0 }

func (s *stream) closeIfWaiting(int64) bool { return false }

// giveUp ends the wait for a slow client. If it sends too slowly it gets the handler's reply to an
// incomplete body. If it reads too slowly the stream is reset.
func (s *stream) giveUp() {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.mu.ended:
	case !s.mu.waitUntil.IsZero():
		s.waitUntil(longAgo())
	default:
		_ = s.control.SetReadDeadline(longAgo()) // never fails in HTTP/2
	}
}

// Write implements http.ResponseWriter.
func (s *stream) Write(p []byte) (int, error) {
	s.beginWrite()
	defer s.endWrite()
	return s.ResponseWriter.Write(p)
}

// FlushError sends what has been written. http.ResponseController calls it.
func (s *stream) FlushError() error {
	s.beginWrite()
	defer s.endWrite()
	return s.control.Flush()
}

// SetWriteDeadline is called by http.ResponseController, possibly while a write waits. While the
// handler has set no deadline, each write may take writeTimeout.
func (s *stream) SetWriteDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.writeDeadline = t
	if !t.IsZero() && !s.mu.waitUntil.IsZero() && !s.mu.wasReset {
		s.waitUntil(t)
	}
	return nil
}

func (s *stream) beginWrite() {
	s.writesSince.Store(now())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.writeDeadline.IsZero() {
		s.waitUntil(time.Now().Add(writeTimeout))
	} else {
		s.waitUntil(s.mu.writeDeadline)
	}
}

func (s *stream) endWrite() {
	s.writesSince.Store(0)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.waitUntil = time.Time{}
	s.mu.writeTimer.Stop()
}

// waitUntil sets the time at which the current write is interrupted. s.mu must be held.
func (s *stream) waitUntil(t time.Time) {
	s.mu.waitUntil = t
	if s.mu.writeTimer == nil {
		s.mu.writeTimer = time.AfterFunc(time.Until(t), s.interruptWrite)
	} else {
		s.mu.writeTimer.Reset(time.Until(t))
	}
}

// interruptWrite resets the stream. The write ends only when the reset has been sent, so if the
// write still waits after resetTimeout, interruptWrite closes the connection.
func (s *stream) interruptWrite() {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.mu.waitUntil.IsZero() || time.Now().Before(s.mu.waitUntil): // the timer was for an earlier write
	case s.mu.wasReset:
		_ = s.conn.Conn.Close() // this makes all goroutines of the connection exit
	default:
		s.mu.wasReset = true
		_ = s.control.SetWriteDeadline(longAgo()) // never fails in HTTP/2
		s.waitUntil(time.Now().Add(resetTimeout))
	}
}

// streamBody is the body of a stream's request.
type streamBody struct {
	io.ReadCloser
	stream *stream
}

// Read implements io.Reader. It moves the deadline for a client that continues to send.
func (b streamBody) Read(p []byte) (int, error) {
	s := b.stream
	s.bodySince.CompareAndSwap(0, now())
	n, err := b.ReadCloser.Read(p)
	arrived := s.bodyBytes.Add(int64(n))
	// A handler that knows the length of the body does not read on until it gets io.EOF.
	if err != nil || arrived == s.contentLength {
		s.wholeRequest.Store(true)
		return n, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.mu.ended {
		moved := s.bodyDeadline.Add(time.Duration(arrived) * time.Second / bodyBytesPerSecond)
		_ = s.control.SetReadDeadline(moved) // never fails in HTTP/2
	}
	return n, nil
}
