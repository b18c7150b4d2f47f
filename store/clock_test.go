package store

import (
	"testing"

	"pgregory.net/rapid"
)

// TestExpiryNeedsElapsedTime: a row with a time to live of 1000 ms, and the entry after it. Only
// the time that leaders have measured since counts.
func TestExpiryNeedsElapsedTime(t *testing.T) {
	const written, hour = 5000, 3_600_000
	tests := map[string]struct {
		term    uint64
		reading Reading
		wall    uint64
		expired bool
	}{
		"time has not passed":             {1, Reading{1, written + 999}, 999, false},
		"time has passed":                 {1, Reading{1, written + 1000}, 1000, true},
		"wall clock jumps ahead":          {1, Reading{1, written + 999}, 1 << 50, false},
		"wall clock is set back":          {1, Reading{1, written + 1000}, 0, true},
		"new leader has no stopwatch yet": {2, Reading{}, hour, false},
		"reading of the leader before":    {2, Reading{1, written + hour}, hour, false},
		"new leader begins at 0":          {2, Reading{2, 999}, hour, false},
		"new leader measured enough":      {2, Reading{2, 1000}, 0, true},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			m := started(t, identity(LastByte))
			apply := func(index, term uint64, e Entry) {
				t.Helper()
				if _, err := m.Apply(index, term, AppendEntry(nil, e)); err != nil {
					t.Fatal(err)
				}
			}
			c := put("k", "v")
			c.TTL = 1000
			apply(m.View().Index()+1, 1, Entry{Stopwatch: Reading{1, written}, Time: 1 << 40, Commands: []Command{c}})
			apply(m.View().Index()+1, test.term, Entry{Stopwatch: test.reading, Time: test.wall})
			if _, there := m.View().Get([]byte("k")); there == test.expired {
				t.Errorf("the row is there: %v", there)
			}
		})
	}
}

// Leaders start their stopwatches late or never, entries arrive with readings out of order or from
// an earlier term, wall clocks show anything, and replicas restart from snapshots and apply old
// entries again. The state machine must count what the leaders measured, and never more than the
// time that has passed.
func TestElapsedTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m, now, index := New(), uint64(0), uint64(0)
		counted, before := uint64(0), uint64(0)
		// the stopwatch of the current or last leader; Elapsed is when it was started
		running := Reading{}
		for term := uint64(1); term < 6; term++ {
			best := uint64(0)
			for range rapid.IntRange(1, 10).Draw(t, "entries") {
				now += rapid.Uint64Range(0, 10_000).Draw(t, "passes")
				e := Entry{Time: rapid.Uint64().Draw(t, "wall clock")}
				if running.Term != 0 {
					late := rapid.Uint64Range(0, min(now-running.Elapsed, 3000)).Draw(t, "late")
					e.Stopwatch = Reading{running.Term, now - running.Elapsed - late}
				}
				if running.Term == term {
					best = max(best, e.Stopwatch.Elapsed)
				}
				index++
				entry := AppendEntry(nil, e)
				for range rapid.IntRange(1, 2).Draw(t, "times") {
					if _, err := m.Apply(index, term, entry); err != nil {
						t.Fatal(err)
					}
				}
				if got := m.View().Elapsed(); got != counted+best || got > now || got < before {
					t.Fatalf("term %d: %d ms counted, %d before, measured %d; %d have passed",
						term, got, before, counted+best, now)
				}
				before = counted + best
				if running.Term != term && rapid.Bool().Draw(t, "starts") {
					running = Reading{term, now}
				}
				if rapid.IntRange(0, 4).Draw(t, "restart") == 0 {
					m = restored(t, snapshotOf(t, m.View()))
				}
			}
			counted += best
		}
	})
}
