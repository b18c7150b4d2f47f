package access

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"testing"

	"github.com/kvorum/kvorum/internal/network"
)

func TestAuthoritySignsForEachName(t *testing.T) {
	secret := NewSecret()
	text, err := NewAuthority(secret).PEM()
	if err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	if !trusted.AppendCertsFromPEM(text) {
		t.Fatal("the authority has no certificate")
	}
	l, err := network.Listen(t.Context(), "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, name := range []string{"kv1", "kv.example.org", "127.0.0.1", "127.0.0.2", "localhost"} {
		for _, signer := range []Secret{secret, NewSecret()} {
			done := make(chan error)
			go func() {
				conn, err := l.Accept()
				if err == nil {
					err = tls.Server(conn,
						&tls.Config{GetCertificate: NewAuthority(signer).Sign}).HandshakeContext(t.Context())
					conn.Close()
				}
				done <- err
			}()
			bare, err := network.Dial(t.Context(), l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			err = tls.Client(bare, &tls.Config{RootCAs: trusted, ServerName: name}).HandshakeContext(t.Context())
			if (err == nil) != (signer == secret) {
				t.Errorf("%s: got %v; signed by the own secret: %v", name, err, signer == secret)
			}
			bare.Close()
			<-done
		}
	}
}

// TestCertificateNamesItsAuthority: RFC 5280 demands it, and so does Python since 3.13.
func TestCertificateNamesItsAuthority(t *testing.T) {
	secret := NewSecret()
	text, err := NewAuthority(secret).PEM()
	if err != nil {
		t.Fatal(err)
	}
	conn, _ := net.Pipe()
	signed, err := NewAuthority(secret).Sign(&tls.ClientHelloInfo{Conn: conn})
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	both, err := x509.ParseCertificates(append(block.Bytes, signed.Certificate[0]...))
	if err != nil {
		t.Fatal(err)
	}
	if id, named := both[0].SubjectKeyId, both[1].AuthorityKeyId; len(id) == 0 || !bytes.Equal(id, named) {
		t.Errorf("the authority has the key id %x, the certificate names %x", id, named)
	}
}
