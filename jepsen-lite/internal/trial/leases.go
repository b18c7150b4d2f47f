package trial

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
)

// leases implements nemesis.Leases for processes.
type leases struct{ cluster *cluster.Cluster }

// Extend also raises the heartbeat and election timeouts, because they must not be shorter than the
// lease.
func (l leases) Extend(node string) {
	l.cluster.Node(node).SetFlagsOnce("--leader-lease-timeout=30s", "--heartbeat-timeout=30s", "--election-timeout=30s")
}

func (l leases) Transfer(ctx context.Context, node string, shard int) error {
	n := l.cluster.Node(node)
	return cluster.WaitFor(ctx, node+" to lead", func(ctx context.Context) error {
		if n.Leads(ctx, wire.Shard(shard)) == nil {
			return nil
		}
		if err := n.TransferLeader(ctx, wire.Shard(shard)); err != nil {
			return err
		}
		return n.Leads(ctx, wire.Shard(shard))
	})
}

func (l leases) Successor(ctx context.Context, node string, shard int) (string, error) {
	old := l.cluster.Node(node)
	next, err := l.cluster.LeaderAmong(ctx, wire.Shard(shard), l.cluster.Others(old))
	if err != nil {
		return "", leaderError(err)
	}
	if err := old.Leads(ctx, wire.Shard(shard)); err != nil {
		return "", fmt.Errorf("%w: %w", nemesis.ErrNoProof, err)
	}
	return next.Name, nil
}
