package main

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/node"
)

// security says who may connect to a server.
type security struct {
	SecretFile   string `placeholder:"FILE" group:"security" help:"The cluster's secret, the same on all nodes ('kvorum secret new FILE' makes one). Nodes then use TLS, and clients need tokens."`
	CreateSecret bool   `group:"security" help:"Create --secret-file if it is missing, readable by its group, too."`
	TLSCert      string `name:"tls-cert" placeholder:"FILE" group:"security" help:"PEM certificate for clients. Default: one that is signed by the secret."`
	TLSKey       string `name:"tls-key" placeholder:"FILE" group:"security" help:"Key of --tls-cert."`
	PlainHTTP    bool   `name:"plain-http" group:"security" help:"No TLS with clients: a proxy terminates it, or the network is trusted."`
	Anonymous    string `enum:"auto,none,read,write,admin" default:"auto" group:"security" help:"What clients without a token may do: none, read, write or admin. auto is admin without --secret-file and with --insecure, else none."`
	Public       string `enum:"none,health,metrics,all" default:"health" group:"security" help:"What clients without any permission may see: none, health, metrics or all."`
	PeerCert     string `name:"peer-cert" placeholder:"FILE" group:"security" help:"Certificate between nodes. Default: one that is derived from the secret."`
	PeerKey      string `name:"peer-key" placeholder:"FILE" group:"security" help:"Key of --peer-cert."`
	PeerCA       string `name:"peer-ca" placeholder:"FILE" group:"security" help:"Authority that has signed the certificates of all nodes."`
	LogPeerKeys  bool   `hidden:"" help:"Write the keys of connections between nodes to standard error, so that Wireshark can decrypt them. Only for debugging: whoever has them can read the traffic."`
	Insecure     bool   `group:"security" help:"Accept nodes without TLS and clients without a token, from any host."`

	StrictRevocation bool `group:"security" help:"Refuse tokens after a minute without the leader of shard 0."`
}

func (s *security) config() (node.Security, error) {
	config := node.Security{
		LogPeerKeys:      s.LogPeerKeys,
		Insecure:         s.Insecure,
		PlainHTTP:        s.PlainHTTP,
		Certificate:      s.TLSCert,
		Key:              s.TLSKey,
		PeerCertificate:  s.PeerCert,
		PeerKey:          s.PeerKey,
		PeerAuthority:    s.PeerCA,
		StrictRevocation: s.StrictRevocation,
		PublicHealth:     s.Public == "health" || s.Public == "all",
		PublicMetrics:    s.Public == "metrics" || s.Public == "all",
	}
	if (s.TLSCert == "") != (s.TLSKey == "") {
		return config, cli.Usagef("--tls-cert and --tls-key belong together: give both")
	}
	given := []string{s.PeerCert, s.PeerKey, s.PeerCA}
	if slices.Contains(given, "") && !slices.Equal(given, make([]string, 3)) {
		return config, cli.Usagef("--peer-cert, --peer-key and --peer-ca belong together: give all three")
	}
	right := s.Anonymous
	if right == "auto" && s.Insecure {
		right = "admin"
	}
	switch right {
	case "read":
		config.Anonymous.Read = []string{""}
	case "write":
		config.Anonymous.Write = []string{""}
	case "admin":
		config.Anonymous = wire.Permissions{Admin: true}
	}
	if s.SecretFile == "" {
		if s.Anonymous != "auto" && s.Anonymous != "admin" {
			return config, cli.Usagef("--anonymous %s needs --secret-file: without a secret there are no tokens",
				s.Anonymous)
		}
		return config, nil
	}
	if s.CreateSecret {
		if err := access.WriteSecret(s.SecretFile, 0o640); err != nil && !errors.Is(err, os.ErrExist) {
			return config, fmt.Errorf("--create-secret: %w", err)
		}
	}
	secrets, err := node.ReadSecrets(s.SecretFile)
	if err != nil {
		return config, fmt.Errorf("--secret-file: %w", err)
	}
	config.Secrets = secrets
	return config, nil
}

type secretCmd struct {
	New   newSecretCmd   `cmd:"" help:"Make a file with a new secret."`
	CA    secretCACmd    `cmd:"" name:"ca" help:"Print the certificate authority that is derived from a secret, for --ca-cert and curl."`
	Token secretTokenCmd `cmd:"" help:"Print the token for administration that is derived from a secret. It works while shard 0 has no leader, and cannot be revoked."`
}

type secretTokenCmd struct {
	File string `arg:"" help:"File with the secret."`
}

// Run prints the token of the first secret in the file.
func (c *secretTokenCmd) Run(p *program) error {
	secrets, err := access.ReadSecrets(c.File)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(p.stdout, secrets[0].AdminToken())
	return err
}

type secretCACmd struct {
	File string `arg:"" help:"File with the secret."`
}

// Run prints one certificate for each secret in the file. They are not secret.
func (c *secretCACmd) Run(p *program) error {
	secrets, err := access.ReadSecrets(c.File)
	if err != nil {
		return err
	}
	for _, secret := range secrets {
		certificate, err := access.NewAuthority(secret).PEM()
		if err != nil {
			return err
		}
		if _, err := p.stdout.Write(certificate); err != nil {
			return err
		}
	}
	return nil
}

type newSecretCmd struct {
	File      string `arg:"" help:"The file to make. It must not exist."`
	IfMissing bool   `help:"Do nothing if the file exists."`
}

// Run makes the file.
func (c *newSecretCmd) Run(p *program) error {
	err := access.WriteSecret(c.File, 0o600)
	if errors.Is(err, os.ErrExist) {
		if c.IfMissing {
			return nil
		}
		return fmt.Errorf("%w: it may be the secret of a cluster; to replace that one, add the line of a new file to "+
			"it (docs/security.md)", err)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(p.stdout, "%s has a new secret. Copy the file to all nodes of the cluster, "+
		"and start them with --secret-file. Whoever has it may do everything.\n", c.File)
	return err
}
