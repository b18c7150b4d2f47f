//go:build go1.25

package deadline

import (
	"testing"
	"testing/synctest"
	"time"
)

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestChannelIsClosedAtThePostponedDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		d := New(start.Add(time.Second))
		d.Postpone(start.Add(time.Minute))
		if <-d.Passed(); time.Since(start) != time.Minute {
			t.Error("the deadline has passed after", time.Since(start))
		}
	})
}

// TestDeadlinePassesWithoutItsTimer: after a pause of the process, the holder or a late renewal may
// run before the timer.
func TestDeadlinePassesWithoutItsTimer(t *testing.T) {
	for _, isRenewedLate := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d := New(time.Now().Add(time.Second))
			d.timer.Stop()
			if time.Sleep(time.Second); isRenewedLate {
				d.Postpone(time.Now().Add(time.Hour))
			}
			if !isClosed(d.Passed()) {
				t.Errorf("the deadline has not passed; renewed late: %t", isRenewedLate)
			}
		})
	}
}
