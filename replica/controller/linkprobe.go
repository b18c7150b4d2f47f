package controller

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

const (
	// probeBytes is the padding of the largest probe and of its reply. It fits into TCP's initial
	// congestion window (RFC 6928), so a probe takes only one round trip on a long but healthy
	// link.
	probeBytes = 12 << 10
	// slowFactor is how many times longer than on the links of a majority a probe must take for a
	// link to count as slow.
	slowFactor = 4
)

// linkProbe compares the link to one voter with the links to the others. See SLOWLINKS.md.
type linkProbe struct {
	suspect *controlPeer
	others  []*controlPeer // all voters except the suspect and this replica
	timeout time.Duration  // the heartbeat timeout
}

func (ps *controlPeers) newLinkProbe(suspect string) linkProbe {
	others := slices.DeleteFunc(ps.others(), func(p *controlPeer) bool { return p.id == suspect })
	return linkProbe{ps.get(suspect), others, ps.cfg.Tuning.HeartbeatTimeout}
}

// promptTime is the longest time that a reply takes on a good link.
func promptTime(heartbeatTimeout time.Duration) time.Duration { return heartbeatTimeout / 4 }

// agreement says whether the reply of a member counts for a majority.
type agreement func(id string, reply controlFrame) bool

func answersAtLeast(least uint64) agreement {
	return func(_ string, reply controlFrame) bool { return reply.answer >= least }
}

// pollMajority sends a request to the other voters. It reports whether those that agree within
// promptTime, together with this replica, are a majority of all voters.
func (p linkProbe) pollMajority(ctx context.Context, request controlFrame, agrees agreement) bool {
	ctx, cancel := context.WithTimeout(ctx, promptTime(p.timeout))
	defer cancel()
	return poll(ctx, p.others, (len(p.others)+2)/2, request, agrees)
}

// limit measures the links to the other voters, and returns the round-trip time above which a probe
// of the suspect counts as slow. ok is false if no majority has good links. The probes start small
// and double in size, so that they do not congest slow links.
func (p linkProbe) limit(ctx context.Context) (limit time.Duration, ok bool) {
	var took time.Duration
	for size := uint64(probeBytes / 8); size <= probeBytes; size *= 2 {
		start := time.Now()
		if !p.pollMajority(ctx, controlFrame{kind: controlProbe, index: size}, answersAtLeast(0)) {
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
		_, ok := p.suspect.call(probing, controlFrame{kind: controlProbe, index: probeBytes})
		if ok && time.Since(start) < limit {
			return false
		}
		await.Sleep(probing, limit-time.Since(start))
	}
	return ctx.Err() == nil
}

// isSlow compares the links once, and reports whether the suspect's link is slow.
func (p linkProbe) isSlow(ctx context.Context) bool {
	limit, ok := p.limit(ctx)
	return ok && p.staysSlow(ctx, limit, limit)
}

// These constants bound how long a member with a slow link is avoided as a leader. The time doubles
// whenever the member is found slow again, because some links are slow only under a leader's load.
const (
	firstAvoidTime = time.Minute
	lastAvoidTime  = 16 * time.Minute
)

// slowMembers are the members whose links this replica has found slow. The zero value has none.
type slowMembers struct {
	mu   sync.Mutex
	byID map[string]avoidance
}

type avoidance struct {
	until  time.Time
	length time.Duration
}

func (s *slowMembers) add(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID == nil {
		s.byID = map[string]avoidance{}
	}
	maps.DeleteFunc(s.byID, func(_ string, a avoidance) bool { return time.Since(a.until) > lastAvoidTime })
	a, now := s.byID[id], time.Now()
	if !now.Before(a.until) {
		a.length = min(max(2*a.length, firstAvoidTime), lastAvoidTime)
	}
	a.until = now.Add(a.length)
	s.byID[id] = a
}

func (s *slowMembers) has(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.byID[id].until)
}

// nodes returns the sorted node names of the members that are currently avoided.
func (s *slowMembers) nodes() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, a := range s.byID {
		if time.Now().Before(a.until) {
			names = append(names, kv.NodeOf(id))
		}
	}
	slices.Sort(names)
	return names
}
