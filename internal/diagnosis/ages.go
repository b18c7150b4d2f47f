package diagnosis

import (
	"sync"
	"time"
)

// maxGap is the longest gap between two checks across which a finding is assumed to have persisted.
const maxGap = 15 * time.Second

// Ages tracks how long each finding has existed. The zero value is ready to use, and is safe for
// concurrent use.
type Ages struct {
	mu      sync.Mutex
	since   map[string]time.Time // by ID
	checked time.Time
}

// Note records the IDs of all findings that exist at the time now, and forgets all other findings.
func (a *Ages) Note(ids []string, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	since := make(map[string]time.Time, len(ids))
	for _, id := range ids {
		since[id] = now
		if before, known := a.since[id]; known && now.Sub(a.checked) <= maxGap {
			since[id] = before
		}
	}
	a.since, a.checked = since, now
}

// Seconds returns, by ID, how long each finding had existed at the last call of Note.
func (a *Ages) Seconds() map[string]float64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	seconds := make(map[string]float64, len(a.since))
	for id, since := range a.since {
		seconds[id] = a.checked.Sub(since).Seconds()
	}
	return seconds
}
