// Package election chooses one leader among several processes.
//
// The leader holds a lock of package client/lock, so the rules of that package apply. A process
// must stop acting as the leader when the channel of Leadership.Lost is closed, but a paused
// process may notice this too late. So protect each write that only the leader may make: use
// Leadership.Condition for writes to kvorum, and Leadership.Token for writes to other systems.
//
// The key of an election is derived from its name like the key of a lock: the election main has the
// key election:main, and app:main has app:election:main.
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

// Leadership represents one period during which this process is the leader.
type Leadership struct{ lock *lock.Lock }

// Campaign waits until this process is the leader, or until ctx ends. value identifies the leader
// to other processes, for example by its address. ttl is how long it takes to choose a new leader
// after the leader has died; 0 means lock.DefaultTTL. Candidates become leader in order of arrival.
// Campaign returns the same errors as lock.Acquire.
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

// Token returns a fencing token that is higher than the tokens of all earlier leaders of this
// election; see lock.Lock.Token.
func (l *Leadership) Token() uint64 { return l.lock.Token() }

// Condition returns a comparison for transactions that holds as long as this process is the leader;
// see lock.Lock.Condition.
func (l *Leadership) Condition() client.Comparison { return l.lock.Condition() }

// Lost returns a channel that is closed when another process may soon become the leader. Resign
// and client.Client.Close also close it. Call Lost for each check; see lock.Lock.Lost.
func (l *Leadership) Lost() <-chan struct{} { return l.lock.Lost() }

// Resign gives up the leadership, so that another candidate can lead; see lock.Lock.Release.
func (l *Leadership) Resign(ctx context.Context) error { return l.lock.Release(ctx) }

// Observe yields the value of the current leader, or "" if there is none. It then yields the value
// of each later leader, with "" between two leaders. While the cluster cannot be reached (see
// wire.EventStale), no leader is known, so Observe yields "", and afterwards the leader again. It
// can miss leaders if the connection is lost for a long time. The iteration ends after an error,
// such as the end of ctx. A reported leader may have lost its leadership by now, or may never have
// learned that it was the leader.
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

// follow yields the changes of leader that one watch reports. It returns true if the watch ended
// with a gap, so that the caller must start a new watch.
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
			// Report the end of the previous leadership if its event was missed during a gap
			// between two watches.
			if o.last != "" && o.last != leader.ID && !o.yield("", nil) {
				return false
			}
		case event.Kind == wire.EventStale:
			if (!o.begun || o.last != "") && !o.yield("", nil) {
				return false
			}
			o.begun, o.last = true, ""
			continue
		case event.Kind != wire.EventReady:
			leader = lock.Holder{}
		}
		if o.begun && leader.ID == o.last {
			continue // the leader has not changed, as when it renews its lock
		}
		o.begun, o.last = true, leader.ID
		if !o.yield(leader.Value, nil) {
			return false
		}
	}
	return false
}
