package main

import (
	"net"
	"net/http"
)

// serveIgnoringResets is http.Serve, but never waits for a client to disconnect. kvorum waits only
// during the first request of a connection, so it does a little more work.
func serveIgnoringResets(l net.Listener, h http.Handler) error {
	return http.Serve(resetIgnoringListener{l}, h)
}

type resetIgnoringListener struct{ net.Listener }

func (l resetIgnoringListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return resetIgnoringConn{c}, err
}

type resetIgnoringConn struct{ net.Conn }

// Read returns at once if net/http waits for a disconnect: only then does it ask for one byte.
func (c resetIgnoringConn) Read(p []byte) (int, error) {
	if len(p) == 1 {
		return 0, nil
	}
	return c.Conn.Read(p)
}
