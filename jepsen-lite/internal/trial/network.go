package trial

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// newNetwork creates a network with an address for each node, if a nemesis needs that. Otherwise it
// returns nil, and all nodes use loopback.
func newNetwork(ctx context.Context, c Config) (*netns.Network, func(string) cluster.Place, error) {
	if !c.needs(nemesis.OwnNetwork) {
		return nil, nil, nil
	}
	n, err := netns.New(ctx, cluster.Names(c.Nodes)...)
	if err != nil {
		return nil, nil, err
	}
	return n, func(name string) cluster.Place {
		return cluster.Place{Host: n.Address(name).String(), Command: n.Command(name)}
	}, nil
}

// needs reports whether a nemesis of the schedule has the requirement.
func (c Config) needs(need nemesis.Requirement) bool {
	return slices.ContainsFunc(c.Schedule.Faults, func(s nemesis.PlannedFault) bool {
		return slices.Contains(c.needsOf(s.Nemesis), need)
	})
}

func (c Config) needsOf(name string) []nemesis.Requirement {
	for _, n := range c.Nemeses {
		if n.Name == name {
			return n.Needs
		}
	}
	return nil
}

// network implements nemesis.Network for processes.
type network struct{ *netns.Network }

func (n network) Cut(ctx context.Context, links ...netns.Link) (nemesis.NetworkFault, error) {
	f, err := n.Network.Cut(ctx, links...)
	return packetLoss{f}, err
}

func (n network) Lose(ctx context.Context, perMill int, links ...netns.Link) (nemesis.NetworkFault, error) {
	f, err := n.Network.Lose(ctx, perMill, links...)
	return packetLoss{f}, err
}

func (n network) Slow(ctx context.Context, member string, kilobits int) (nemesis.NetworkFault, error) {
	s, err := n.Network.Slow(ctx, member, kilobits)
	return slowLink{s}, err
}

type packetLoss struct{ *netns.Fault }

func (d packetLoss) Proof(ctx context.Context) (string, error) {
	var sum int64
	each, err := d.Dropped(ctx)
	for _, packets := range each {
		sum += packets
	}
	return fmt.Sprintf("%d packets dropped", sum), errors.Join(err, checkPacketCount(sum, d.PerMill, "dropped"))
}

// leastPackets is the number of packets that a slow or lossy link must have affected to count as a
// fault. For a complete cut one packet is enough, because test packets prove the cut separately.
const leastPackets = 20

// checkPacketCount returns an ErrNoProof if too few packets were affected.
func checkPacketCount(packets int64, perMill int, what string) error {
	least := int64(leastPackets)
	if perMill == 1000 {
		least = 1
	}
	if packets < least {
		return fmt.Errorf("%w: %d packets were %s, at least %d must be", nemesis.ErrNoProof, packets, what, least)
	}
	return nil
}

type slowLink struct{ *netns.Slow }

func (s slowLink) Proof(ctx context.Context) (string, error) {
	held, err := s.Held(ctx)
	return fmt.Sprintf("%d packets had to wait or were dropped",
		held.Packets), errors.Join(err, checkPacketCount(held.Packets, 0, "held up"))
}
