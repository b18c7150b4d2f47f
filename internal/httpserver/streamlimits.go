package httpserver

import (
	"net/http"
	"strconv"
	"time"
)

const (
	// fieldOverhead is what HTTP/2 adds to the size of each header when it limits the size of a
	// head (RFC 9113, section 6.5.2).
	fieldOverhead = 32
	// largestHeadMemory is the most that net/http allocates for one head in HTTP/2.
	largestHeadMemory = maxHeaderBytes / fieldOverhead * memoryPerHeadLine
	// refusalTimeout is how long a client has to read the refusal of a stream.
	refusalTimeout = time.Second
)

// withStreamLimits gives each request of HTTP/2 a connection slot and the limits of a request of
// HTTP/1.1. The slot is kept until the handler has returned, so a client gains nothing by resetting
// its streams.
func withStreamLimits(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(connKey{}).(*http2Conn)
		c.handlers.Add(1)
		defer c.handlers.Add(-1)
		c.finishHead()
		s := newStream(w, r, c.conn)
		defer s.end()
		size := headOf(r)
		if limiter := s.conn.server.limiter; limiter != nil && !limiter.enter(s, s.conn) {
			s.refuseUncounted(noConnectionSlot, r, size)
			return
		}
		if !s.connectionSlot.holdHead(streamHeadMemory(r, size) + unreadBodyMemory(r)) {
			s.refuseUncounted(noMemory, r, size)
			return
		}
		switch {
		case size.lines > maxHeaderLines && s.connectionSlot.in != nil:
			tooManyLines.write(s, r)
		case !hasValidLength(r):
			wrongLength.write(s, r)
		case s.connectionSlot.short && !isShort(r):
			noSlotForLongRequest.write(s, r)
		default:
			own := *r
			own.Body, own.Trailer = streamBody{r.Body, s}, nil
			next.ServeHTTP(s, &own)
		}
		// After this function has returned, net/http would wait for the client without a deadline.
		_ = s.FlushError() // an error means that the stream has ended
	})
}

// refuseUncounted refuses a request whose memory is not taken from the budget. The reply keeps that
// memory until the client reads it. So the stream is reset without a reply if the request is large,
// or if too many such replies are under way.
func (s *stream) refuseUncounted(reason refusal, r *http.Request, size head) {
	server := s.conn.server
	refusing := server.refusing.Add(1)
	defer server.refusing.Add(-1)
	if streamHeadMemory(r, size) > 0 || refusing > int64(max(maxStreams, server.limiter.Limit()/leavingDivisor)) {
		panic(http.ErrAbortHandler)
	}
	_ = r.Body.Close() // discards what has arrived, and never fails
	_ = s.SetWriteDeadline(time.Now().Add(refusalTimeout))
	reason.write(s, r)
	_ = s.FlushError() // an error means that the stream has ended
}

// headOf returns the size that the head of a request would have in HTTP/1.1.
func headOf(r *http.Request) head {
	size := head{lines: 1, bytes: len(r.Method) + len(r.RequestURI) + len(r.Host)}
	for name, values := range r.Header {
		for _, value := range values {
			size.lines++
			size.bytes += len(name) + len(": \r\n") + len(value)
		}
	}
	return size
}

// streamHeadMemory is what net/http keeps of a request's head beyond the memory of its slot.
func streamHeadMemory(r *http.Request, size head) int64 {
	if r.Trailer != nil { // net/http keeps trailers that were announced, and they can be as large as a head
		return size.memory() + largestHeadMemory
	}
	if size.lines > maxHeaderLines { // short lines cost much more than their bytes
		size.bytes = max(size.bytes, freeHeadBytes+1)
	}
	return size.memory()
}

// unreadBodyMemory is the most that net/http buffers of a body that the handler has not read yet.
// In HTTP/1.1 the kernel keeps those bytes.
func unreadBodyMemory(r *http.Request) int64 {
	if r.ContentLength < 0 {
		return streamWindow
	}
	if r.ContentLength <= freeHeadBytes { // the slot includes a read buffer, which a stream does not have
		return 0
	}
	return min(r.ContentLength, streamWindow)
}

// hasValidLength reports whether each Content-Length header is the length that net/http uses.
// net/http takes the length to be 0 if the header is no number, or if the stream ends without the
// announced body. A put would then store an empty value.
func hasValidLength(r *http.Request) bool {
	for _, text := range r.Header["Content-Length"] {
		length, err := strconv.ParseUint(text, 10, 63)
		if err != nil || int64(length) != r.ContentLength {
			return false
		}
	}
	return true
}
