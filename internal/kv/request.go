package kv

import (
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Operation is what a request does to its key.
type Operation uint8

const (
	Get Operation = iota
	Head
	Put
	Delete
	Restore // allowed only in a batch
	Increment
	SetExpiry
	Operations // the number of operations
)

// String is the operation's name in metrics and logs.
func (o Operation) String() string {
	return [...]string{"get", "head", "put", "delete", "restore", "increment", "expiry"}[o]
}

// Reads reports whether the operation changes nothing.
func (o Operation) Reads() bool { return o == Get || o == Head }

// Request is a valid request for one key.
type Request struct {
	Operation Operation
	Key       []byte
	Value     []byte // put, restore
	// TTL is the key's time to live; 0 means that the key does not expire. It applies to put,
	// restore and set expiry, and to an increment that creates the key.
	TTL       time.Duration
	ExpiresAt time.Time     // if not zero, a deadline that is used instead of TTL
	Step      int64         // increment
	Bounds    *store.Bounds // increment; nil: none

	ReadConditions ReadConditions // get, head; lines of a batch have none

	// Condition and Revision are what the state machine checks when it writes.
	Condition store.Condition
	Revision  store.Revision // with IfRevision, the required revision; for a restore, the key's revision
	// BaseRevision identifies the restore to which a Restore request belongs: see store.Command.
	BaseRevision store.Revision

	Retry // writes

	Consistency    wire.Consistency // reads
	MaxStale       time.Duration    // with Bounded, > 0
	AttemptTimeout time.Duration    // reads: how long one replica may take; 0 means until the context ends
}

// Command returns the command of the state machine for the request.
func (r *Request) Command() store.Command {
	kind := store.CommandPut
	switch r.Operation {
	case Get:
		kind = store.CommandGet
	case Delete:
		kind = store.CommandDelete
	case Restore:
		kind = store.CommandRestore
	case Increment:
		kind = store.CommandIncrement
	case SetExpiry:
		kind = store.CommandSetExpiry
	}
	return store.Command{
		Kind:           kind,
		Key:            r.Key,
		Value:          r.Value,
		TTL:            uint64(r.TTL.Milliseconds()),
		Step:           r.Step,
		Condition:      r.Condition,
		Revision:       r.Revision,
		BaseRevision:   r.BaseRevision,
		WriteID:        r.WriteID,
		IdempotencyKey: r.IdempotencyKey,
		Account:        r.Account,
		Deadline:       wire.DeadlineMilliseconds(r.ExpiresAt),
		Bounds:         r.Bounds,
	}
}

// Quote quotes text from a client for an error message: printable ASCII, at most 80 bytes of it.
func Quote(text string) string {
	const most = 80
	if len(text) > most {
		return strconv.QuoteToASCII(text[:most]) + "..."
	}
	return strconv.QuoteToASCII(text)
}
