package main

import (
	"net"
	"net/http"
)

// serveUnwatched is http.Serve, but like kvorum it does not wait for a client to disconnect while a
// request is carried out. Otherwise it would do more work than kvorum, and be no limit.
func serveUnwatched(l net.Listener, h http.Handler) error { return http.Serve(unwatchedListener{l}, h) }

type unwatchedListener struct{ net.Listener }

func (l unwatchedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return unwatchedConn{c}, err
}

type unwatchedConn struct{ net.Conn }

// Read returns at once if net/http waits for a disconnect: only then does it ask for one byte.
func (c unwatchedConn) Read(p []byte) (int, error) {
	if len(p) == 1 {
		return 0, nil
	}
	return c.Conn.Read(p)
}
