package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/internal/access"
)

// TLS returns what clients need to trust the cluster; nil without Options.TLS.
func (c *Cluster) TLS() *tls.Config { return c.tls }

// AuthorityFile returns the PEM file that other programs need to trust the cluster.
func (c *Cluster) AuthorityFile() string { return filepath.Join(c.opt.Dir, "authority.pem") }

// loopbackFile returns the PEM file with the certificate and key for servers on loopback, where a
// node does not create a certificate automatically.
func (c *Cluster) loopbackFile() string { return filepath.Join(c.opt.Dir, "loopback.pem") }

// makeCertificates derives AuthorityFile and loopbackFile from the secret.
func (c *Cluster) makeCertificates() error {
	secrets, err := access.ReadSecrets(c.secret)
	if err != nil {
		return err
	}
	authority := access.NewAuthority(secrets[0])
	trusted, err := authority.PEM()
	if err != nil {
		return err
	}
	withoutAddress, _ := net.Pipe()
	signed, err := authority.Sign(&tls.ClientHelloInfo{Conn: withoutAddress})
	if err != nil {
		return err
	}
	key, err := x509.MarshalPKCS8PrivateKey(signed.PrivateKey)
	if err != nil {
		return err
	}
	// Use the cheapest handshake, because hundreds of clients reconnect after each timeout.
	c.tls = &tls.Config{
		RootCAs:            x509.NewCertPool(),
		CurvePreferences:   []tls.CurveID{tls.X25519},
		ClientSessionCache: tls.NewLRUClientSessionCache(0),
	}
	c.tls.RootCAs.AppendCertsFromPEM(trusted)
	both := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed.Certificate[0]})
	both = append(both, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	return errors.Join(os.WriteFile(c.AuthorityFile(), trusted, 0o644), os.WriteFile(c.loopbackFile(), both, 0o600))
}

// tlsFlags make a node or router refuse clients without TLS or without a token.
func (c *Cluster) tlsFlags(n *Node) []string {
	flags := []string{"--secret-file=" + c.secret, "--public=all", "--anonymous=none"}
	if n.isOnLoopback() {
		flags = append(flags, "--tls-cert="+c.loopbackFile(), "--tls-key="+c.loopbackFile())
	}
	return flags
}

// withAccess gives n what it needs to send requests.
func (c *Cluster) withAccess(n *Node) *Node {
	n.http, n.token, n.usesTLS = newHTTPClient(), c.token, c.opt.TLS
	n.http.Transport.(*http.Transport).TLSClientConfig = c.tls
	return n
}

// useTLS changes the copy of the configuration, so that HAProxy uses TLS with clients and nodes.
func (h *HAProxy) useTLS(c *Cluster) error {
	const bind, servers = `bind "${KVORUM_LB_API-127.0.0.1:8080}"`, "default-server check"
	return errors.Join(
		h.Replace(bind, bind+" ssl alpn http/1.1 crt '"+c.loopbackFile()+"'"),
		h.Replace("timeout connect 200ms", "timeout connect 1s"), // it includes the handshake
		h.Replace(servers, servers+" ssl verify required ca-file '"+c.AuthorityFile()+"'"),
	)
}
