// Package testcert makes TLS certificates for tests.
package testcert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Certificate is a certificate with its key, each in a PEM file.
type Certificate struct {
	File, KeyFile string
	Parsed        *x509.Certificate
	Pool          *x509.CertPool // trusts only this certificate
	key           *ecdsa.PrivateKey
}

// New creates a certificate for host names or IP addresses. If signer is nil, the result is a
// self-signed certificate authority.
func New(t testing.TB, signer *Certificate, validity time.Duration, hosts ...string) *Certificate {
	t.Helper()
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // never fails
	template := &x509.Certificate{NotAfter: time.Now().Add(validity), IsCA: signer == nil, BasicConstraintsValid: true}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	if signer == nil {
		signer = &Certificate{Parsed: template, key: key}
	}
	der, createErr := x509.CreateCertificate(rand.Reader, template, signer.Parsed, key.Public(), signer.key)
	parsed, parseErr := x509.ParseCertificate(der)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(createErr, parseErr, keyErr); err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(parsed)
	return &Certificate{WritePEM(t, "CERTIFICATE", der), WritePEM(t, "PRIVATE KEY", private), parsed, pool, key}
}

// WritePEM writes one block to a temporary file.
func WritePEM(t testing.TB, kind string, content []byte) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: content}), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
