package kv

import (
	"errors"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// WatchQuery says what a client watches: one key, or all keys with a prefix.
type WatchQuery struct {
	Key      []byte // empty: by prefix
	Prefix   []byte
	After    string // the id of the last event that the client has seen; "": none
	FromNow  bool   // leave out the present rows; After implies this
	Previous bool   // events also have the value before the change
}

// Keys returns the keys that are watched.
func (q *WatchQuery) Keys() store.Keys {
	if len(q.Key) > 0 {
		return store.Keys{Start: q.Key}
	}
	return store.Keys{Start: q.Prefix, IsPrefix: true}
}

// Watch is an open watch, for use by one goroutine. After an error only Close may follow. When the
// context of Service.Watch ends, the error is its cause.
type Watch interface {
	// Rows are the present rows, if the query asks for them. Read them all before Receive.
	Rows
	// Receive waits for the next events and calls send for each. It may return without any, and
	// waits for HeartbeatInterval at most. An error of send is returned as it is.
	Receive(send func(Event) error) error
}

// Event is what a client of a watch gets after the present rows.
type Event struct {
	Kind   string        // wire.EventReady, or the kind of Change; "": it only has a new ID
	ID     string        // for WatchQuery.After; "": the previous one stays in force
	Change wire.KeyEvent // read only
}

const (
	// HeartbeatInterval is how often a quiet watch gets a position, which shows that it is alive.
	// HAProxy closes a quiet connection after 15 s.
	HeartbeatInterval = 5 * time.Second
	// BusyPositionInterval is how often a watch with changes gets a position. The changes say
	// nothing about other keys, and a watch can resume only while the changes of all keys since
	// its position are kept.
	BusyPositionInterval = time.Second
)

// ShardWatch says which keys of one shard are watched.
type ShardWatch struct {
	Keys   store.Keys     `json:"keys"`
	Places store.PlaceSet `json:"places"` // only in these; the shard must own them all
	// After is what the watcher has seen already; nil: everything until now.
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
	// Position: the watcher has got all changes up to here.
	Position *store.ShardRevision `json:"position,omitempty"`
	// Err ends the watch. With CodeSlotMoved another shard has some of the keys, and the watcher
	// can go on there after its position. With CodeWatchGap this replica does not have all changes.
	Err *wire.Error `json:"error,omitempty"`
}
