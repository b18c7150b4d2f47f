package client

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Option changes one call. A call is refused if it cannot keep a condition, expiry or bound that it
// is given. It takes one condition, or IfRevision together with IfPresent.
type Option func(*options)

type options struct {
	condition           condition
	revision            uint64
	idempotencyKey      string
	emptyIdempotencyKey bool
	onlyThisCall        bool
	consistency         wire.Consistency
	maxStale            time.Duration
	hasTTL              bool
	ttl                 time.Duration
	hasDeadline         bool
	deadline            time.Time
	min, max            *int64
}

type condition uint8

const (
	always condition = iota
	ifAbsent
	ifPresent
	ifRevision
	ifChanged
	conflicting // several were given
)

// withCondition adds a condition to those of earlier options. ifRevision includes ifPresent.
func withCondition(c condition, revision uint64) Option {
	return func(o *options) {
		switch {
		case o.condition == always, o.condition == ifPresent && c == ifRevision:
			o.condition, o.revision = c, revision
		case o.condition == ifRevision && c == ifPresent:
		case o.condition != c || o.revision != revision:
			o.condition = conflicting
		}
	}
}

// IfRevision makes an operation fail unless the key is at this revision.
func IfRevision(revision uint64) Option { return withCondition(ifRevision, revision) }

// IfPresent makes an operation fail unless the key exists.
func IfPresent() Option { return withCondition(ifPresent, 0) }

// IfAbsent makes a write fail if the key exists.
func IfAbsent() Option { return withCondition(ifAbsent, 0) }

// IfChanged makes a Get return ErrNotModified instead of the value if the key is still at revision.
func IfChanged(revision uint64) Option { return withCondition(ifChanged, revision) }

// IdempotencyKey makes a write run at most once, however often it is sent within ten minutes (two
// under heavy load). A key has 1 to 255 visible ASCII characters, and must be unique to this write.
// An earlier call may have used it. So if the cluster is busy, full or not reached, the outcome is
// unknown: see OnlyThisCall.
func IdempotencyKey(key string) Option {
	return func(o *options) { o.idempotencyKey, o.emptyIdempotencyKey = key, key == "" }
}

// OnlyThisCall makes the outcome that of this call, whatever earlier calls with the same
// idempotency key did. Use it with a new key, or if you keep their outcomes yourself.
func OnlyThisCall() Option { return func(o *options) { o.onlyThisCall = true } }

// Once is IdempotencyKey with a new random key: Config.AutoIdempotency for one call.
func Once() Option {
	return func(o *options) { o.idempotencyKey, o.onlyThisCall = NewIdempotencyKey(), true }
}

// withEarlierCalls completes the error of a write that was made with these options.
func (o options) withEarlierCalls(failure *Error) *Error {
	failure.IdempotencyKey = o.idempotencyKey
	if o.idempotencyKey != "" && !o.onlyThisCall && failure.Outcome == wire.NotApplied && (failure.Status == 0 || failure.Code.IsTemporary()) {
		failure.Outcome = wire.Unknown
		failure.Detail = "this call had no effect, but an earlier one with its idempotency key may have: " + failure.Detail
	}
	return failure
}

// TTL makes a write store a key that is deleted after d, from wire.MinTTL to wire.MaxTTL. It is
// never deleted early, but time in which the cluster is down may not count: use it for locks. An
// Increment uses it only if it creates the key.
func TTL(d time.Duration) Option { return func(o *options) { o.hasTTL, o.ttl = true, d } }

// ExpiresAt makes a write store a key that is absent from deadline on, by the wall clock of its
// shard's leader, also if the cluster was down: use it for sessions and codes. The deadline is
// rounded down to whole ms. If it has passed, the write is applied and the key expires at once.
// The zero time is refused, and so is ExpiresAt together with TTL. An Increment uses it only if it
// creates the key.
func ExpiresAt(deadline time.Time) Option {
	return func(o *options) { o.hasDeadline, o.deadline = true, deadline }
}

// Min makes an Increment fail with ErrOutOfRange if the sum would be below n.
func Min(n int64) Option { return func(o *options) { o.min = &n } }

// Max makes an Increment fail with ErrOutOfRange if the sum would be above n.
func Max(n int64) Option { return func(o *options) { o.max = &n } }

// Consistency chooses the consistency of a read.
func Consistency(c wire.Consistency) Option { return func(o *options) { o.consistency = c } }

// MaxStale makes a read bounded: what it returns was current at most d ago.
func MaxStale(d time.Duration) Option {
	return func(o *options) { o.consistency, o.maxStale = wire.Bounded, d }
}

