package dockernet

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// Slow is a fault that limits the sending bandwidth of a member until it is healed. Packets wait in
// a queue, and are dropped if the queue is full. Received packets are not limited, because their
// queue would have to be at the other end of the link, which is on the host itself.
type Slow struct {
	Member string

	network *Network
	// Shell code that finds the interface in the member's network, which is not always the first
	// one.
	device string

	mu     sync.Mutex
	last   int64
	healed bool
}

// tc has a full path because the shell of busybox otherwise uses its own tc.
const tc = "/usr/sbin/tc"

// Slow limits the sending bandwidth of the member, in kilobits per second.
func (n *Network) Slow(ctx context.Context, member string, kilobits int) (*Slow, error) {
	queue, err := netns.Queue(kilobits)
	if err != nil {
		return nil, err
	}
	address, err := n.address(ctx, member)
	if err != nil {
		return nil, err
	}
	s := &Slow{Member: member, network: n}
	s.device = fmt.Sprintf("device=$(ip -o -4 addr | awk -v address=%s/ 'index($4, address) == 1 {print $2}')\n",
		address)
	n.add(s)
	if _, err := n.runIn(ctx, member, s.device+slowDown("$device", queue)); err != nil {
		return nil, errors.Join(err, s.Heal(ctx))
	}
	return s, nil
}

// slowDown returns the script that adds the queue to a device.
func slowDown(device string, queue []string) string {
	return fmt.Sprintf("%s qdisc replace dev %s root %s\n", tc, device, strings.Join(queue, " "))
}

// Held returns the number of packets that were delayed or dropped.
func (s *Slow) Held(ctx context.Context) (int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.healed {
		return s.last, nil
	}
	return s.held(ctx, "")
}

func (s *Slow) held(ctx context.Context, then string) (packets int64, err error) {
	text, err := s.network.runIn(ctx, s.Member, s.device+tc+" -s -j qdisc show dev $device\n"+then)
	if err != nil {
		return 0, err
	}
	held, err := netns.Queued(text)
	return held.Packets, err
}

// remove returns a script that fails only if the queue still exists afterwards. It writes nothing
// to standard output.
func (s *Slow) remove() string {
	return fmt.Sprintf(
		"%s qdisc del dev $device root 2>/dev/null || true\n! %s qdisc show dev $device | grep tbf >&2\n", tc, tc)
}

// Heal removes the limit. It does nothing if there is none.
func (s *Slow) Heal(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.healed {
		return nil
	}
	remove := s.remove()
	packets, err := s.held(ctx, remove)
	if err == nil {
		s.last = packets
	} else if err = s.network.undo(ctx, s.Member, s.device+remove); err != nil {
		return err
	}
	s.healed = true
	s.network.remove(s)
	return nil
}
