package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/cli"
)

// credentials holds the flags that authenticate the user and verify the server.
type credentials struct {
	TokenFile  string   `placeholder:"FILE" group:"connection" help:"File with the token to send. KVORUM_TOKEN can have the token itself."`
	SecretFile string   `placeholder:"FILE" group:"connection" help:"File with the cluster's secret, for administration: whoever has it may do everything. A token takes precedence."`
	CACert     string   `name:"ca-cert" placeholder:"FILE" group:"connection" help:"Authority that has signed the server's certificate. Default: those that this machine trusts."`
	ClientCert string   `placeholder:"FILE" group:"connection" help:"Certificate to show, for a proxy that asks for one."`
	ClientKey  string   `placeholder:"FILE" group:"connection" help:"Key of --client-cert."`
	Header     []string `sep:"none" placeholder:"NAME:VALUE" group:"connection" help:"Header to add to each request, for a proxy in between. Repeat it to add more."`
}

// apply sets the token, the TLS configuration and the headers of config from the flags and the
// environment.
func (c *credentials) apply(config *client.Config) (err error) {
	if config.Token, err = c.token(config.Endpoints); err != nil {
		return err
	}
	if config.TLS, err = c.tls(); err != nil {
		return err
	}
	config.Header = http.Header{}
	for _, line := range c.Header {
		name, value, found := strings.Cut(line, ":")
		if !found || strings.TrimSpace(name) == "" {
			return cli.Usagef("--header %q: want NAME:VALUE", name)
		}
		config.Header.Add(strings.TrimSpace(name), strings.TrimSpace(value))
	}
	return nil
}

func (c *credentials) token(endpoints []string) (string, error) {
	if c.TokenFile != "" {
		text, err := os.ReadFile(c.TokenFile)
		if err != nil {
			return "", fmt.Errorf("--token-file: %w", err)
		}
		token := strings.TrimSpace(string(text))
		if token == "" {
			return "", fmt.Errorf("--token-file: %s is empty", c.TokenFile)
		}
		return token, nil
	}
	if token := strings.TrimSpace(os.Getenv("KVORUM_TOKEN")); token != "" {
		return token, nil
	}
	if c.SecretFile == "" {
		return "", nil
	}
	if slices.ContainsFunc(endpoints, func(at string) bool { return !client.IsProtected(at) }) {
		// send no token instead of failing: containers always set the secret file, and most
		// commands need no token
		return "", nil
	}
	secrets, err := access.ReadSecrets(c.SecretFile)
	if err != nil {
		return "", fmt.Errorf("--secret-file: %w", err)
	}
	return secrets[0].AdminToken(), nil
}

// trustCluster makes config trust the certificate authorities that are derived from the cluster's
// secrets, in addition to those of the system.
func (c *credentials) trustCluster(config *tls.Config) error {
	secrets, err := access.ReadSecrets(c.SecretFile)
	if err != nil {
		return fmt.Errorf("--secret-file: %w", err)
	}
	if config.RootCAs, err = x509.SystemCertPool(); err != nil {
		config.RootCAs = x509.NewCertPool()
	}
	for _, secret := range secrets {
		certificate, err := access.NewAuthority(secret).PEM()
		if err != nil {
			return err
		}
		config.RootCAs.AppendCertsFromPEM(certificate)
	}
	return nil
}

func (c *credentials) tls() (*tls.Config, error) {
	config := &tls.Config{}
	if c.CACert == "" && c.SecretFile != "" {
		if err := c.trustCluster(config); err != nil {
			return nil, err
		}
	}
	if c.CACert != "" {
		text, err := os.ReadFile(c.CACert)
		if err != nil {
			return nil, fmt.Errorf("--ca-cert: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("--ca-cert: %s has no certificate in PEM format", c.CACert)
		}
	}
	if (c.ClientCert == "") != (c.ClientKey == "") {
		return nil, cli.Usagef("--client-cert and --client-key belong together: give both")
	}
	if c.ClientCert != "" {
		pair, err := tls.LoadX509KeyPair(c.ClientCert, c.ClientKey)
		if err != nil {
			return nil, fmt.Errorf("--client-cert: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// withoutUser removes user and password from an endpoint that is printed: either may be a token.
// The endpoint need not be a valid URL.
func withoutUser(endpoint string) string {
	return regexp.MustCompile(`^([^/]*//)?[^/]*@`).ReplaceAllString(endpoint, "$1")
}