// NewIdempotencyKey makes a random key of 32 characters.
func NewIdempotencyKey() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails: crypto/rand ends the program instead
	return hex.EncodeToString(b[:])
}

func (c *Client) optionsOf(list []Option) options {
	o := options{consistency: c.config.Consistency, maxStale: c.config.MaxStale}
	for _, option := range list {
		option(&o)
	}
	return o
}

// conditionHeader is the HTTP header for the condition.
func (o options) conditionHeader() [][2]string {
	switch o.condition {
	case ifAbsent:
		return [][2]string{{"If-None-Match", "*"}}
	case ifPresent:
		return [][2]string{{"If-Match", "*"}}
	case ifRevision:
		return [][2]string{{"If-Match", formatETag(o.revision)}}
	case ifChanged:
		return [][2]string{{"If-None-Match", formatETag(o.revision)}}
	}
	return nil
}

func (o options) hasExpiryOrBound() bool {
	return o.hasTTL || o.hasDeadline || o.min != nil || o.max != nil
}

// checkForSeveralKeys refuses the options that belong to one key.
func (o options) checkForSeveralKeys(operation string) *Error {
	if o.condition != always || o.hasExpiryOrBound() {
		return refuse(operation, "", wire.CodeInvalidRequest, "it takes no condition, expiry or bound as an option: put them into its operations or comparisons")
	}
	return nil
}

// checkCondition refuses conflicting conditions, and revision 0, which no key has: it is mostly the
// revision of a failed read.
func (o options) checkCondition(operation, key string) *Error {
	if o.condition == conflicting {
		return refuse(operation, key, wire.CodeInvalidRequest, "its conditions exclude each other: give one (Create, Update and CompareAndSet have their own)")
	}
	if o.revision == 0 && (o.condition == ifRevision || o.condition == ifChanged) {
		return refuse(operation, key, wire.CodeInvalidRequest, "revision 0 is no revision: for a key that must not be there use IfAbsent")
	}
	return nil
}

// checkIdempotencyKey refuses an invalid idempotency key. An empty idempotency key usually comes
// from a variable that was not set; if it were ignored, a repeated call would write twice.
func (o options) checkIdempotencyKey(operation, key string) *Error {
	if o.idempotencyKey == "" && !o.emptyIdempotencyKey {
		return nil
	}
	return checkIdempotencyKey(operation, key, o.idempotencyKey)
}

// checkExpiry refuses an expiry that the servers would refuse. 0 is often the rest of a time that
// is over: such a key must not live for ever.
func (o options) checkExpiry(operation, key string) *Error {
	if o.hasTTL && o.hasDeadline {
		return refuse(operation, key, wire.CodeInvalidRequest, "TTL and ExpiresAt exclude each other: give one")
	}
	if o.hasDeadline {
		if err := wire.CheckDeadline(o.deadline); err != nil {
			return refuse(operation, key, wire.CodeInvalidRequest, err.Error())
		}
	}
	if o.hasTTL && (o.ttl < wire.MinTTL || o.ttl > wire.MaxTTL) {
		return refuse(operation, key, wire.CodeInvalidRequest, fmt.Sprintf("the time to live is %s: use one from %s to %d days", o.ttl, wire.MinTTL, wire.MaxTTL/(24*time.Hour)))
	}
	return nil
}

// withExpiry adds the time to live or the deadline to the query of a write, which may be nil.
func (o options) withExpiry(query url.Values) url.Values {
	if query == nil && (o.hasTTL || o.hasDeadline) {
		query = url.Values{}
	}
	if o.hasTTL {
		query.Set("ttl", o.ttl.String())
	}
	if o.hasDeadline {
		query.Set("expires_at", wire.FormatDeadline(o.deadline))
	}
	return query
}

func checkConsistency(c wire.Consistency, maxStale time.Duration) error {
	switch c {
	case "", wire.Linearizable, wire.Stale:
		return nil
	case wire.Bounded:
		if maxStale <= 0 {
			return errors.New("bounded reads need a MaxStale above zero")
		}
		return nil
	}
	return fmt.Errorf("consistency %q: want linearizable, bounded or stale", c)
}

// readQuery sets the query parameters of a read into q.
func (o options) readQuery(q url.Values) error {
	if err := checkConsistency(o.consistency, o.maxStale); err != nil {
		return err
	}
	if o.consistency != "" && o.consistency != wire.Linearizable {
		q.Set("consistency", string(o.consistency))
	}
	if o.consistency == wire.Bounded {
		q.Set("max_stale", o.maxStale.String())
	}
	return nil
}
