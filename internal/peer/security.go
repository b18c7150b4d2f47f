package peer

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/access"
)

// Security protects the connections between nodes with mutually authenticated TLS 1.3. Neither end
// reveals its identity until both have proved that they belong to the cluster. A nil *Security
// means that connections are not protected.
type Security struct {
	config    tls.Config
	optional  bool
	suspended atomic.Bool
}

// NewSecurity returns the Security for nodes that share a secret. All nodes use the same key pair,
// which is derived from the first secret. Keys derived from the other secrets are accepted too, so
// that a secret can be replaced while the cluster runs. Nothing expires, so there is nothing to
// renew and clocks do not matter.
func NewSecurity(secrets []access.Secret) *Security {
	own, accepted := keyOf(secrets[0]), make([]ed25519.PublicKey, len(secrets))
	for i, secret := range secrets {
		accepted[i] = keyOf(secret).Public().(ed25519.PublicKey)
	}
	s := &Security{config: basicConfig()}
	s.config.Certificates = []tls.Certificate{certificateOf(own)}
	s.config.ClientAuth = tls.RequireAnyClientCert
	s.config.InsecureSkipVerify = true // VerifyConnection compares the key instead
	s.config.VerifyConnection = func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) > 0 {
			if theirs, ok := state.PeerCertificates[0].PublicKey.(ed25519.PublicKey); ok {
				for _, key := range accepted {
					if key.Equal(theirs) {
						return nil
					}
				}
			}
		}
		return errOtherSecret
	}
	return s
}

// NewCertificateSecurity returns a Security that uses a certificate supplied by the user. A peer
// must present a certificate that one of own's authorities has signed. Host names in certificates
// are not checked, because nodes can change their addresses. Each new connection uses the files
// that own has loaded most recently.
func NewCertificateSecurity(own *access.Certificate) *Security {
	s := &Security{config: basicConfig()}
	s.config.GetCertificate = own.Get
	s.config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own.Get(nil) }
	s.config.ClientAuth = tls.RequireAnyClientCert
	s.config.InsecureSkipVerify = true // VerifyConnection checks all but the name
	s.config.VerifyConnection = func(state tls.ConnectionState) error { return own.Verify(state.PeerCertificates) }
	return s
}

// Optional returns a Security that also accepts and dials nodes without protection. With it TLS can
// be introduced while a cluster runs.
func (s *Security) Optional() *Security {
	changed := &Security{config: *s.config.Clone(), optional: true}
	return changed
}

// Suspend turns suspension on or off. While it is on, every protected connection, old or new, is
// closed at its next write.
func (s *Security) Suspend(on bool) { s.suspended.Store(on) }

// IsRefusedBy reports whether the target has a valid certificate and refuses this node's
// certificate. It takes at most a second. to.Dial must be set.
func (s *Security) IsRefusedBy(ctx context.Context, to Target) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	bare, err := to.Dial(ctx, to.Address)
	if err != nil {
		return false
	}
	context.AfterFunc(ctx, func() { bare.Close() })
	conn, err := s.connect(ctx, bare)
	if err != nil {
		return false
	}
	_, err = conn.Read(make([]byte, 1)) // in TLS 1.3 the refusal follows the client's handshake
	var alert *net.OpError
	return errors.As(err, &alert) && alert.Op == "remote error"
}

// LogKeys makes s write the TLS session keys of all connections to w, in the format that Wireshark
// reads. Anyone who has these keys can decrypt the connections.
func (s *Security) LogKeys(w io.Writer) { s.config.KeyLogWriter = w }

var errOtherSecret = errors.New(
	"the other end does not have the secret of this cluster: all nodes need the same --secret-file")

func basicConfig() tls.Config {
	return tls.Config{MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true}
}

func keyOf(secret access.Secret) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(secret.Derive("peer key"))
}

// certificateOf wraps a key in a self-signed certificate, because TLS requires one. Peers check
// only the key.
func certificateOf(key ed25519.PrivateKey) tls.Certificate {
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		panic(err) // cannot happen, because the template is constant
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// accept protects a connection that another node has opened.
func (s *Security) accept(conn net.Conn) (net.Conn, error) {
	if s == nil {
		return conn, nil
	}
	if s.optional {
		begun := &begunConn{Conn: conn, read: make([]byte, 1)}
		if _, err := io.ReadFull(conn, begun.read); err != nil {
			return nil, err
		}
		if bytes.HasPrefix([]byte(magic), begun.read) {
			return begun, nil
		}
		conn = begun
	}
	bounded := &boundedConn{Conn: conn, left: maxHandshake}
	secured := tls.Server(bounded, &s.config)
	if err := secured.Handshake(); err != nil {
		return nil, fmt.Errorf("%w: %w", errTLS, err)
	}
	bounded.left = math.MaxInt // the peer is authenticated, so lift the limit
	return securedConn{secured, conn, &s.suspended}, nil
}

// securedConn is a TLS connection whose Close does not block. tls.Conn.Close would first send a
// close_notify alert, and wait up to 5 s for that write. The alert is not needed, because all
// protocols between nodes detect truncated messages themselves.
type securedConn struct {
	net.Conn
	bare      net.Conn
	suspended *atomic.Bool
}

var errSuspended = errors.New("most nodes refuse the certificate of this one")

func (c securedConn) Write(p []byte) (int, error) {
	if c.suspended.Load() {
		return 0, errors.Join(errSuspended, c.Close())
	}
	return c.Conn.Write(p)
}

func (c securedConn) Close() error { return c.bare.Close() }

// errTLS is the error of an incoming connection that has not proved that it comes from a node.
var errTLS = errors.New("TLS handshake failed")

// connect protects a connection that this node has opened. ctx must have a deadline, because
// nothing else limits the TLS handshake.
func (s *Security) connect(ctx context.Context, conn net.Conn) (net.Conn, error) {
	if s == nil {
		return conn, nil
	}
	secured := tls.Client(conn, &s.config)
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return securedConn{secured, conn, &s.suspended}, nil
}

// explain adds what is most likely wrong when a node hangs up in the middle of the handshake.
func (s *Security) explain(err error) error {
	var alert tls.AlertError
	switch {
	case errors.As(err, &alert):
		return fmt.Errorf("%w: does the other node have the same --secret-file?", err)
	case errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET):
		if s == nil {
			return fmt.Errorf("%w: if the other node has a --secret-file, this one needs the same", err)
		}
		return fmt.Errorf("%w: does the other node have a --secret-file, too?", err)
	}
	return err
}

// maxHandshake limits how many bytes a peer may send before it is authenticated. Without the limit,
// crypto/tls would buffer up to 256 KiB for one message.
const maxHandshake = 16 << 10

// boundedConn fails reads once left bytes have been read. Only the reading goroutine uses left.
type boundedConn struct {
	net.Conn
	left int
}

var errLongHandshake = errors.New("the other end sends too much before it has proved that it is a node")

func (c *boundedConn) Read(p []byte) (int, error) {
	if c.left <= 0 {
		return 0, errLongHandshake
	}
	n, err := c.Conn.Read(p)
	c.left -= n
	return n, err
}

// begunConn is a connection whose first bytes have already been read. Read returns those bytes
// first.
type begunConn struct {
	net.Conn
	read []byte
}

func (c *begunConn) Read(p []byte) (int, error) {
	if len(c.read) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.read)
	c.read = c.read[n:]
	return n, nil
}
