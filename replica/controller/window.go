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
	// minEntryGap is the minimum time between two entries that are in flight together and are not
	// full. If the round trip is shorter than this, it is faster to wait for the previous entry,
	// because fewer and larger entries need less CPU.
	minEntryGap = 2 * time.Millisecond
	// maxEntriesPerRoundTrip limits how many entries are proposed during one round trip. On average
	// a write then waits for half of the gap between two entries, which is 3% of the round trip.
	maxEntriesPerRoundTrip = 16
	// extraEntries is how many entries may be in flight beyond the window, provided that they are
	// full or urgent.
	extraEntries = 3

	// pingInterval is how often a leader measures the round trips to its voters while it proposes
	// entries.
	pingInterval = 100 * time.Millisecond
	// keptSamples is how many measurements are kept. Their minimum counts as the round trip, so it
	// takes this many measurements to notice that a link has become slower.
	keptSamples = 64
)

// window says how many entries may be in flight, and how much time must be between two of them.
// Without that gap a burst would fill the window, and later writes would wait for a round trip.
type window struct {
	entries int
	gap     time.Duration
}

// windowFor returns a window that spreads entries evenly over a round trip. The gap is at least the
// duration of a disk write, because a follower syncs each message before it reads the next one, so
// faster entries would only queue up at the follower.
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

// windowMeter measures the round-trip and disk write times on which the window depends. The
// round-trip time is the minimum over recent pings. Pings wait neither for raft nor for a disk, and
// taking the minimum filters out those that waited for a busy CPU. The zero value allows one entry
// in flight.
type windowMeter struct {
	majority atomic.Pointer[window]
	pinged   time.Time // when pings were last sent; used only by the goroutine that calls measure

	mu     sync.Mutex
	voters map[string]*voterLink // the other voters, by replica id
	writes samples               // durations of this replica's log writes, as an estimate for those of the other voters
}

type voterLink struct {
	pings     samples // recent round-trip times; empty if the last ping failed
	isPinging bool
	window    window
}

// window returns the window for the round trip to the nearest majority of the voters.
func (m *windowMeter) window() window {
	if w := m.majority.Load(); w != nil {
		return *w
	}
	return windowFor(0, 0)
}

// messagesInFlight returns how many replication messages to a member may be unanswered at once. One
// message more than the member's window is enough to keep it busy. Entries that have to wait are
// combined into one message, and so need only one sync.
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
		p.send(controlFrame{kind: controlStatus}, func(_ controlFrame, ok bool) {
			m.notePing(p.id, time.Since(sent), ok)
		})
	}
}

// beginPings updates the set of voters, and returns those that should be pinged now because they
// have no unanswered ping.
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

// updateMajority recomputes the window of the nearest majority. The caller holds mu.
func (m *windowMeter) updateMajority() {
	links := slices.DeleteFunc(slices.Collect(maps.Values(m.voters)), func(l *voterLink) bool {
		return len(l.pings) == 0
	})
	slices.SortFunc(links, func(a, b *voterLink) int { return cmp.Compare(slices.Min(a.pings), slices.Min(b.pings)) })
	w := windowFor(0, 0)
	if needed := (len(m.voters) + 1) / 2; needed > 0 && needed <= len(links) {
		w = links[needed-1].window
	}
	m.majority.Store(&w)
}
