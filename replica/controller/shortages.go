package controller

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/store"
)

const (
	// shortageTrustedFor is how long after a refusal by the state machine the leader refuses
	// similar writes without a log entry. After that, a write goes to the log again to find out
	// whether there is space.
	shortageTrustedFor = time.Second
	// shortageReportedFor is how long after a refusal the status reports it.
	shortageReportedFor = time.Minute
)

// shortage says that an account has used up its share of the memory for writers or for idempotency
// keys.
type shortage struct {
	account store.Account
	code    store.Code // store.WritersFull or store.IdempotencyFull
}

// shortageOf returns the shortage that could make the state machine refuse a command.
func shortageOf(c *store.Command) shortage {
	if c.IdempotencyKey != "" {
		return shortage{c.Account, store.IdempotencyFull}
	}
	return shortage{c.Account, store.WritersFull}
}

// shortages records when the state machine last refused a write because of each shortage. It is
// safe for concurrent use, and reading it takes no lock. The zero value is empty.
type shortages struct {
	adding sync.Mutex
	last   atomic.Pointer[map[shortage]time.Time] // immutable
}

// note records a refusal, and drops the records that are too old to be reported.
func (s *shortages) note(short shortage) {
	s.adding.Lock()
	defer s.adding.Unlock()
	if s.isCurrent(short) {
		return
	}
	last := map[shortage]time.Time{short: time.Now()}
	for other, at := range s.all() {
		if other != short && time.Since(at) < shortageReportedFor {
			last[other] = at
		}
	}
	s.last.Store(&last)
}

func (s *shortages) all() map[shortage]time.Time {
	if last := s.last.Load(); last != nil {
		return *last
	}
	return nil
}

func (s *shortages) isCurrent(short shortage) bool {
	at, found := s.all()[short]
	return found && time.Since(at) < shortageTrustedFor
}

// RefusedAccounts returns the accounts whose writes the state machine has refused in the last
// minute with code, which is store.WritersFull or store.IdempotencyFull. They are in ascending
// order. Only a leader knows such accounts.
func (c *Controller) RefusedAccounts(code store.Code) (accounts []store.Account) {
	for short, at := range c.proposer.shortages.all() {
		if short.code == code && time.Since(at) < shortageReportedFor {
			accounts = append(accounts, short.account)
		}
	}
	slices.Sort(accounts)
	return accounts
}
