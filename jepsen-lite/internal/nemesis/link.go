package nemesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// Strength of the link faults.
const (
	lostPerMill  = 300
	slowKilobits = 128 // bandwidth of a node in each direction; a few hundred small messages a second saturate it
)

func links() []Nemesis {
	const lasts = 2 * time.Second
	return []Nemesis{
		{
			Name:   "link-loss",
			Family: "link",
			Does:   fmt.Sprintf("%d %% of the packets between the nodes are lost", lostPerMill/10),
			Needs:  []Requirement{OwnNetwork},
			Scope:  AtNodes,
			Lasts:  lasts,
			Single: []Role{Either},
			Inject: networkFault(loseOnAllLinks),
		},
		{
			Name:   "link-slow-one",
			Family: "link",
			Does: fmt.Sprintf("the link of a random node carries %d kbit/s (with containers: only what it sends)",
				slowKilobits),
			Needs:  []Requirement{OwnNetwork},
			Scope:  AtNodes,
			Lasts:  lasts,
			Single: []Role{Follower},
			Inject: networkFault(slowLink(anyNode)),
		},
		{
			Name:   "link-slow-leader",
			Family: "link",
			Does:   fmt.Sprintf("the link of a shard's leader carries %d kbit/s", slowKilobits),
			Needs:  []Requirement{OwnNetwork},
			Scope:  AtNodes,
			Lasts:  lasts,
			Single: []Role{Leader},
			Inject: networkFault(slowLink(leader)),
		},
	}
}

func unplugs() []Nemesis {
	const lasts = 3 * time.Second
	return []Nemesis{
		{
			Name:   "unplug-one",
			Family: "unplug",
			Does: "the container of a random node is disconnected from its network: " +
				"clients and HAProxy lose it too, and its address may change",
			Needs:  []Requirement{Engine},
			Scope:  AtNodes,
			Lasts:  lasts,
			Inject: networkFault(unplug(anyNode)),
		},
		{
			Name:   "unplug-leader",
			Family: "unplug",
			Does:   "the container of a shard's leader is disconnected from its network",
			Needs:  []Requirement{Engine},
			Scope:  AtNodes,
			Lasts:  lasts,
			Inject: networkFault(unplug(leader)),
		},
	}
}

// networkFault injects a network fault until it is healed. The proof is the number of packets that
// were dropped or delayed.
func networkFault(start func(context.Context, *Target, Injection) (NetworkFault, []string, error)) func(
	context.Context, *Target, Injection,
) (*Fault, error) {
	return func(ctx context.Context, t *Target, b Injection) (*Fault, error) {
		o, victims, err := start(ctx, t, b)
		if err != nil {
			return nil, err
		}
		return &Fault{Victims: victims, Heal: func(ctx context.Context) (string, error) {
			proof, err := o.Proof(ctx)
			return proof, errors.Join(err, o.Heal(ctx), waitReady(ctx, t.Nodes))
		}}, nil
	}
}

func loseOnAllLinks(ctx context.Context, t *Target, b Injection) (NetworkFault, []string, error) {
	members := ids(t.Nodes)
	var all []netns.Link
	for i := range members {
		all = append(all, netns.Between(members[i:i+1], members[i+1:])...)
	}
	o, err := t.Network.Lose(ctx, lostPerMill, all...)
	return o, members, err
}

func slowLink(choose victimChooser) func(context.Context, *Target, Injection) (NetworkFault, []string, error) {
	return func(ctx context.Context, t *Target, b Injection) (NetworkFault, []string, error) {
		nodes, err := choose(ctx, t, b)
		if err != nil {
			return nil, nil, err
		}
		o, err := t.Network.Slow(ctx, nodes[0].ID(), slowKilobits)
		return o, ids(nodes), err
	}
}

func unplug(choose victimChooser) func(context.Context, *Target, Injection) (NetworkFault, []string, error) {
	return func(ctx context.Context, t *Target, b Injection) (NetworkFault, []string, error) {
		nodes, err := choose(ctx, t, b)
		if err != nil {
			return nil, nil, err
		}
		o, err := t.Unplugger.Unplug(ctx, nodes[0].ID())
		return o, ids(nodes), err
	}
}
