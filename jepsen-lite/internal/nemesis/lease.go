package nemesis

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// Leases makes leaders that do not step down in time, as with a clock that is much too slow.
type Leases interface {
	// Extend gives the next process of a node a leader lease that is longer than a fault.
	Extend(node string)
	// Transfer returns when the node leads the shard.
	Transfer(ctx context.Context, node string, shard int) error
	// Successor waits until another node leads the shard, and returns its id. It is an error if the
	// given node no longer says that it leads, too.
	Successor(ctx context.Context, node string, shard int) (string, error)
}

// cutWithLongLease gives a shard two nodes that say that they lead. The old one must answer no
// linearizable read. A plain partition does not test that, because a leader steps down before the
// others have elected a new one.
func cutWithLongLease(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	_, followers, err := t.leaderAndOthers(ctx, b)
	if err != nil {
		return nil, err
	}
	victim := followers[0]
	restart := func(ctx context.Context) (string, error) {
		_, killing := victim.Kill(ctx)
		return "", errors.Join(killing, restartAll(ctx, []Node{victim}))
	}
	fault := &Fault{Victims: []string{victim.ID()}, Heal: restart}
	t.Leases.Extend(victim.ID())
	if _, err := restart(ctx); err != nil {
		return fault, fmt.Errorf("%w: %w", ErrBroken, err)
	}
	if err := t.Leases.Transfer(ctx, victim.ID(), b.Shard); err != nil {
		return fault, err
	}
	reconnect, err := cutLinks(ctx, t, netns.One(ids(t.Nodes), victim.ID()))
	if err != nil {
		return fault, err
	}
	fault.Heal = func(ctx context.Context) (string, error) {
		proof, connecting := reconnect(ctx)
		_, restarting := restart(ctx)
		return proof, errors.Join(connecting, restarting, waitReady(ctx, t.Nodes))
	}
	successor, err := t.Leases.Successor(ctx, victim.ID(), b.Shard)
	if err == nil {
		fault.Proof = fmt.Sprintf("both %s and %s said that they lead", victim.ID(), successor)
	}
	return fault, err
}
