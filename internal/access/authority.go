package access

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"time"
)

// Authority is a certificate authority that signs certificates for nodes that were not configured
// with their own. It is derived from the cluster's secret, so all nodes have the same authority.
type Authority struct {
	certificate *x509.Certificate // the authority's own
	key         *ecdsa.PrivateKey
}

const authorityPurpose = "certificate authority"

// NewAuthority derives the authority of a secret.
func NewAuthority(s Secret) *Authority {
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), s.Derive(authorityPurpose))
	if err != nil {
		panic(err) // happens for one secret in 2^32, and NewSecret never generates such a secret
	}
	// Strict clients refuse a certificate that lacks the key identifier of its authority. The
	// identifier is computed as in RFC 7093, section 2.
	public, _ := key.PublicKey.Bytes() // fails only for a key that is not valid
	id := sha256.Sum256(public)
	return &Authority{key: key, certificate: &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "kvorum cluster"},
		NotBefore:             time.Unix(0, 0),
		NotAfter:              certificateExpiry(),
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
		SubjectKeyId:          id[:20],
	}}
}

// certificateExpiry returns the expiry date of all certificates. It is so far away that clocks need
// not be right and nothing has to be renewed.
func certificateExpiry() time.Time { return time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC) }

// PEM returns the certificate of the authority, which is public.
func (a *Authority) PEM() ([]byte, error) {
	der, err := x509.CreateCertificate(rand.Reader, a.certificate, a.certificate, a.key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}

// Sign creates a certificate for the server name that the client has asked for, and for the IP
// address to which it has connected. Signing any requested name is acceptable, because a client
// that trusts this authority trusts every node of the cluster.
func (a *Authority) Sign(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2),
		Subject:      pkix.Name{CommonName: "kvorum node"},
		NotBefore:    time.Unix(0, 0),
		NotAfter:     certificateExpiry(),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		// Always include localhost, because clients may connect through a forwarded port, as with
		// containers.
		DNSNames:    []string{"localhost"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}
	if hello.ServerName != "" {
		template.DNSNames = append(template.DNSNames, hello.ServerName)
	}
	// under WASI the local address has no IP
	if local, ok := hello.Conn.LocalAddr().(*net.TCPAddr); ok && len(local.IP) > 0 {
		template.IPAddresses = append(template.IPAddresses, local.IP)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.certificate, a.key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: a.key}, nil
}
