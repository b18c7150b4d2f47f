package client

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Written is the result of a write.
type Written struct {
	Revision uint64 // the key's new revision; 0 after a delete
	Created  bool   // the key did not exist before; not reported for increments
	Replayed bool   // an earlier attempt applied the write, and this is its stored reply
	// ExpiresIn is the time until the key expires. It is 0 if the key does not expire, or if
	// Replayed is set.
	ExpiresIn time.Duration
	ExpiresAt time.Time // the key's deadline; zero if the key has a TTL instead, or ExpiresIn is 0
	Receipt   wire.Receipt
}

// Get reads a key. It returns ErrNotFound if the key is absent. Options: Consistency, MaxStale,
// IfChanged, IfRevision, IfPresent. With IfChanged, Get returns ErrNotModified if the key is
// unchanged. With IfRevision or IfPresent, it returns ErrPreconditionFailed if the condition is
// false. All three errors are valid answers to the read, so they have the outcome applied and a
// receipt.
func (c *Client) Get(ctx context.Context, key string, list ...Option) (Item, error) {
	const operation = "get"
	if e := checkKey(operation, key); e != nil {
		return Item{}, e
	}
	o, query := c.optionsOf(list), url.Values{}
	if o.condition == ifAbsent {
		return Item{}, refuse(operation, key, wire.CodeInvalidRequest,
			"a get cannot depend on the key's absence: leave out IfAbsent, and check for ErrNotFound")
	}
	if o.hasExpiryOrBound() {
		return Item{}, refuse(operation, key, wire.CodeInvalidRequest,
			"a get takes no TTL, ExpiresAt, Min or Max: they are for writes")
	}
	if e := o.checkCondition(operation, key); e != nil {
		return Item{}, e
	}
	if err := o.readQuery(query); err != nil {
		return Item{}, refuse(operation, key, wire.CodeInvalidRequest, err.Error())
	}
	r := &request{
		operation: operation,
		key:       key,
		method:    http.MethodGet,
		path:      keyPath + EscapeKey(key),
		query:     query.Encode(),
		header:    o.conditionHeader(),
		receipted: true,
	}
	if r.query == "" && o.condition == always {
		r.line = wire.BatchOperation{Op: "get", Key: []byte(key)}
	}
	reply, failure := c.do(ctx, r)
	if failure != nil {
		return Item{}, failure
	}
	return Item{
		Key:       key,
		Value:     reply.body,
		Revision:  reply.revision,
		ExpiresIn: reply.expiresIn,
		ExpiresAt: reply.expiresAt,
		Receipt:   reply.receipt,
	}, nil
}

// Put stores a value, whether or not the key exists. Without TTL or ExpiresAt the key does not
// expire, even if it had an expiry before. Options: TTL, ExpiresAt, IfRevision, IfPresent,
// IfAbsent, IdempotencyKey, WriteID.
func (c *Client) Put(ctx context.Context, key string, value []byte, list ...Option) (Written, error) {
	return c.write(ctx, "put", http.MethodPut, key, value, list)
}

// Create stores a value if the key is absent, else it gives ErrPreconditionFailed. Options:
// TTL, ExpiresAt, IdempotencyKey, WriteID.
func (c *Client) Create(ctx context.Context, key string, value []byte, list ...Option) (Written, error) {
	return c.write(ctx, "create", http.MethodPut, key, value, with(list, IfAbsent()))
}

// Update replaces the value of a key that is there, else it gives ErrPreconditionFailed. Options:
// TTL, ExpiresAt, IfRevision, IdempotencyKey, WriteID.
func (c *Client) Update(ctx context.Context, key string, value []byte, list ...Option) (Written, error) {
	return c.write(ctx, "update", http.MethodPut, key, value, with(list, IfPresent()))
}

// CompareAndSet replaces the value if the key is at the given revision. Otherwise it returns
// ErrPreconditionFailed, with the key's current revision in Error.Problem.Revision. Options: TTL,
// ExpiresAt, IdempotencyKey, WriteID.
func (c *Client) CompareAndSet(
	ctx context.Context, key string, value []byte, revision uint64, list ...Option,
) (Written, error) {
	return c.write(ctx, "compare-and-set", http.MethodPut, key, value, with(list, IfRevision(revision)))
}

