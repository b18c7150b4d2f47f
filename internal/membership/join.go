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

// missedBy says why this node must not create or join a cluster; "" if no other cluster knows it.
func (m *Member) missedBy(clusterID string) string {
	if m.cfg.MissedBy == nil {
		return ""
	}
	by, its := m.cfg.MissedBy()
	if by == "" || its == clusterID {
		return ""
	}
	return fmt.Sprintf("this node has no data, but node %s looks for the data that it had: it joins that cluster again when a majority of its nodes is up; for a new cluster give another --cluster", by)
}

const (
	callTimeout = time.Second
	firstPause  = 50 * time.Millisecond
	lastPause   = time.Second
	// Each waiting node calls all of --join, each time with a new handshake. With a longer list it
	// pauses longer, or the calls of many nodes would keep them from answering in time.
	callsInAPause = 3
	// between two lines in the log about what the node waits for
	noticeInterval = 30 * time.Second
)

// Join returns the node's cluster as it was created. It waits until there is one, or until ctx
// ends.
func (m *Member) Join(ctx context.Context) (Plan, error) {
	pause, notice := firstPause, time.Now().Add(time.Second) // nodes that start together meet before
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
		case <-m.news: // another node has told it, or it has itself taken a step
		case <-time.After(pause * time.Duration(max(1, len(m.cfg.Join)/callsInAPause))):
			pause = min(2*pause, lastPause)
		case <-ctx.Done():
			return Plan{}, ctx.Err()
		}
	}
}

// Waiting says what Join waits for; "" if it does not.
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
		hostname, _ := os.Hostname() // without a name the addresses stay as they are
		return "", m.create(ctx, []Node{{Name: self.Name, Disk: self.Disk, Zone: self.Zone, PeerAddress: WithHost(m.cfg.PeerAddress, hostname), APIAddress: WithHost(self.APIAddress, hostname)}})
	}
	before := m.record()
	next := decide(before, m.probeAll(ctx))
	// Another node may have proposed something in the meantime.
	unchanged := func(r *record) bool { return r.Plan == before.Plan && r.Created == before.Created }
	switch {
	case next.adopt != nil:
		if missed := m.missedBy(next.adopt.ID); missed != "" && before.Plan == nil {
			return missed, nil
		}
		_, err := m.change(func(r *record) bool {
			if !unchanged(r) {
				return false
			}
			r.Plan, r.Created = next.adopt, true
			return true
		})
		return "", err
	case next.forget:
		m.cfg.Logger.Warn("the node that proposed the cluster has lost its disk before the cluster was created: its plan is forgotten")
		_, err := m.change(func(r *record) bool {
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

// OwnAddress asks all addresses of Config.Join who is there, and returns the first that leads to
// this node; "" if none does, or if it did not answer in time. It logs an error for those that
// belong to another cluster: the node was probably started once without Join.
func (m *Member) OwnAddress(ctx context.Context) (own string) {
	plan, _ := m.Plan()
	// Mostly it is the address in the plan. Then the node need not wait for others that are down.
	if first, _ := plan.node(m.cfg.Name); slices.Contains(m.cfg.Join, first.PeerAddress) && m.probe(ctx, first.PeerAddress)[0].info.Disk == m.Disk() {
		return first.PeerAddress
	}
	for _, a := range m.probeAll(ctx) {
		switch {
		case a.err != nil:
		case a.info.Disk == m.Disk():
			own = cmp.Or(own, a.address)
		case a.info.Created && a.info.Plan.ID != plan.ID:
			m.cfg.Logger.Error("--join is ignored: this node belongs to another cluster than the one there; to join that one, start with an empty --data", "there", a.address, "node", a.info.Name)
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
