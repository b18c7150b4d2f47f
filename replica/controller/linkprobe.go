package controller

import (
	"context"
	"slices"
	"time"
)

const (
	// probeBytes is the padding of the largest probe, and of its reply. It fits into TCP's first
	// window (RFC 6928), so distance costs only one round trip.
	probeBytes = 12 << 10
	// slowFactor is how many times longer a slow link takes than those of a majority.
	slowFactor = 4
)

// linkProbe compares the link to one voter with the links to the others. See SLOWLINKS.md.
type linkProbe struct {
	suspect *controlPeer
	others  []*controlPeer // the voters without the suspect and this replica
	timeout time.Duration  // the heartbeat timeout
}

func newLinkProbe(c *Controller, suspect string) linkProbe {
	others := slices.DeleteFunc(c.others(), func(p *controlPeer) bool { return p.id == suspect })
	return linkProbe{c.controlPeer(suspect), others, c.cfg.Tuning.HeartbeatTimeout}
}

// promptTime is the longest time that a reply takes on a good link.
func promptTime(heartbeatTimeout time.Duration) time.Duration { return heartbeatTimeout / 4 }

// agreement says whether the reply of a member counts for a majority.
type agreement func(id string, reply controlFrame) bool

func answersAtLeast(least uint64) agreement {
	return func(_ string, reply controlFrame) bool { return reply.answer >= least }
}

// askMajority reports whether this replica and the others that agree promptly are a majority of all
// voters.
func (p linkProbe) askMajority(ctx context.Context, request controlFrame, agrees agreement) bool {
	ctx, cancel := context.WithTimeout(ctx, promptTime(p.timeout))
	defer cancel()
	answers := make(chan bool, len(p.others))
	for _, other := range p.others {
		other.send(request, func(reply controlFrame, ok bool) { answers <- ok && agrees(other.id, reply) })
	}
	missing := (len(p.others) + 2) / 2
	for left := len(p.others); left > 0 && missing > 0; left-- {
		select {
		case counts := <-answers:
			if counts {
				missing--
			}
		case <-ctx.Done():
			return false
		}
	}
	return missing == 0
}

// limit returns the time from which on a probe of the suspect is slow. It reports false if no
// majority has good links. The probes grow step by step, so that they do not fill slow links.
func (p linkProbe) limit(ctx context.Context) (limit time.Duration, ok bool) {
	var took time.Duration
	for size := uint64(probeBytes / 8); size <= probeBytes; size *= 2 {
		start := time.Now()
		if !p.askMajority(ctx, controlFrame{kind: controlProbe, index: size}, answersAtLeast(0)) {
			return 0, false
		}
		took = time.Since(start)
	}
	return max(p.timeout/2, slowFactor*took), true
}

// staysSlow reports whether, for the whole period, the suspect answers no probe within limit.
func (p linkProbe) staysSlow(ctx context.Context, limit, period time.Duration) bool {
	probing, cancel := context.WithTimeout(ctx, period)
	defer cancel()
	for probing.Err() == nil {
		start := time.Now()
		if _, ok := p.suspect.call(probing, controlFrame{kind: controlProbe, index: probeBytes}); ok && time.Since(start) < limit {
			return false
		}
		sleep(probing, limit-time.Since(start))
	}
	return ctx.Err() == nil
}

// isSlow compares the links once.
func (p linkProbe) isSlow(ctx context.Context) bool {
	limit, ok := p.limit(ctx)
	return ok && p.staysSlow(ctx, limit, limit)
}

// sleep waits for d. It reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
