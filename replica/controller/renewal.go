package controller

import (
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/await"
)

const (
	// renewedBounds sets how long renewals continue after a bounded read, as a multiple of the
	// read's staleness bound.
	renewedBounds = 10
	// The time between two renewals is half the bound, within these limits.
	minRenewalPeriod = 10 * time.Millisecond
	maxRenewalPeriod = time.Minute
)

// renewal tracks how often a ReadIndex round must run in the background so that bounded reads never
// have to wait for one.
type renewal struct {
	changed await.Signal // signals that the period has changed, or that renewals are needed again

	mu     sync.Mutex
	period time.Duration // the time between two rounds, derived from the lowest recent bound
	until  time.Time     // when renewals stop, unless more bounded reads arrive
}

// request records that a bounded read with this staleness bound has arrived.
func (r *renewal) request(bound time.Duration) {
	period, now := min(max(bound/2, minRenewalPeriod), maxRenewalPeriod), time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if period < r.period || !now.Before(r.until) {
		r.period = period
		r.changed.Send()
	}
	if period == r.period {
		r.until = now.Add(renewedBounds * 2 * period)
	}
}

// neededPeriod returns the time between two renewals. isNeeded is false if no bounded read has
// arrived recently.
func (r *renewal) neededPeriod() (period time.Duration, isNeeded bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.period, time.Now().Before(r.until)
}

// renew runs ReadIndex rounds in the background for future bounded reads, until the replica closes.
// It skips a round if another read has recently run one. This is only an optimization: freshWithin
// alone decides whether the data is fresh enough for a read.
func (rd *reads) renew() {
	var tried time.Time
	for rd.ctx.Err() == nil {
		var due <-chan time.Time
		if period, isNeeded := rd.renewal.neededPeriod(); isNeeded {
			age := min(time.Since(tried), time.Since(rd.started)-time.Duration(rd.freshAt.Load()))
			if age >= period {
				tried = time.Now()
				// The error can be ignored: bounded reads then run their own rounds and report
				// their own errors.
				_, _, _ = rd.confirmedView(rd.ctx, tried.Add(rd.cfg.Tuning.ConfirmTimeout))
				continue
			}
			due = time.After(period - age)
		}
		select {
		case <-due:
		case <-rd.renewal.changed:
		case <-rd.ctx.Done():
		}
	}
}
