package node

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestNodesUseCertificatesOfTheUser: these replace what is derived from the secret, for clients and
// between nodes.
func TestNodesUseCertificatesOfTheUser(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		authority := newCertificate(t, nil)
		api, nodes, other := newCertificate(t, nil), newCertificate(t, authority), newCertificate(t, authority)
		c := newVirtualCluster(t, Security{
			Secrets: []access.Secret{secret}, Certificate: api.file, Key: api.keyFile,
			PeerCertificate: nodes.file, PeerKey: nodes.keyFile, PeerAuthority: authority.file,
		}, threeMachines...)

		admin := client.Config{Token: secret.AdminToken(), TLS: &tls.Config{RootCAs: x509.NewCertPool()}}
		admin.TLS.RootCAs.AddCert(api.parsed)
		c.whileWriting(admin, func() {})

		member, err := access.LoadCertificate(other.file, other.keyFile, authority.file)
		c.must(err)
		conn, _, err := peer.NewCertificateSecurity(member).Dial(t.Context(), peer.Identity{Cluster: "virtual"}, peer.API, peer.Target{Address: c.nodes[0].PeerAddress(), Dial: c.network.Dial})
		c.must(err)
		conn.Close()
		c.refuses(client.Config{TLS: admin.TLS}, peer.NewSecurity([]access.Secret{secret}))
	})
}

type testCertificate struct {
	parsed        *x509.Certificate
	key           ed25519.PrivateKey
	file, keyFile string
}

// newCertificate makes a certificate for threeMachines. Without a signer it is an authority.
func newCertificate(t *testing.T, signer *testCertificate) *testCertificate {
	t.Helper()
	return newCertificateFor(t, signer, time.Hour)
}

func newCertificateFor(t *testing.T, signer *testCertificate, validity time.Duration) *testCertificate {
	t.Helper()
	public, key, _ := ed25519.GenerateKey(nil) // never fails
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(validity), IsCA: signer == nil, BasicConstraintsValid: true}
	for _, host := range threeMachines {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(host))
	}
	if signer == nil {
		signer = &testCertificate{parsed: template, key: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, signer.parsed, public, signer.key)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	private, _ := x509.MarshalPKCS8PrivateKey(key) // fails only for an unknown type of key
	return &testCertificate{parsed, key, writePEM(t, "CERTIFICATE", der), writePEM(t, "PRIVATE KEY", private)}
}

func writePEM(t *testing.T, kind string, content []byte) (file string) {
	t.Helper()
	file = filepath.Join(memdir.New(t), "file.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: content}), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
