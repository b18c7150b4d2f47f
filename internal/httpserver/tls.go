package httpserver

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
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

// The names of the protocols in a TLS handshake.
const (
	protocolHTTP1 = "http/1.1"
	protocolHTTP2 = "h2"
)

// slotKey is the key of the *connectionSlot in the context of a TLS handshake.
type slotKey struct{}

// newTLSConfig agrees on HTTP/2 with each client that offers it, if the limiter has room for that.
func newTLSConfig(certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)) *tls.Config {
	http1 := &tls.Config{GetCertificate: certificate, NextProtos: []string{protocolHTTP1}}
	http2 := &tls.Config{GetCertificate: certificate, NextProtos: []string{protocolHTTP2}}
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		slot := hello.Context().Value(slotKey{}).(*connectionSlot)
		if slices.Contains(hello.SupportedProtos, protocolHTTP2) && slot.allowHTTP2() {
			return http2, nil
		}
		return http1, nil
	}}
}

// handshake runs the TLS handshake, and returns the protocol that was agreed. If the handshake
// fails, it returns "", and the next Read returns the error.
func (c *conn) handshake() string {
	c.needsHandshake = false
	secured := c.Conn.(tlsConn)
	if secured.HandshakeContext(context.WithValue(context.Background(), slotKey{}, &c.connectionSlot)) != nil {
		return ""
	}
	return secured.ConnectionState().NegotiatedProtocol
}

// tlsConn is a TLS connection whose Close does not block. tls.Conn.Close would first send a
// close_notify alert, and wait up to 5 s for that write. Where the alert matters, drain has already
// sent it.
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

// maxUnread limits how many bytes a client may send without delivering any application data.
// crypto/tls would buffer handshake messages of up to 256 KiB each, even from an unauthenticated
// client. A record of application data has at most 16 KiB, so it always fits.
const maxUnread = 40 << 10

// boundedConn fails reads once left bytes have been read. Only the reading goroutine uses left.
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

// speaksPlainHTTP reports whether a read error shows that the client sent plain HTTP to a TLS port,
// and if so sends it an explanation. The error comes from Read because the TLS handshake happens in
// the first Read.
func (c *conn) speaksPlainHTTP(err error) bool {
	var wrong tls.RecordHeaderError
	if !errors.As(err, &wrong) || wrong.Conn == nil || !looksLikeHTTP(wrong.RecordHeader[:]) {
		return false
	}
	_ = wrong.Conn.SetWriteDeadline(time.Now().Add(time.Second)) // fails only on a closed connection
	_, _ = wrong.Conn.Write(speaksNoTLS.reply())                 // an error means that the client has disconnected
	return true
}

// looksLikeHTTP reports whether begin could be the start of an HTTP request, which is a method in
// capital letters.
func looksLikeHTTP(begin []byte) bool {
	return len(begin) > 0 && len(bytes.Trim(begin, "ABCDEFGHIJKLMNOPQRSTUVWXYZ /")) == 0
}
