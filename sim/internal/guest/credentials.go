package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/testkit/workload"
)

// credentialsOf derives the token and the certificate authority from a secret in hexadecimal.
func credentialsOf(text string) (workload.Credentials, error) {
	var secret access.Secret
	if _, err := hex.Decode(secret[:], []byte(text)); err != nil {
		return workload.Credentials{}, err
	}
	authority, err := access.NewAuthority(secret).PEM()
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	// Handshakes are slow in WebAssembly, so sessions are resumed, with the cheapest key exchange.
	config := &tls.Config{
		RootCAs:            trusted,
		ClientSessionCache: tls.NewLRUClientSessionCache(0),
		CurvePreferences:   []tls.CurveID{tls.X25519},
	}
	return workload.Credentials{Token: secret.AdminToken(), TLS: config}, err
}
