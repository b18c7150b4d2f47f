// Package pipenet connects the client to fake servers through net.Pipe, for tests that run in the
// virtual time of testing/synctest. A goroutine that waits for a real socket would stop that clock.
package pipenet

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"syscall"
	"testing"
)

// Network is a set of HTTP servers. The zero value is ready for use.
type Network struct {
	mu        sync.Mutex
	listeners map[string]*listener // by host:port
}

// Serve runs an HTTP server until the test ends, and returns its URL.
func (n *Network) Serve(t testing.TB, handler http.Handler) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners == nil {
		n.listeners = map[string]*listener{}
	}
	address := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1024 + len(n.listeners)}
	l := &listener{address: address, waiting: make(chan net.Conn), closed: make(chan struct{})}
	n.listeners[address.String()] = l

	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

// Dial is a function for client.Config.Dial.
func (n *Network) Dial(_ context.Context, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	if l != nil {
		clientEnd, serverEnd := net.Pipe()
		select {
		case l.waiting <- serverEnd:
			return clientEnd, nil
		case <-l.closed:
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
}

type listener struct {
	address net.Addr
	closing sync.Once
	waiting chan net.Conn
	closed  chan struct{}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.waiting:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return l.address }
