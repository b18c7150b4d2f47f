package controller

import (
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/await"
)

const (
	// renewedBounds is for how many times its bound one bounded read keeps a replica fresh.
	renewedBounds = 10
	// The time between two renewals is half the bound, within these limits.
	minRenewalPeriod = 10 * time.Millisecond
	maxRenewalPeriod = time.Minute
)

// renewal knows how often bounded reads need a round, so that none of them waits for one.
type renewal struct {
	changed await.Signal // the period has changed, or is needed again

	mu     sync.Mutex
	period time.Duration // for the lowest bound
	until  time.Time     // when nobody needs it any more
}

// request notes a bounded read.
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

// neededPeriod reports false if no bounded read has come lately.
func (r *renewal) neededPeriod() (period time.Duration, isNeeded bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.period, time.Now().Before(r.until)
}

// renew runs rounds for the bounded reads that are to come, until the replica closes. Rounds of
// other reads count, too. Whether a read is fresh enough is decided by freshWithin alone.
func (rd *reads) renew() {
	var tried time.Time
	for rd.ctx.Err() == nil {
		var due <-chan time.Time
		if period, isNeeded := rd.renewal.neededPeriod(); isNeeded {
			age := min(time.Since(tried), time.Since(rd.started)-time.Duration(rd.freshAt.Load()))
			if age >= period {
				tried = time.Now()
				// After an error the reads run rounds of their own, and report theirs.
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
