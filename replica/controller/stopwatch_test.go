package controller

import (
	"testing"
	"time"
	"unsafe"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// TestElapsedTimeIsMeasured: the state machine's time goes on with the writes of each leader, over
// restarts, and never ahead of the time that has passed.
func TestElapsedTimeIsMeasured(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		began := time.Now()
		s := newTestShard(t, 1, nil)
		last := uint64(0)
		for range 3 {
			s.leader()
			c := s.nodes[0]
			eventually(t, "time to go on", func() bool {
				s.mustPut("k", "v")
				return c.View().Elapsed() > last+50
			})
			last = c.View().Elapsed()
			if passed := uint64(time.Since(began).Milliseconds()); last > passed {
				t.Fatalf("%d ms were counted, %d have passed", last, passed)
			}
			s.stop(0)
			s.start(0)
			e, err := store.DecodeEntry(s.nodes[0].proposer.appendEntry(nil, store.Entry{}))
			if err != nil || e.Stopwatch.Elapsed > uint64(time.Since(began).Milliseconds()) {
				t.Fatalf("%+v, %v", e, err)
			}
		}
	})
}

func TestMostOfALongOutageDoesNotCount(t *testing.T) {
	w := stopwatch{lastEntry: time.Now().Add(-time.Hour)}
	counted := time.Duration(w.stamp(2).Elapsed) * time.Millisecond
	if counted < maxInheritedTime || counted > time.Minute {
		t.Errorf("%s of an hour were counted, want %s", counted, maxInheritedTime)
	}
}

// TestStopwatchIgnoresWallClock: a wall clock that is set while a leader's stopwatch runs changes
// nothing in what it shows.
func TestStopwatchIgnoresWallClock(t *testing.T) {
	for _, set := range []time.Duration{time.Hour, -time.Hour} {
		const before = time.Minute // the stopwatch was started a minute ago
		began := time.Now()
		c := newUnopened(t)
		c.fsm.stopwatch.term, c.fsm.stopwatch.started = 3, asIfSetSince(t, began.Add(-before), set)
		e, err := store.DecodeEntry(c.proposer.appendEntry(nil, store.Entry{}))
		must(t, err)
		least, most := before.Milliseconds(), (before + time.Since(began)).Milliseconds()
		if shown := int64(e.Stopwatch.Elapsed); e.Stopwatch.Term != 3 || shown < least || shown > most {
			t.Errorf("wall clock set by %v: %+v, want %d to %d ms", set, e.Stopwatch, least, most)
		}
	}
}

// asIfSetSince gives a moment as time.Now would have given it, had the wall clock been set by so
// much since. Only the wall clock's part of it changes, which package time has no function for.
func asIfSetSince(t *testing.T, moment time.Time, by time.Duration) time.Time {
	t.Helper()
	changed := moment
	// the first field of time.Time: from bit 30 on it counts seconds
	wall := (*uint64)(unsafe.Pointer(&changed))
	*wall -= uint64(by/time.Second) << 30
	if changed.Sub(moment) != 0 || moment.Round(0).Sub(changed.Round(0)) != by {
		t.Fatalf("time.Time is no longer made as this test expects: %v became %v", moment, changed)
	}
	return changed
}
