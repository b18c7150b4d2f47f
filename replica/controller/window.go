package controller

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// minEntryGap is the least time between two entries in flight that are not full. With a shorter
	// round trip, waiting for the last entry is faster: fewer and larger entries need less CPU.
	minEntryGap = 2 * time.Millisecond
	// maxEntriesPerRoundTrip: on average a write waits for half a gap, 3% of the round trip.
	maxEntriesPerRoundTrip = 16
	// extraEntries may be in flight beyond the window, if they are full or urgent.
	extraEntries = 3

	// pingInterval is the time between two measurements of a leader that proposes entries.
	pingInterval = 100 * time.Millisecond
	// keptSamples: a link that has become longer is noticed after so many measurements.
	keptSamples = 64
)

// window says how many entries may be in flight, and how much time must be between two of them.
// Without that gap a burst would fill the window, and later writes would wait for a round trip.
type window struct {
	entries int
	gap     time.Duration
}

// windowFor spreads entries over a round trip. A follower syncs each message before it reads the
// next one, so entries that come faster than a disk writes would only wait there.
func windowFor(roundTrip, write time.Duration) window {
	gap := max(minEntryGap, roundTrip/maxEntriesPerRoundTrip, write)
	return window{entries: 1 + int(roundTrip/gap), gap: gap}
}

// samples are the newest measurements, oldest first.
type samples []time.Duration

func (s samples) with(d time.Duration) samples { return append(s[max(0, len(s)+1-keptSamples):], d) }

func (s samples) median() time.Duration {
	if len(s) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(s))[len(s)/2]
}

// windowMeter measures what the window depends on. A round trip is the minimum over recent pings.
// They wait neither for raft nor for a disk, and some of them not for a busy CPU. The zero value
// allows one entry.
type windowMeter struct {
	majority atomic.Pointer[window]
	pinged   time.Time // belongs to the caller of measure

	mu     sync.Mutex
	voters map[string]*voterLink // the others, by id
	writes samples               // of this replica's log, as an estimate for those of the others
}

type voterLink struct {
	pings     samples // none if the last one has failed
	isPinging bool
	window    window
}

// window is that of the nearest majority.
func (m *windowMeter) window() window {
	if w := m.majority.Load(); w != nil {
		return *w
	}
	return windowFor(0, 0)
}

// messagesInFlight is how many replication messages a member may have to answer. One more than its
// window keeps it busy. Later entries share a message, and so a sync.
func (m *windowMeter) messagesInFlight(id string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if link := m.voters[id]; link != nil {
		return 1 + link.window.entries
	}
	return 2
}

func (m *windowMeter) noteWrite(took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writes = m.writes.with(took)
}

// measure pings the other voters if that is due. It does not wait for them.
func (m *windowMeter) measure(peers *controlPeers) {
	sent := time.Now()
	if sent.Sub(m.pinged) < pingInterval {
		return
	}
	m.pinged = sent
	for _, p := range m.beginPings(peers.others()) {
		p.send(controlFrame{kind: controlStatus}, func(_ controlFrame, ok bool) { m.notePing(p.id, time.Since(sent), ok) })
	}
}

// beginPings forgets former voters, and returns those that owe no reply.
func (m *windowMeter) beginPings(voters []*controlPeer) (due []*controlPeer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.voters
	m.voters = map[string]*voterLink{}
	for _, p := range voters {
		link := cmp.Or(before[p.id], &voterLink{window: windowFor(0, 0)})
		if !link.isPinging {
			due = append(due, p)
		}
		m.voters[p.id], link.isPinging = link, true
	}
	m.updateMajority()
	return due
}

func (m *windowMeter) notePing(id string, took time.Duration, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	link := m.voters[id]
	if link == nil {
		return
	}
	if link.isPinging = false; ok {
		link.pings = link.pings.with(took)
		link.window = windowFor(slices.Min(link.pings), m.writes.median())
	} else {
		link.pings = nil
	}
	m.updateMajority()
}

// updateMajority needs mu.
func (m *windowMeter) updateMajority() {
	links := slices.DeleteFunc(slices.Collect(maps.Values(m.voters)), func(l *voterLink) bool { return len(l.pings) == 0 })
	slices.SortFunc(links, func(a, b *voterLink) int { return cmp.Compare(slices.Min(a.pings), slices.Min(b.pings)) })
	w := windowFor(0, 0)
	if needed := (len(m.voters) + 1) / 2; needed > 0 && needed <= len(links) {
		w = links[needed-1].window
	}
	m.majority.Store(&w)
}
