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

// certificateFunc returns the server certificate to present to a client.
type certificateFunc = func(*tls.ClientHelloInfo) (*tls.Certificate, error)

// protection holds the TLS configuration of a running node or router.
type protection struct {
	api       certificateFunc       // nil: clients use no TLS
	peers     *peer.Security        // nil: nodes use no TLS
	files     []*access.Certificate // all certificates that the user has supplied
	peerFiles *access.Certificate   // the user's certificate for connections between nodes; nil if there is none
}

// newProtection loads the user's certificates. If the API is reachable from other machines and has
// no certificate, it uses a certificate signed with the cluster secret, so that tokens do not
// travel in clear text.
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
		// write directly, bypassing the log's queue: a key is useless if it arrives after its
		// traffic
		p.peers.LogKeys(os.Stderr)
	}
	return p, nil
}

func (p *protection) add(c *access.Certificate, flag string, metrics prometheus.Registerer) {
	p.files = append(p.files, c)
	metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name:        "kvorum_certificate_remaining_seconds",
		Help:        "Time until the certificate of a flag expires.",
		ConstLabels: prometheus.Labels{"flag": flag},
	}, func() float64 { return time.Until(c.Expires()).Seconds() }))
}

// notReady returns a reason for each certificate that peers or clients would refuse.
func (p *protection) notReady() (reasons []string) {
	for _, c := range p.files {
		if err := c.Check(); err != nil {
			reasons = append(reasons, err.Error())
		}
	}
	return reasons
}

// startReloading rereads the certificate files periodically until ctx ends. Its goroutines are not
// waited for at shutdown, because the files may be on a file system that hangs.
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

// suspendWhileRefused keeps the node's peer connections closed while a majority of the nodes
// refuses its certificate. Otherwise the node would stay the leader over its existing connections,
// while other nodes could not open new connections to forward writes to it. If the other nodes'
// certificates have expired too, the existing connections are kept, because they are the only ones
// that still work.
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
