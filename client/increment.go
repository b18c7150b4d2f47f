package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Increment adds by, which may be negative, to the number that is stored in key, and returns the
// sum. An absent key counts as 0. TTL and ExpiresAt apply only if the key is created; an existing
// key keeps its expiry. If the value is not a decimal integer, Error.Code is wire.CodeNotANumber.
// If the sum would be below Min, above Max or outside int64, the error is ErrOutOfRange. In both
// cases nothing is changed.
//
// If a reply is lost, the client retries, and gets the sum of the first execution. Options: Min,
// Max, TTL, ExpiresAt, IfRevision, IfPresent, IfAbsent, IdempotencyKey, WriteID.
func (c *Client) Increment(
	ctx context.Context, key string, by int64, list ...Option,
) (sum int64, written Written, err error) {
	w := incrementOf(key, by)
	w.query = url.Values{"by": {strconv.FormatInt(by, 10)}}
	o := c.optionsOf(list)
	if o.min != nil {
		w.query.Set("min", strconv.FormatInt(*o.min, 10))
	}
	if o.max != nil {
		w.query.Set("max", strconv.FormatInt(*o.max, 10))
	}
	reply, written, failure := c.writeKey(ctx, w, o)
	if failure != nil {
		return 0, Written{}, failure
	}
	if err = reply.cut; err == nil {
		sum, err = strconv.ParseInt(string(reply.body), 10, 64)
	}
	if err != nil {
		return 0, written, &Error{
			Operation: w.operation,
			Key:       key,
			Outcome:   wire.Applied,
			Status:    reply.status,
			Detail:    "the number was incremented, but the sum did not arrive",
			Receipt:   reply.receipt,
			Err:       err,
		}
	}
	return sum, written, nil
}

func incrementOf(key string, by int64) keyWrite {
	return keyWrite{
		operation: "increment",
		method:    http.MethodPost,
		key:       key,
		action:    "/increment",
		by:        by,
		needsBody: true,
	}
}

// SetExpiry makes a key expire after ttl from now on, or never if ttl is 0. The value stays, and
// the key gets a new revision. An absent key gives ErrNotFound. Options: IfRevision, IfPresent,
// IdempotencyKey, WriteID.
func (c *Client) SetExpiry(ctx context.Context, key string, ttl time.Duration, list ...Option) (Written, error) {
	return c.setExpiry(ctx, key, ttlOrNever(ttl), list)
}

// SetDeadline is like SetExpiry, but makes the key expire at a wall-clock time; see ExpiresAt.
func (c *Client) SetDeadline(ctx context.Context, key string, deadline time.Time, list ...Option) (Written, error) {
	return c.setExpiry(ctx, key, ExpiresAt(deadline), list)
}

func (c *Client) setExpiry(ctx context.Context, key string, expiry Option, list []Option) (Written, error) {
	o := c.optionsOf(list)
	w, refused := expiryOf(key, expiry, &o)
	if refused != nil {
		return Written{}, refused
	}
	if !o.hasTTL && !o.hasDeadline {
		w.query = url.Values{"ttl": {"none"}}
	}
	_, written, failure := c.writeKey(ctx, w, o)
	if failure != nil {
		return Written{}, failure
	}
	return written, nil
}

// ttlOrNever is like TTL, but 0 means that the key does not expire.
func ttlOrNever(ttl time.Duration) Option {
	return func(o *options) { o.hasTTL, o.ttl = ttl != 0, ttl }
}

// expiryOf returns the write that changes the expiry of a key, and adds the new expiry to o.
func expiryOf(key string, expiry Option, o *options) (keyWrite, *Error) {
	w := keyWrite{operation: "expiry", method: http.MethodPost, key: key, action: "/expiry"}
	if o.hasTTL || o.hasDeadline {
		return w, refuse(w.operation, key, wire.CodeInvalidRequest,
			"the expiry is an argument of this call: leave out TTL and ExpiresAt")
	}
	expiry(o)
	return w, nil
}
