package httpserver

import (
	"bytes"
	"crypto/tls"
	"errors"
	"net"
	"syscall"
	"time"
)

// tlsMemory is what TLS costs for a connection besides ConnectionMemory, in bytes.
const tlsMemory = 8 << 10

func (s *Server) connectionMemory() int64 {
	if s.tls != nil {
		return ConnectionMemory + tlsMemory
	}
	return ConnectionMemory
}

// tlsConn is a TLS connection. It closes at once: tls.Conn would first send a message, for which it
// waits up to 5 s; drain has sent it already.
type tlsConn struct {
	*tls.Conn
	bare *boundedConn
}

func newTLSConn(inner net.Conn, config *tls.Config) tlsConn {
	bare := &boundedConn{Conn: inner, left: maxUnread}
	return tlsConn{tls.Server(bare, config), bare}
}

// Read implements net.Conn.
func (c tlsConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.bare.left = maxUnread
	}
	return n, err
}

func (c tlsConn) Close() error { return c.bare.Close() }

// SyscallConn implements syscall.Conn, for network.AwaitReset.
func (c tlsConn) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := c.bare.Conn.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// maxUnread bounds what a client may send without any data for HTTP. crypto/tls holds messages of
// the handshake in memory, up to 256 KiB of each, also before it knows who sends them. A record of
// data has at most 16 KiB.
const maxUnread = 40 << 10

// boundedConn fails when its reader has read more than left. Only the goroutine that reads uses it.
type boundedConn struct {
	net.Conn
	left int
}

var errUnread = errors.New("the client sends no data, only messages of TLS")

// Read implements net.Conn.
func (c *boundedConn) Read(p []byte) (int, error) {
	if c.left <= 0 {
		return 0, errUnread
	}
	n, err := c.Conn.Read(p)
	c.left -= n
	return n, err
}

// speaksPlainHTTP answers a client that does not use TLS. The handshake happens in the first Read.
func (c *conn) speaksPlainHTTP(err error) bool {
	var wrong tls.RecordHeaderError
	if !errors.As(err, &wrong) || wrong.Conn == nil || !looksLikeHTTP(wrong.RecordHeader[:]) {
		return false
	}
	_ = wrong.Conn.SetWriteDeadline(time.Now().Add(time.Second)) // fails only on a closed connection
	_, _ = wrong.Conn.Write(speaksNoTLS.reply())                 // an error: the client has disconnected
	return true
}

// looksLikeHTTP reports whether a request may begin so: with a method in capitals.
func looksLikeHTTP(begin []byte) bool {
	return len(begin) > 0 && len(bytes.Trim(begin, "ABCDEFGHIJKLMNOPQRSTUVWXYZ /")) == 0
}
