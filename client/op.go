package client

import (
	"net/http"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Op is one operation of a batch or a transaction. Make it with OpGet, OpPut, OpDelete,
// OpIncrement, OpSetExpiry or OpSetDeadline. These functions take the same arguments and options as
// the methods of Client with the same names. The call that gets an invalid Op reports the mistake.
//
// In a transaction, an Op cannot have a condition, a write id or an idempotency key. Use
// Transaction.If and the options of Client.Transact instead.
type Op struct {
	line    wire.BatchOperation
	invalid *Error
}

// OpGet reads a key. The read is linearizable.
func OpGet(key string) Op {
	return Op{wire.BatchOperation{Op: "get", Key: []byte(key)}, checkKey("get", key)}
}

// OpPut stores a value; see Client.Put. The value must not be modified until the call has ended.
func OpPut(key string, value []byte, list ...Option) Op {
	return keyWrite{operation: "put", method: http.MethodPut, key: key, value: value}.op(givenOptions(list))
}

// OpDelete removes a key; see Client.Delete.
func OpDelete(key string, list ...Option) Op {
	return keyWrite{operation: "delete", method: http.MethodDelete, key: key}.op(givenOptions(list))
}

// OpIncrement adds to a number; see Client.Increment and Result.Sum.
func OpIncrement(key string, by int64, list ...Option) Op {
	return incrementOf(key, by).op(givenOptions(list))
}

// OpSetExpiry makes a key expire after ttl, or never if ttl is 0; see Client.SetExpiry.
func OpSetExpiry(key string, ttl time.Duration, list ...Option) Op {
	return expiryOp(key, ttlOrNever(ttl), list)
}

// OpSetDeadline makes a key expire at a wall-clock time; see Client.SetDeadline.
func OpSetDeadline(key string, deadline time.Time, list ...Option) Op {
	return expiryOp(key, ExpiresAt(deadline), list)
}

// OpRestore stores an item of a backup with its revision and its expiry; see Client.PrepareRestore.
// It is allowed only in a batch.
func OpRestore(item Item, baseRevision uint64) Op {
	line := wire.BatchOperation{
		Op:           "restore",
		Key:          []byte(item.Key),
		Value:        item.Value,
		ExpiresAt:    item.ExpiresAt,
		Revision:     item.Revision,
		BaseRevision: baseRevision,
	}
	if item.ExpiresAt.IsZero() {
		line.TTLMilliseconds = milliseconds(item.ExpiresIn)
	}
	return Op{line, checkKey(line.Op, item.Key)}
}

// Key returns the key of the operation.
func (o Op) Key() string { return string(o.line.Key) }

// MarshalJSON writes the operation as in the HTTP API. It fails if the operation is invalid.
func (o Op) MarshalJSON() ([]byte, error) {
	if invalid := o.check(); invalid != nil {
		return nil, invalid
	}
	return o.line.MarshalJSON()
}

// check returns the error of an invalid operation.
func (o Op) check() *Error {
	switch {
	case o.invalid != nil:
		failure := *o.invalid // the operation may be used again
		return &failure
	case o.line.Op == "":
		return refuse("operation", "", wire.CodeInvalidRequest,
			"the Op is empty: make it with a function such as OpPut")
	}
	return nil
}

// givenOptions applies the options of a call that does not use the defaults of Config.
func givenOptions(list []Option) (o options) {
	for _, option := range list {
		option(&o)
	}
	return o
}

func expiryOp(key string, expiry Option, list []Option) Op {
	o := givenOptions(list)
	w, refused := expiryOf(key, expiry, &o)
	op := w.op(o)
	if refused != nil {
		op.invalid = refused
	}
	return op
}

// op returns the write as an operation of a batch or transaction.
func (w keyWrite) op(o options) Op {
	op := Op{w.line(o), w.check(o)}
	op.line.WriteID, op.line.IdempotencyKey = o.writeID, o.idempotencyKey
	return op
}

// milliseconds converts a time to live to the unit of the HTTP API. It rounds up, because a key
// must never expire early.
func milliseconds(ttl time.Duration) uint64 {
	rounded := uint64(ttl.Milliseconds())
	if ttl%time.Millisecond > 0 {
		rounded++
	}
	return rounded
}
