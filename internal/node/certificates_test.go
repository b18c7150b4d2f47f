package node_test

import (
	"crypto/tls"
	"crypto/x509"
	"github.com/kvorum/kvorum/internal/node"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcert"
)

// TestNodesUseCertificatesOfTheUser: these replace what is derived from the secret, for clients and
// between nodes.
func TestNodesUseCertificatesOfTheUser(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		authority := newCertificate(t, nil)
		api, nodes, other := newCertificate(t, nil), newCertificate(t, authority), newCertificate(t, authority)
		c := newCluster(t, withTLS(3, node.Security{
			Secrets: []access.Secret{secret}, Certificate: api.File, Key: api.KeyFile,
			PeerCertificate: nodes.File, PeerKey: nodes.KeyFile, PeerAuthority: authority.File,
		}))

		admin := client.Config{Token: secret.AdminToken(), TLS: &tls.Config{RootCAs: x509.NewCertPool()}}
		admin.TLS.RootCAs.AddCert(api.Parsed)
		c.whileWriting(admin, func() {})

		member, err := access.LoadCertificate(other.File, other.KeyFile, authority.File)
		c.must(err)
		conn, _, err := peer.NewCertificateSecurity(member).Dial(t.Context(), peer.Identity{Cluster: c.Config.Cluster},
			peer.API, peer.Target{Address: c.Nodes[0].PeerAddress(), Dial: c.Dial})
		c.must(err)
		conn.Close()
		c.refuses(client.Config{TLS: admin.TLS}, peer.NewSecurity([]access.Secret{secret}))
	})
}

// certifiedHosts are those of three nodes, on loopback and outside.
var certifiedHosts = []string{"127.0.0.1", "127.0.0.2", "127.0.0.3", "192.0.2.1", "192.0.2.2", "192.0.2.3"}

// newCertificate makes a certificate for certifiedHosts. Without a signer it is an authority.
func newCertificate(t *testing.T, signer *testcert.Certificate) *testcert.Certificate {
	t.Helper()
	return testcert.New(t, signer, time.Hour, certifiedHosts...)
}
