package nemesis

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// Leases creates leaders that do not step down in time, like a leader whose clock is much too slow.
type Leases interface {
	// Extend makes the node use, after its next start, a leader lease that is longer than a fault
	// lasts.
	Extend(node string)
	// Transfer makes the node the leader of the shard, and returns when it leads.
	Transfer(ctx context.Context, node string, shard int) error
	// Successor waits until another node leads the shard, and returns the id of that node. It
	// returns an error unless the given node also still claims to be the leader.
	Successor(ctx context.Context, node string, shard int) (string, error)
}

// cutWithLongLease makes two nodes claim the leadership of a shard at the same time, to test that
// the old leader answers no linearizable read. A plain partition does not test this, because the
// old leader steps down before the other nodes have elected a new one.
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
