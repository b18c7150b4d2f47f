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

// Authority signs the certificates of nodes whose users have given them none. It is derived from
// the cluster's secret, so all nodes have the same one.
type Authority struct {
	certificate *x509.Certificate // the authority's own
	key         *ecdsa.PrivateKey
}

const authorityPurpose = "certificate authority"

// NewAuthority derives the authority of a secret.
func NewAuthority(s Secret) *Authority {
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), s.Derive(authorityPurpose))
	if err != nil {
		panic(err) // for one secret in 2^32: see NewSecret
	}
	// Strict clients refuse a certificate without the id of its authority's key (RFC 7093, 2).
	public, _ := key.PublicKey.Bytes() // fails only for a key that is not valid
	id := sha256.Sum256(public)
	return &Authority{key: key, certificate: &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "kvorum cluster"}, NotBefore: time.Unix(0, 0), NotAfter: lastDay(),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign, SubjectKeyId: id[:20],
	}}
}

// lastDay is when certificates end: no clock has to be right, and nothing has to be renewed.
func lastDay() time.Time { return time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC) }

// PEM is the certificate of the authority. It is no secret.
func (a *Authority) PEM() ([]byte, error) {
	der, err := x509.CreateCertificate(rand.Reader, a.certificate, a.certificate, a.key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}

// Sign makes a certificate for the name by which a client calls, or for the address that it has
// reached. Whoever trusts this authority trusts all nodes of the cluster, so any name will do.
func (a *Authority) Sign(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "kvorum node"}, NotBefore: time.Unix(0, 0), NotAfter: lastDay(),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		// Ports may be forwarded from this machine, as for containers.
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}
	if hello.ServerName != "" {
		template.DNSNames = append(template.DNSNames, hello.ServerName)
	}
	if local, ok := hello.Conn.LocalAddr().(*net.TCPAddr); ok && len(local.IP) > 0 { // WASI has none
		template.IPAddresses = append(template.IPAddresses, local.IP)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.certificate, a.key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: a.key}, nil
}
