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
	Restore // of a batch only
	Increment
	SetExpiry
	Operations // their number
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
	// TTL is how long the key lives: put, restore, increment if it creates the key, and set expiry.
	// 0: until it is deleted.
	TTL       time.Duration
	ExpiresAt time.Time     // unless zero: a deadline in place of TTL
	Step      int64         // increment
	Bounds    *store.Bounds // increment; nil: none

	ReadConditions ReadConditions // get, head; lines of a batch have none

	// Condition and Revision are what the state machine checks when it writes.
	Condition store.Condition
	Revision  store.Revision // with IfRevision; restore: of the key
	// restore: see store.Command
	BaseRevision store.Revision

	IdempotencyKey    string // writes; "" = none
	IdempotencyNumber uint64 // writes that share a key; 0 = none

	Consistency    wire.Consistency // reads
	MaxStale       time.Duration    // with Bounded, > 0
	AttemptTimeout time.Duration    // reads: how long this replica may take; 0: as long as the context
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
		Kind: kind, Key: r.Key, Value: r.Value, TTL: uint64(r.TTL.Milliseconds()), Step: r.Step, Condition: r.Condition, Revision: r.Revision, BaseRevision: r.BaseRevision,
		IdempotencyKey: r.IdempotencyKey, Number: r.IdempotencyNumber, Deadline: wire.DeadlineMilliseconds(r.ExpiresAt), Bounds: r.Bounds,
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
