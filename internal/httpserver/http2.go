package httpserver

import (
	"context"
	"net"
	"net/http"
)

const (
	// http2Memory is what HTTP/2 costs for a connection besides TLS and ConnectionMemory, in bytes:
	// a buffer for one frame, two tables of headers, and a second goroutine.
	http2Memory = 32 << 10
	// maxStreams limits the requests under way on one connection. All tabs of a browser share one
	// connection, and each watch keeps a stream.
	maxStreams = 250
	// maxFrameBytes is the smallest limit that HTTP/2 allows.
	maxFrameBytes = 16 << 10
	// streamWindow is how many bytes of a body a client may send before the handler reads them.
	streamWindow = 64 << 10
	// connectionWindow is the same for all streams of a connection together. It is so large that
	// streams whose handlers do not read yet cannot stop the other streams. Each stream takes the
	// memory for its own window, so this window needs no memory.
	connectionWindow = maxStreams * streamWindow
)

// newHTTP2Server returns the server for connections that speak HTTP/2, with the timeouts and limits
// of the server for HTTP/1.1.
func newHTTP2Server(handler http.Handler, http1 *http.Server) *http.Server {
	// net/http sees only the decrypted bytes, because this package runs TLS itself.
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Handler:   handler,
		Protocols: &protocols,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          maxStreams,
			MaxReadFrameSize:              maxFrameBytes,
			MaxReceiveBufferPerStream:     streamWindow,
			MaxReceiveBufferPerConnection: connectionWindow,
		},
		DisableGeneralOptionsHandler: http1.DisableGeneralOptionsHandler,
		ReadHeaderTimeout:            http1.ReadHeaderTimeout,
		ReadTimeout:                  http1.ReadTimeout,
		WriteTimeout:                 http1.ReadHeaderTimeout, // only for net/http's own refusals: see newStream
		IdleTimeout:                  http1.IdleTimeout,
		MaxHeaderBytes:               http1.MaxHeaderBytes,
		ErrorLog:                     http1.ErrorLog,
		BaseContext:                  http1.BaseContext,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, c)
		},
		ConnState: func(c net.Conn, state http.ConnState) { c.(*http2Conn).enter(state) },
	}
}

// connKey is the key of the *http2Conn in the context of a stream.
type connKey struct{}

// serveHTTP2 passes a connection from the server for HTTP/1.1 to the server for HTTP/2. It does not
// wait for the client.
func (s *Server) serveHTTP2(c *conn) {
	if c.closed.Swap(true) { // from now on, Close by the server for HTTP/1.1 has no effect
		return
	}
	single := &singleListener{pending: newHTTP2Conn(c), address: c.LocalAddr()}
	_ = s.http2.Serve(single) // always fails, at the latest in the second Accept

	// A server that is stopping does not accept the connection.
	if single.pending != nil {
		_ = c.end()
	}
}

// singleListener hands one connection to http.Server.Serve, which is the only way to make net/http
// serve a connection.
type singleListener struct {
	pending net.Conn // nil once it has been accepted
	address net.Addr
}

// Accept implements net.Listener.
func (l *singleListener) Accept() (net.Conn, error) {
	c := l.pending
	if c == nil {
		return nil, net.ErrClosed
	}
	l.pending = nil
	return c, nil
}

// Close implements net.Listener.
func (l *singleListener) Close() error { return nil }

// Addr implements net.Listener.
func (l *singleListener) Addr() net.Addr { return l.address }
