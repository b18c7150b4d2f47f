package membership

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

// missedBy returns a message if a cluster other than clusterID is trying to reach replicas on this
// node, and "" otherwise. In that case this node has lost its data and must not create or join a
// different cluster.
func (m *Member) missedBy(clusterID string) string {
	if m.cfg.MissedBy == nil {
		return ""
	}
	by, its := m.cfg.MissedBy()
	if by == "" || its == clusterID {
		return ""
	}
	return fmt.Sprintf("this node has no data, but node %s looks for the data that it had: "+
		"it joins that cluster again when a majority of its nodes is up; for a new cluster give another --cluster", by)
}

const (
	callTimeout = time.Second
	firstPause  = 50 * time.Millisecond
	lastPause   = time.Second
	// A waiting node calls every address of --join in each round, with a new handshake each time.
	// It therefore pauses once for every callsInAPause addresses. Otherwise many waiting nodes
	// would overload each other and fail to answer in time.
	callsInAPause = 3
	// noticeInterval is the time between two log messages about what the node is waiting for.
	noticeInterval = 30 * time.Second
)

// Join waits until the node belongs to a cluster, or until ctx ends. It returns the plan with which
// the cluster was created.
func (m *Member) Join(ctx context.Context) (Plan, error) {
	// nodes that start together find each other before the first log message
	pause, notice := firstPause, time.Now().Add(time.Second)
	for {
		if r := m.record(); r.Created {
			return *r.Plan, nil
		}
		wait, err := m.advance(ctx)
		if err != nil {
			return Plan{}, err
		}
		m.mu.Lock()
		m.mu.wait = wait
		m.mu.Unlock()
		if wait != "" && time.Now().After(notice) {
			notice = time.Now().Add(noticeInterval)
			m.cfg.Logger.Info("waiting for a cluster", "reason", wait)
		}
		select {
		case <-m.news: // the record was changed, by another node's proposal or by advance
		case <-time.After(pause * time.Duration(max(1, len(m.cfg.Join)/callsInAPause))):
			pause = min(2*pause, lastPause)
		case <-ctx.Done():
			return Plan{}, ctx.Err()
		}
	}
}

// Waiting says what Join is waiting for. It returns "" once the node belongs to a cluster.
func (m *Member) Waiting() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.record.Created {
		return ""
	}
	if m.mu.wait == "" {
		return "the node is starting"
	}
	return m.mu.wait
}

// advance takes the next step, and returns what the node waits for.
func (m *Member) advance(ctx context.Context) (wait string, err error) {
	if len(m.cfg.Join) == 0 {
		self := m.Info()
		hostname, _ := os.Hostname() // if the host name is unknown, WithHost leaves the addresses unchanged
		return "", m.create(ctx, []Node{
			{
				Name:        self.Name,
				Disk:        self.Disk,
				Zone:        self.Zone,
				PeerAddress: WithHost(m.cfg.PeerAddress, hostname),
				APIAddress:  WithHost(self.APIAddress, hostname),
			},
		})
	}
	before := m.record()
	next := decide(before, m.probeAll(ctx))
	// Apply the step only if the record has not changed, because another node may have sent a
	// proposal during the probes.
	unchanged := func(r *record) bool { return r.Plan == before.Plan && r.Created == before.Created }
	switch {
	case next.adopt != nil:
		if missed := m.missedBy(next.adopt.ID); missed != "" && before.Plan == nil {
			return missed, nil
		}
		err := m.change(func(r *record) bool {
			if !unchanged(r) {
				return false
			}
			r.Plan, r.Created = next.adopt, true
			return true
		})
		return "", err
	case next.forget:
		m.cfg.Logger.Warn(
			"the node that proposed the cluster has lost its disk before the cluster was created: " +
				"its plan is forgotten")
		err := m.change(func(r *record) bool {
			if !unchanged(r) {
				return false
			}
			r.Plan = nil
			return true
		})
		return "", err
	}
	return cmp.Or(m.missedBy(""), next.wait), nil
}

// OwnAddress probes the addresses of Config.Join and returns the first one that leads to this node.
// It returns "" if there is none, or if this node did not answer in time. It logs an error for each
// node that belongs to a different cluster, which usually means that this node was once started
// without --join.
func (m *Member) OwnAddress(ctx context.Context) (own string) {
	plan, _ := m.Plan()
	// Try the address in the plan first. It is usually the right one, and then there is no need to
	// wait for other nodes that are down.
	first := plan.node(m.cfg.Name)
	if slices.Contains(m.cfg.Join, first.PeerAddress) && m.probe(ctx, first.PeerAddress)[0].info.Disk == m.Disk() {
		return first.PeerAddress
	}
	for _, a := range m.probeAll(ctx) {
		switch {
		case a.err != nil:
		case a.info.Disk == m.Disk():
			own = cmp.Or(own, a.address)
		case a.info.Created && a.info.Plan.ID != plan.ID:
			m.cfg.Logger.Error("--join is ignored: this node belongs to another cluster than the one there; "+
				"to join that one, start with an empty --data", "there", a.address, "node", a.info.Name)
		}
	}
	return own
}

func (m *Member) probeAll(ctx context.Context) []answer { return m.probe(ctx, m.cfg.Join...) }

func (m *Member) probe(ctx context.Context, addresses ...string) []answer {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answers := make([]answer, len(addresses))
	var calls sync.WaitGroup
	for i, address := range addresses {
		calls.Go(func() {
			info, err := m.cfg.Network.Info(ctx, address)
			answers[i] = answer{address, info, err}
		})
	}
	calls.Wait()
	return answers
}
