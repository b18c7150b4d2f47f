package node

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/peer"
)

// certificateInterval is how often the files of certificates are read again.
const certificateInterval = time.Second

// certificateFunc returns the certificate for a client.
type certificateFunc = func(*tls.ClientHelloInfo) (*tls.Certificate, error)

// protection is the TLS of a running node or router.
type protection struct {
	api       certificateFunc       // nil: clients use no TLS
	peers     *peer.Security        // nil: nodes use no TLS
	files     []*access.Certificate // all of the user
	peerFiles *access.Certificate   // nil: none for nodes
}

// newProtection reads the user's certificates. Without one for the API, a certificate that is
// signed by the secret protects tokens that come from other machines.
func newProtection(s Security, api net.Listener, metrics prometheus.Registerer) (*protection, error) {
	p := &protection{}
	switch {
	case s.Certificate != "":
		own, err := access.LoadCertificate(s.Certificate, s.Key, "")
		if err != nil {
			return nil, err
		}
		p.api = own.Get
		p.add(own, "tls-cert", metrics)
	case len(s.Secrets) > 0 && !s.PlainHTTP && !s.Insecure && !isLoopback(api.Addr()):
		p.api = access.NewAuthority(s.Secrets[0]).Sign
	}
	switch {
	case s.PeerCertificate != "":
		own, err := access.LoadCertificate(s.PeerCertificate, s.PeerKey, s.PeerAuthority)
		if err != nil {
			return nil, err
		}
		p.peers, p.peerFiles = peer.NewCertificateSecurity(own), own
		p.add(own, "peer-cert", metrics)
	case len(s.Secrets) > 0:
		p.peers = peer.NewSecurity(s.Secrets)
	}
	if p.peers != nil && s.Insecure {
		p.peers = p.peers.Optional()
	}
	if p.peers != nil && s.LogPeerKeys {
		p.peers.LogKeys(os.Stderr) // at once: a key that comes after its data is of no use
	}
	return p, nil
}

func (p *protection) add(c *access.Certificate, flag string, metrics prometheus.Registerer) {
	p.files = append(p.files, c)
	metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kvorum_certificate_remaining_seconds", Help: "Time until the certificate of a flag expires.", ConstLabels: prometheus.Labels{"flag": flag},
	}, func() float64 { return time.Until(c.Expires()).Seconds() }))
}

// notReady names the certificates that others would refuse.
func (p *protection) notReady() (reasons []string) {
	for _, c := range p.files {
		if err := c.Check(); err != nil {
			reasons = append(reasons, err.Error())
		}
	}
	return reasons
}

// startReloading follows the files until ctx ends. Nobody waits for its goroutines: the files may
// be on a file system that hangs.
func (p *protection) startReloading(ctx context.Context, log *slog.Logger) {
	for _, c := range p.files {
		go reloadLoop(ctx, c, log)
	}
}

func reloadLoop(ctx context.Context, c *access.Certificate, log *slog.Logger) {
	for failedBefore := false; await.Sleep(ctx, certificateInterval); {
		changed, err := c.Reload()
		switch {
		case changed:
			log.Info("a certificate was read again", "expires", c.Expires())
		case err != nil && !failedBefore:
			log.Error("the files of a certificate can't be used: the old one stays", "error", err)
		}
		failedBefore = err != nil
	}
}

// suspendWhileRefused ends the node's connections while most nodes refuse its certificate. Over its
// old connections it would keep leading, but get no new ones for forwarded writes. If the other
// certificates have expired, too, the old connections are all that works, and stay.
func (n *Node) suspendWhileRefused(ctx context.Context, own *access.Certificate) {
	for await.Sleep(ctx, certificateInterval) {
		n.security.Suspend(own.Check() != nil && n.isRefusedByMost(ctx))
	}
}

func (n *Node) isRefusedByMost(ctx context.Context) bool {
	table, _ := n.router.Directory().Table()
	refusals := 0
	for _, other := range table.Nodes {
		if n.security.IsRefusedBy(ctx, peer.Target{Address: other.PeerAddress, Dial: n.cfg.Network.Dial}) {
			refusals++
		}
	}
	return 2*refusals > len(table.Nodes)
}
