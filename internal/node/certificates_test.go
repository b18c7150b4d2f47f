package node

import (
	"crypto/tls"
	"crypto/x509"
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
		c := newVirtualCluster(t, Security{
			Secrets: []access.Secret{secret}, Certificate: api.File, Key: api.KeyFile,
			PeerCertificate: nodes.File, PeerKey: nodes.KeyFile, PeerAuthority: authority.File,
		}, threeMachines...)

		admin := client.Config{Token: secret.AdminToken(), TLS: &tls.Config{RootCAs: x509.NewCertPool()}}
		admin.TLS.RootCAs.AddCert(api.Parsed)
		c.whileWriting(admin, func() {})

		member, err := access.LoadCertificate(other.File, other.KeyFile, authority.File)
		c.must(err)
		conn, _, err := peer.NewCertificateSecurity(member).Dial(t.Context(), peer.Identity{Cluster: "virtual"}, peer.API, peer.Target{Address: c.nodes[0].PeerAddress(), Dial: c.network.Dial})
		c.must(err)
		conn.Close()
		c.refuses(client.Config{TLS: admin.TLS}, peer.NewSecurity([]access.Secret{secret}))
	})
}

// newCertificate makes a certificate for threeMachines. Without a signer it is an authority.
func newCertificate(t *testing.T, signer *testcert.Certificate) *testcert.Certificate {
	t.Helper()
	return testcert.New(t, signer, time.Hour, threeMachines...)
}
