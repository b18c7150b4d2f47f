package trial

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/jepsen-lite/internal/dockernet"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// containerNetwork implements nemesis.Network for containers.
type containerNetwork struct{ of *containers }

func (c containerNetwork) Cut(ctx context.Context, links ...netns.Link) (nemesis.NetworkFault, error) {
	f, err := c.of.network.Cut(ctx, links...)
	return containerPacketLoss{f}, err
}

func (c containerNetwork) Lose(ctx context.Context, perMill int, links ...netns.Link) (nemesis.NetworkFault, error) {
	f, err := c.of.network.Lose(ctx, perMill, links...)
	return containerPacketLoss{f}, err
}

func (c containerNetwork) Slow(ctx context.Context, member string, kilobits int) (nemesis.NetworkFault, error) {
	s, err := c.of.network.Slow(ctx, member, kilobits)
	return containerSlowLink{s}, err
}

// Reaches runs 'kvorum health' in the container from, against the node to. Such a request needs
// both directions of the link, so only the packet counters of the rules show which direction is
// cut.
func (c containerNetwork) Reaches(ctx context.Context, from, to string) (bool, error) {
	id, err := c.of.Container(ctx, from)
	if err != nil {
		return false, err
	}
	_, err = c.of.Docker(ctx, "exec", id, "/kvorum", "health", "--timeout="+probeTimeout.String(),
		"http://"+to+":8080/v1/health/live")
	return err == nil, ctx.Err()
}

type containerPacketLoss struct{ *dockernet.Fault }

// Proof also checks that no packet passed since the cut began.
func (l containerPacketLoss) Proof(ctx context.Context) (string, error) {
	counts, err := l.Counts(ctx)
	if err != nil {
		return "", err
	}
	var sum int64
	for i, c := range counts {
		sum += c.Dropped
		if link := l.Links[i]; l.PerMill == 1000 && c.Passed > 0 {
			return "", fmt.Errorf("%w: %d packets passed from %s to %s",
				nemesis.ErrNoProof, c.Passed, link.From, link.To)
		}
	}
	return fmt.Sprintf("%d packets dropped", sum), checkPacketCount(sum, l.PerMill, "dropped")
}

type containerSlowLink struct{ *dockernet.Slow }

func (s containerSlowLink) Proof(ctx context.Context) (string, error) {
	packets, err := s.Held(ctx)
	return fmt.Sprintf("%d packets had to wait or were dropped",
		packets), errors.Join(err, checkPacketCount(packets, 0, "held up"))
}

// containerUnplugger disconnects a container from the network completely.
type containerUnplugger struct{ of *containers }

func (p containerUnplugger) Unplug(ctx context.Context, member string) (nemesis.NetworkFault, error) {
	id, err := p.of.Container(ctx, member)
	if err != nil {
		return nil, err
	}
	_, err = p.of.Docker(ctx, "network", "disconnect", p.of.network.Name, id)
	return unpluggedContainer{container{p.of, member}}, err
}

// unpluggedContainer is a container that is disconnected from the network.
type unpluggedContainer struct{ container }

func (t unpluggedContainer) Proof(ctx context.Context) (string, error) {
	now, err := t.state(ctx)
	if err == nil && now.connected {
		err = fmt.Errorf("%w: %s is still connected", nemesis.ErrNoProof, t.service)
	}
	return "container " + t.service + " has no network", err
}

func (t unpluggedContainer) Heal(ctx context.Context) error { return t.of.connect(ctx, t.service) }

// connect connects a container to the network again, with the names that the others use.
func (s *containers) connect(ctx context.Context, service string) error {
	id, err := s.Container(ctx, service)
	if err != nil {
		return err
	}
	command := []string{"network", "connect", "--alias", service}
	if slices.Contains(s.Nodes(), service) {
		command = append(command, "--alias", "nodes") // HAProxy finds nodes for watches by this name
	}
	_, err = s.Docker(ctx, append(command, s.network.Name, id)...)
	return err
}
