package netns

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Slow is a fault that limits the bandwidth of a member's link in both directions until it is
// healed. Packets wait in a queue, and are dropped if the queue is full, so the link is slow only
// under load. (A fixed delay would need netem, which some kernels do not have.)
type Slow struct {
	Member string

	network *Network
	last    *HeldPackets
}

// HeldPackets proves that a slow link delayed packets.
type HeldPackets struct {
	Packets int64 // packets that exceeded the bandwidth and were delayed or dropped
	Dropped int64
}

// Slow limits the bandwidth of the member's link, in kilobits per second.
func (n *Network) Slow(ctx context.Context, member string, kilobits int) (*Slow, error) {
	if err := n.checkMembers(member); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if slices.ContainsFunc(n.slow, func(s *Slow) bool { return s.Member == member }) {
		return nil, fmt.Errorf("netns: %s is slow already", member)
	}
	queue, err := Queue(kilobits)
	if err != nil {
		return nil, err
	}
	s := &Slow{Member: member, network: n}
	n.slow = append(n.slow, s)
	err = s.atBothEnds(func(prefix []string, device string) error {
		_, err := run(ctx, "", prefix[0],
			append(append(prefix[1:], "tc", "qdisc", "replace", "dev", device, "root"), queue...)...)
		return err
	})
	if err != nil {
		n.slow = n.slow[:len(n.slow)-1]
		_ = s.remove(ctx) // ignore the error: removing fails at an end that did not get a limit
		return nil, err
	}
	return s, nil
}

// atBothEnds calls do for both ends of the link, because a queue only affects packets that leave.
func (s *Slow) atBothEnds(do func(prefix []string, device string) error) error {
	n := s.network
	inSwitch := []string{"nsenter", "--net=" + n.file(n.switchName()), "--"}
	atMember, device := n.Command(s.Member), "eth0"
	if s.Member == Host {
		atMember, device = []string{"env"}, n.id
	}
	return errors.Join(do(inSwitch, n.port[s.Member]), do(atMember, device))
}

// Held returns how many packets the link has delayed so far.
func (s *Slow) Held(ctx context.Context) (HeldPackets, error) {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	if s.last != nil {
		return *s.last, nil
	}
	return s.held(ctx)
}

func (s *Slow) held(ctx context.Context) (HeldPackets, error) {
	var h HeldPackets
	err := s.atBothEnds(func(prefix []string, device string) error {
		text, err := run(ctx, "", prefix[0], append(prefix[1:], "tc", "-s", "-j", "qdisc", "show", "dev", device)...)
		if err != nil {
			return err
		}
		here, err := Queued(text)
		h.Packets += here.Packets
		h.Dropped += here.Dropped
		return err
	})
	return h, err
}

// Heal removes the limit. It does nothing if there is none.
func (s *Slow) Heal(ctx context.Context) error {
	n := s.network
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.Index(n.slow, s)
	if i < 0 {
		return nil
	}
	last, err := s.held(ctx)
	if err != nil {
		return err
	}
	s.last = &last
	n.slow = slices.Delete(n.slow, i, i+1)
	return s.remove(ctx)
}

func (s *Slow) remove(ctx context.Context) error {
	return s.atBothEnds(func(prefix []string, device string) error {
		_, err := run(ctx, "", prefix[0], append(prefix[1:], "tc", "qdisc", "del", "dev", device, "root")...)
		return err
	})
}
