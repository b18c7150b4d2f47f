package node

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/auth"
)

// Security says who may connect to a node or router. The zero value protects nothing, and is
// accepted on loopback addresses only.
type Security struct {
	// Secrets are the cluster's secrets, starting with the secret that this node uses itself. If
	// there is at least one, connections between nodes use TLS, and clients need tokens.
	Secrets []access.Secret
	// PeerCertificate, PeerKey and PeerAuthority are files in PEM format. With them, connections
	// between nodes are protected by the user's own certificates.
	PeerCertificate, PeerKey, PeerAuthority string
	LogPeerKeys                             bool // write TLS session keys to standard error; see peer.Security.LogKeys
	// Insecure allows nodes and clients to connect without protection, even from other machines.
	Insecure bool

	// Certificate and Key are files in PEM format for the API: see access.Certificate.
	Certificate, Key string
	PlainHTTP        bool // no TLS for clients on other machines
	// Anonymous are the permissions of clients without a token.
	Anonymous                   wire.Permissions
	PublicHealth, PublicMetrics bool // serve health checks and metrics to clients without any permission
	// StrictRevocation makes the node refuse tokens once it has had no contact with the leader of
	// shard 0 for a minute, because it could have missed a revocation.
	StrictRevocation bool
}

// ReadSecrets reads the file of --secret-file.
func ReadSecrets(path string) ([]access.Secret, error) { return access.ReadSecrets(path) }

// authConfig returns the access rules of the API.
func (s *Security) authConfig() auth.Config {
	rules := auth.Config{
		Anonymous:        s.Anonymous,
		PublicHealth:     s.PublicHealth,
		PublicMetrics:    s.PublicMetrics,
		StrictRevocation: s.StrictRevocation,
	}
	for _, secret := range s.Secrets {
		rules.AdminTokens = append(rules.AdminTokens, secret.AdminToken())
	}
	return rules
}

const secretAdvice = "make a secret with 'kvorum secret new FILE', copy the file to all nodes, and start them with " +
	"--secret-file FILE"

// check returns an error if an unprotected listener is reachable from other machines. peers is nil
// for a router.
func (s *Security) check(api, peers net.Listener) error {
	if s.Insecure {
		return nil
	}
	var errs []error
	if peers != nil && !isLoopback(peers.Addr()) && len(s.Secrets) == 0 && s.PeerCertificate == "" {
		errs = append(errs, fmt.Errorf("--peer-listen %s: whoever reaches this address could take over the cluster; "+
			"%s, or allow it with --insecure", peers.Addr(), secretAdvice))
	}
	if !isLoopback(api.Addr()) && len(s.Secrets) == 0 {
		errs = append(errs, fmt.Errorf("--listen %s: whoever reaches this address could read and change everything; "+
			"%s, or allow it with --insecure", api.Addr(), secretAdvice))
	}
	return errors.Join(errs...)
}

func isLoopback(address net.Addr) bool {
	parsed, err := netip.ParseAddrPort(address.String())
	return err == nil && parsed.Addr().Unmap().IsLoopback()
}
