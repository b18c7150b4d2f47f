package node

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/peer"
)

// suspendWhileRefused ends the node's connections while most nodes refuse its certificate. Over its
// old connections it would keep leading, but get no new ones for forwarded writes. If the other
// certificates have expired, too, the old connections are all that works, and stay.
func (n *Node) suspendWhileRefused(ctx context.Context, own *access.Certificate) {
	for {
		select {
		case <-time.After(certificateInterval):
		case <-ctx.Done():
			return
		}
		n.security.Suspend(own.Check() != nil && n.isRefusedByMost(ctx))
	}
}

func (n *Node) isRefusedByMost(ctx context.Context) bool {
	table, _ := n.router.Table()
	refusals := 0
	for _, other := range table.Nodes {
		if n.security.IsRefusedBy(ctx, peer.Target{Address: other.PeerAddress, Dial: n.cfg.dial}) {
			refusals++
		}
	}
	return 2*refusals > len(table.Nodes)
}