// Delete removes a key. It returns ErrNotFound if the key is absent. Options: IfRevision,
// IfPresent, IdempotencyKey, WriteID.
func (c *Client) Delete(ctx context.Context, key string, list ...Option) (Written, error) {
	return c.write(ctx, "delete", http.MethodDelete, key, nil, list)
}

func with(list []Option, last Option) []Option {
	return append(append([]Option(nil), list...), last)
}

// keyWrite is a write on one key.
type keyWrite struct {
	operation string // for errors
	method    string
	key       string
	action    string // for a POST, the part of the path after the key, such as "/increment"
	query     url.Values
	value     []byte
	by        int64 // the amount that an increment adds
	needsBody bool  // see request.needsBody
}

func (c *Client) write(
	ctx context.Context, operation, method, key string, value []byte, list []Option,
) (Written, error) {
	_, written, failure := c.writeKey(ctx, keyWrite{
		operation: operation,
		method:    method,
		key:       key,
		value:     value,
	}, c.optionsOf(list))
	if failure != nil {
		return Written{}, failure
	}
	return written, nil
}

func (c *Client) writeKey(ctx context.Context, w keyWrite, o options) (*reply, Written, *Error) {
	if e := w.check(o); e != nil {
		return nil, Written{}, e
	}
	w.query = o.withExpiry(w.query)
	r := &request{
		operation: w.operation,
		key:       w.key,
		method:    w.method,
		path:      keyPath + EscapeKey(w.key) + w.action,
		query:     w.query.Encode(),
		body:      w.value,
		write:     true,
		receipted: true,
		needsBody: w.needsBody,
		header:    o.conditionHeader(),
	}
	if w.fitsAutoBatch(o) {
		r.line = w.line(o)
	}
	reply, failure := c.doWrite(ctx, r, o)
	if failure != nil {
		return nil, Written{}, failure
	}
	return reply, Written{
		Revision:  reply.revision,
		Created:   reply.status == http.StatusCreated,
		ExpiresIn: reply.expiresIn,
		ExpiresAt: reply.expiresAt,
		Replayed:  reply.replayed,
		Receipt:   reply.receipt,
	}, nil
}

func (w keyWrite) fitsAutoBatch(o options) bool {
	return len(w.value) <= wire.MaxAutoBatchValueBytes && o.ttl%time.Millisecond == 0 && w.action != "/expiry"
}

// line returns the write as a line of a batch.
func (w keyWrite) line(o options) wire.BatchOperation {
	line := wire.BatchOperation{
		Key:             []byte(w.key),
		Value:           w.value,
		By:              w.by,
		Min:             o.min,
		Max:             o.max,
		TTLMilliseconds: milliseconds(o.ttl),
		ExpiresAt:       o.deadline,
		IfAbsent:        o.condition == ifAbsent,
		IfPresent:       o.condition == ifPresent,
	}
	if o.condition == ifRevision {
		revision := o.revision
		line.IfRevision = &revision
	}
	switch {
	case w.method == http.MethodPut:
		line.Op = "put"
	case w.method == http.MethodDelete:
		line.Op = "delete"
	case w.action == "/increment":
		line.Op = "increment"
	case w.action == "/expiry":
		line.Op = "expiry"
	}
	return line
}

// check refuses a write that no server would accept, or that would not do what its options say.
func (w keyWrite) check(o options) *Error {
	if e := checkKey(w.operation, w.key); e != nil {
		return e
	}
	if e := o.checkRetry(w.operation, w.key); e != nil {
		return e
	}
	isDelete := w.method == http.MethodDelete
	switch {
	case isDelete && o.condition == ifAbsent:
		return refuse(w.operation, w.key, wire.CodeInvalidRequest, "a delete cannot depend on the key's absence")
	case isDelete && (o.hasTTL || o.hasDeadline):
		return refuse(w.operation, w.key, wire.CodeInvalidRequest,
			"a delete takes no TTL or ExpiresAt: SetExpiry or SetDeadline makes a key expire")
	case w.action != "/increment" && (o.min != nil || o.max != nil):
		return refuse(w.operation, w.key, wire.CodeInvalidRequest,
			"Min and Max are for Increment: a transaction can compare a number before other writes")
	case o.condition == ifChanged:
		return refuse(w.operation, w.key, wire.CodeInvalidRequest, "IfChanged is for reads: a write takes IfRevision")
	}
	if e := o.checkCondition(w.operation, w.key); e != nil {
		return e
	}
	return o.checkExpiry(w.operation, w.key)
}
