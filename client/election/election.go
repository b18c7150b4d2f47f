// Package election chooses one leader among several processes.
//
// The leader has a lock of package client/lock, so the same rules hold: when Lost closes it must
// stop to act as the leader, and a process that was paused may learn of it too late. So protect
// each write that only the leader may make: with Leadership.Condition in kvorum, and with
// Leadership.Token elsewhere.
//
// The key is named like that of a lock: election:main for main, app:election:main for app:main.
package election

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/internal/namespace"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/client/wire"
)

// splitKey returns the key of an election's lock in two parts.
func splitKey(name string) (prefix, base string) {
	prefix, base = namespace.Split(name)
	return prefix + "election:", base
}

// Leadership is one time as the leader.
type Leadership struct{ lock *lock.Lock }

// Campaign waits until this process is the leader, or until ctx ends. value tells others who leads,
// such as an address. ttl is how long after the death of a leader the next one is chosen; 0 means
// lock.DefaultTTL. Candidates lead in order of arrival. Errors are those of lock.Acquire.
func Campaign(ctx context.Context, c *client.Client, name, value string, ttl time.Duration) (*Leadership, error) {
	if value == "" {
		return nil, fmt.Errorf("election %q: a candidate needs a value that tells who it is", name)
	}
	prefix, base := splitKey(name)
	l, err := lock.Acquire(ctx, c, base, lock.Options{TTL: ttl, Value: value, Prefix: prefix})
	if err != nil {
		return nil, err
	}
	return &Leadership{l}, nil
}

// Token is higher than those of all earlier leaders of this election: see lock.Lock.Token.
func (l *Leadership) Token() uint64 { return l.lock.Token() }

// Condition holds as long as this process leads: see lock.Lock.Condition.
func (l *Leadership) Condition() wire.Comparison { return l.lock.Condition() }

// Lost is closed when another one may soon lead, and by Resign.
func (l *Leadership) Lost() <-chan struct{} { return l.lock.Lost() }

// Resign lets another one lead: see lock.Lock.Release.
func (l *Leadership) Resign(ctx context.Context) error { return l.lock.Release(ctx) }

// Observe yields the value of the present leader, "" if there is none, and then that of each later
// one, with "" between them. After a long loss of the connection it can miss leaders. It ends after
// an error, such as that of ctx. A leader that this reports may have lost its leadership meanwhile,
// or may never have learned that it had it.
func Observe(ctx context.Context, c *client.Client, name string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		prefix, base := splitKey(name)
		o := observer{yield: yield}
		for o.follow(c.Watch(ctx, client.WatchOptions{Key: prefix + base})) {
		}
	}
}

type observer struct {
	yield func(string, error) bool
	begun bool   // something was yielded
	last  string // the id of the leader that was yielded last
}

// follow yields what changes. It reports whether a new watch must follow.
func (o *observer) follow(events iter.Seq2[client.Event, error]) bool {
	leader := lock.Holder{}
	for event, err := range events {
		switch {
		case errors.Is(err, client.ErrWatchGap):
			return true
		case err != nil:
			o.yield("", err)
			return false
		case event.Kind == wire.EventPut:
			if leader, err = lock.ParseHolder(event.Item.Value); err != nil {
				o.yield("", err)
				return false
			}
			// The end of the last leader may have been in a gap of the watch.
			if o.last != "" && o.last != leader.ID && !o.yield("", nil) {
				return false
			}
		case event.Kind != wire.EventReady:
			leader = lock.Holder{}
		}
		if o.begun && leader.ID == o.last {
			continue // a renewal
		}
		o.begun, o.last = true, leader.ID
		if !o.yield(leader.Value, nil) {
			return false
		}
	}
	return false
}
