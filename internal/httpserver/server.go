// Package httpserver protects net/http's server against slow, faulty and malicious clients. It
// limits the number of connections, the size of headers, and how long a client may take. It also
// lets a client that is still sending read its reply before the connection is closed.
//
// It works by wrapping each net.Conn (see type conn), and by using the ConnState hook, through
// which net/http reports when a request begins and ends. A connection on which TLS has agreed on
// HTTP/2 is passed to a second server (see type http2Conn), where the same limits apply to each
// stream (see type stream).
package httpserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// Options configure a Server. Handler is required, and all timeouts must be positive; otherwise
// Serve returns an error.
type Options struct {
	Handler  http.Handler
	ErrorLog *log.Logger

	HeaderTimeout time.Duration // for a client to send the head of a request
	BodyTimeout   time.Duration // for the body, and one second more for each KiB that has come
	IdleTimeout   time.Duration // between requests

	// Limiter limits the number of connections, the number of header lines, and the memory for
	// both. If it is nil there are no such limits, which is suitable only for trusted clients.
	Limiter *ConnectionLimiter

	// Certificate returns the server's certificate for a client; nil: there is no TLS.
	Certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
}

// maxHeaderBytes limits the head of one request, including its first line.
const maxHeaderBytes = 64 << 10

// Server serves HTTP/1.1, and over TLS also HTTP/2. Its goroutines end with Shutdown or Close.
type Server struct {
	http    http.Server
	http2   *http.Server
	tls     *tls.Config // nil: without TLS
	limiter *ConnectionLimiter
	linger  lingeringConns
	last    lastRequests
	// refusing counts the streams that have no slot and are being told so.
	refusing atomic.Int64
	cancel   context.CancelFunc // cancels the contexts of all requests
	invalid  error              // what is wrong with the Options
}

// New makes a server; Serve starts it.
func New(o Options) *Server {
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	requests, cancel := context.WithCancel(context.Background())
	s := &Server{limiter: o.Limiter, cancel: cancel}
	if o.Handler == nil || min(o.HeaderTimeout, o.BodyTimeout, o.IdleTimeout) <= 0 {
		s.invalid = errors.New("httpserver: Options need a Handler, and three timeouts above zero")
	}
	s.http = http.Server{
		Handler:                      s.last.handler(withRequestChecks(o.Handler)),
		Protocols:                    &protocols,
		DisableGeneralOptionsHandler: true, // let the handler answer "OPTIONS *" too
		ReadHeaderTimeout:            o.HeaderTimeout,
		ReadTimeout:                  o.BodyTimeout,
		IdleTimeout:                  o.IdleTimeout,
		MaxHeaderBytes:               maxHeaderBytes,
		ErrorLog:                     o.ErrorLog,
		BaseContext:                  func(net.Listener) context.Context { return requests },
		ConnContext:                  connContext,
		ConnState:                    func(c net.Conn, state http.ConnState) { c.(*conn).enter(state) },
	}
	s.http2 = newHTTP2Server(s.last.handler(withStreamLimits(o.Handler)), &s.http)
	if o.Certificate != nil {
		s.tls = newTLSConfig(o.Certificate)
	}
	return s
}

// Serve accepts connections until Shutdown or Close; then it returns http.ErrServerClosed. The
// server closes the listener.
func (s *Server) Serve(l net.Listener) error {
	if s.invalid != nil {
		return errors.Join(s.invalid, l.Close())
	}
	accepting := listener{l, s, sync.OnceValue(l.Close)}
	s.last.add(accepting)
	err := s.http.Serve(accepting)
	if s.last.begun.Load() {
		return http.ErrServerClosed
	}
	return err
}

// Shutdown stops accepting, answers one more request on each connection that is in use, closes
// idle connections, and waits for requests under way until ctx ends. Clients that are still sending
// get one more second to read their reply.
func (s *Server) Shutdown(ctx context.Context) error {
	if s.limiter != nil && s.limiter.Counts().Open > 0 {
		s.last.serve(ctx)
	}
	s.linger.stop(time.Now().Add(time.Second))
	if s.limiter != nil {
		// Close connections that have not sent a request yet, for which net/http would wait five
		// seconds.
		silent := time.AfterFunc(time.Second, func() { s.limiter.endWaiting(s) })
		defer silent.Stop()
	}
	// Both at once, because the functions of OnShutdown also end the streams of HTTP/2.
	http2Ended := make(chan error, 1)
	go func() { http2Ended <- s.http2.Shutdown(ctx) }()
	if err := cmp.Or(s.http.Shutdown(ctx), <-http2Ended); err != nil {
		return err
	}
	s.linger.wait()
	return nil
}

// OnShutdown registers f to be called when Shutdown starts to wait for the requests in progress. f
// must end the requests that would otherwise run forever.
func (s *Server) OnShutdown(f func()) { s.http.RegisterOnShutdown(f) }

// Close closes all connections at once, and cancels their requests.
func (s *Server) Close() error {
	s.linger.stop(longAgo())
	err := errors.Join(s.http.Close(), s.http2.Close())
	s.cancel() // net/http does not notice a closed connection while the request has unread data
	s.linger.wait()
	return err
}

// listener accepts connections, and refuses those for which the limiter has no slot.
type listener struct {
	net.Listener
	server *Server
	close  func() error // may be called twice
}

// Close implements net.Listener.
func (l listener) Close() error { return l.close() }

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	for {
		inner, err := l.Listener.Accept()
		if err != nil {
			if l.server.limiter != nil && !errors.Is(err, net.ErrClosed) {
				l.server.limiter.makeSpace() // most likely out of file descriptors
			}
			return nil, err
		}
		c := &conn{Conn: inner, server: l.server}
		if l.server.tls != nil {
			c.Conn, c.needsHandshake = newTLSConn(inner, l.server.tls), true
		}
		c.expectRequest()
		if l.server.limiter == nil || l.server.limiter.enter(c, c) {
			return c, nil
		}
		c.refuseWithoutSlot()
	}
}
