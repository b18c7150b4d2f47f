package diagnosis

import (
	"sync"
	"time"
)

// maxGap is the longest time between two checks for which a finding counts as true in between.
const maxGap = 15 * time.Second

// Ages remembers since when findings are true. The zero value is ready for concurrent use.
type Ages struct {
	mu      sync.Mutex
	since   map[string]time.Time // by ID
	checked time.Time
}

// Note records the IDs of all findings that are true at now. Others are forgotten.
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

// Seconds returns for how long each finding had been true at the last call of Note, by ID.
func (a *Ages) Seconds() map[string]float64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	seconds := make(map[string]float64, len(a.since))
	for id, since := range a.since {
		seconds[id] = a.checked.Sub(since).Seconds()
	}
	return seconds
}
