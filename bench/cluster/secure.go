package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/bench/load"
	"github.com/kvorum/kvorum/client/wire"
)

// SecureKvorum is Kvorum with TLS on all connections. Its clients have a token with
// the right to write a prefix, as an application would.
func SecureKvorum(program string, flags []string) System {
	return func(ctx context.Context, c *Cluster) error {
		secret, certificate := filepath.Join(c.directory, "secret"), filepath.Join(c.directory, "tls.pem")
		if out, err := exec.CommandContext(ctx, program, "secret", "new", secret).CombinedOutput(); err != nil {
			return fmt.Errorf("kvorum secret new: %w: %s", err, out)
		}
		out, err := exec.CommandContext(ctx, program, "secret", "token", secret).Output()
		if err != nil {
			return fmt.Errorf("kvorum secret token: %w", err)
		}
		c.access.Token = strings.TrimSpace(string(out))
		if c.access.TLS, err = writeCertificate(certificate); err != nil {
			return err
		}
		all := append([]string{"--secret-file", secret, "--tls-cert", certificate, "--tls-key", certificate}, flags...)
		if err := Kvorum(program, all)(ctx, c); err != nil {
			return err
		}
		healthy := c.ready
		c.ready = func(ctx context.Context) error {
			if err := healthy(ctx); err != nil {
				return err
			}
			return c.createToken(ctx)
		}
		return nil
	}
}

func (c *Cluster) createToken(ctx context.Context) error {
	prefix := string(load.AppendKey(nil, 0)[:1])
	// Use a new name for each attempt, because a failed attempt may still have created its token.
	created, err := c.admins[0].CreateToken(ctx, strings.ToLower(rand.Text()),
		wire.Permissions{Write: []string{prefix}})
	c.access.Token = created.Secret
	return err
}

// writeCertificate writes a certificate and its key to one file, and returns what clients need.
func writeCertificate(file string) (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().AddDate(1, 0, 0),
		IPAddresses: []net.IP{{127, 0, 0, 1}},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	config.RootCAs.AppendCertsFromPEM(text)
	return config, os.WriteFile(file,
		append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), 0o600)
}
