package kv

import (
	"errors"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// WatchQuery says what a client watches: one key, or all keys with a prefix.
type WatchQuery struct {
	Key      []byte // if empty, Prefix is watched instead
	Prefix   []byte
	After    string // the id of the last event that the client has seen; "": none
	FromNow  bool   // skip the initial listing of existing keys; implied by After
	Previous bool   // events also have the value before the change
}

// Keys returns the keys that are watched.
func (q *WatchQuery) Keys() store.Keys {
	if len(q.Key) > 0 {
		return store.Keys{Start: q.Key}
	}
	return store.Keys{Start: q.Prefix, IsPrefix: true}
}

// Watch is an open watch, for use by one goroutine. After an error, only Close may be called. When
// the context passed to Service.Watch ends, the methods return that context's cause as their error.
type Watch interface {
	// SendExisting calls send for each existing key, for the changes that are made meanwhile, and
	// finally for wire.EventReady. It does nothing unless the query asks for the existing keys.
	// Call it before Receive. An error of send is returned as it is.
	SendExisting(send func(Event) error) error
	// Receive waits for the next events and calls send for each. It may return without any, and
	// waits for HeartbeatInterval at most. An error of send is returned as it is.
	Receive(send func(Event) error) error
	// Close ends the watch. It may be called at any time, also twice.
	Close()
}

// Event is what a watch delivers.
type Event struct {
	Kind   string        // wire.EventReady, the kind of Change, or "" for a heartbeat that only carries an ID
	ID     string        // the value for WatchQuery.After to resume here; if "", the previous ID still applies
	Change wire.KeyEvent // read only
}

const (
	// HeartbeatInterval is how often an idle watch is sent its position, which shows that the watch
	// is alive. HAProxy closes a connection that is idle for 15 s.
	HeartbeatInterval = 5 * time.Second
	// BusyPositionInterval is how often a watch that receives changes asks for the current position
	// of each shard. Its changes alone do not show how far other keys have advanced, and a watch
	// can resume only while the replica still keeps the changes of all keys since the watch's
	// position.
	BusyPositionInterval = time.Second
)

// ShardWatch says which keys of one shard are watched.
type ShardWatch struct {
	Keys    store.Keys      `json:"keys"`
	Buckets store.BucketSet `json:"buckets"` // only keys in these buckets; the shard must own them all
	// After is the position after which changes are delivered. If it is nil, the watch starts now.
	After    store.Position `json:"after,omitempty"`
	Previous bool           `json:"previous,omitempty"` // with the values before the changes
}

// Subscription is a watch at one replica.
type Subscription interface {
	// Start is the revision of the shard after which the changes in the queue begin.
	Start() store.Revision
	// RequestPosition makes sure that a recent position follows the changes in the queue.
	RequestPosition()
	// Close ends the watch. Nothing is pushed after it has returned.
	Close()
}

// ErrTooManyWatches says that no connection to a replica's node is left for one more watch.
var ErrTooManyWatches = errors.New("all connections for watches are in use")

// KeyChange is a change of a key that is watched. It is read only.
type KeyChange struct {
	Kind             string              `json:"kind"`     // put, deleted or expired
	At               store.ShardRevision `json:"at"`       // see store.Change.Revision
	Revision         uint64              `json:"revision"` // of the key
	Key              []byte              `json:"key"`
	Value            []byte              `json:"value,omitempty"`             // after a put
	TTL              uint64              `json:"ttl_ms,omitempty"`            // of a put: how long the key lives
	Deadline         uint64              `json:"deadline,omitempty"`          // of a put: see store.Row
	PreviousRevision uint64              `json:"previous_revision,omitempty"` // 0: the key was absent
	PreviousValue    []byte              `json:"previous_value,omitempty"`
}

// WatchUpdate is what a replica tells a watcher. One of its fields is set.
type WatchUpdate struct {
	Change *KeyChange `json:"change,omitempty"`
	// Position says that the watcher has received all changes of the shard up to this revision.
	Position *store.ShardRevision `json:"position,omitempty"`
	// Err ends the subscription. CodeSlotMoved means that some of the keys have moved to another
	// shard, where the watcher can continue from its position. CodeWatchGap means that this replica
	// no longer has all requested changes.
	Err *wire.Error `json:"error,omitempty"`
}
