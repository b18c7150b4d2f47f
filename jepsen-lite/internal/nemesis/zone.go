package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// zoneNodes is the smallest number of nodes with which two of the three zones have more than one
// node.
const zoneNodes = 5

func zoneLosses() []Nemesis {
	const lasts = 5 * time.Second
	return []Nemesis{
		{
			Name:   "zone-kill",
			Family: "zone",
			Does:   "kill -9 of all nodes in the zone of a shard's leader: the other zones must elect a new one",
			Needs:  []Requirement{Zones},
			Nodes:  zoneNodes,
			Scope:  AtNodes,
			Lasts:  lasts,
			Inject: loseZone(kill(zoneOfLeader)),
		},
		{
			Name:   "zone-cut",
			Family: "zone",
			Does:   "the zone of a shard's leader is cut off from the others, which must elect a new one",
			Needs:  []Requirement{Zones, OwnNetwork},
			Nodes:  zoneNodes,
			Scope:  AtNodes,
			Lasts:  lasts,
			Inject: loseZone(cutZone),
		},
	}
}

// zoneOfLeader selects the leader of the fault's shard, and all other nodes of its zone.
func zoneOfLeader(ctx context.Context, t *Target, b Injection) ([]Node, error) {
	leader, err := t.Leader(ctx, b.Shard)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(t.Nodes), func(n Node) bool {
		return t.Zones[n.ID()] != t.Zones[leader.ID()]
	}), nil
}

func cutZone(ctx context.Context, t *Target, b Injection) (*Fault, error) {
	victims, err := zoneOfLeader(ctx, t, b)
	if err != nil {
		return nil, err
	}
	inside := ids(victims)
	outside := slices.DeleteFunc(ids(t.Nodes), func(id string) bool { return slices.Contains(inside, id) })
	heal, err := cutLinks(ctx, t, netns.Between(inside, outside))
	if err != nil {
		return nil, err
	}
	return &Fault{Victims: inside, Heal: func(ctx context.Context) (string, error) {
		proof, err := heal(ctx)
		return proof, errors.Join(err, waitReady(ctx, t.Nodes))
	}}, nil
}

// zoneFailover is how long the other zones may take for an election, also on a busy host.
const zoneFailover = 15 * time.Second

// loseZone wraps an Inject function so that it also waits until a node other than the victims leads
// the shard.
func loseZone(inject func(context.Context, *Target, Injection) (*Fault, error)) func(
	context.Context, *Target, Injection,
) (*Fault, error) {
	return func(ctx context.Context, t *Target, b Injection) (*Fault, error) {
		fault, err := inject(ctx, t, b)
		if err != nil {
			return fault, err
		}
		waiting, cancel := context.WithTimeout(ctx, zoneFailover)
		defer cancel()
		err = cluster.WaitFor(waiting, "a leader in another zone", func(ctx context.Context) error {
			leader, err := t.Leader(ctx, b.Shard)
			if err == nil && slices.Contains(fault.Victims, leader.ID()) {
				err = fmt.Errorf("%s still leads", leader.ID())
			}
			return err
		})
		if err != nil && ctx.Err() == nil {
			err = fmt.Errorf("%w: %w", ErrBroken, err)
		}
		return fault, err
	}
}
