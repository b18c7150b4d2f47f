package client

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Option modifies one call. A call fails if it is given a condition, expiry or bound that it does
// not support, instead of ignoring the option. A call takes at most one condition, except that
// IfRevision may be combined with IfPresent.
type Option func(*options)

type options struct {
	condition           condition
	revision            uint64
	writeID             wire.WriteID
	hasWriteID          bool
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
	conflicting // the call was given conditions that exclude each other
)

// withCondition returns an option that combines c with the conditions of earlier options.
// ifRevision implies ifPresent; any other pair of different conditions is a conflict.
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

// IdempotencyKey makes a write execute at most once, even if different calls or processes send it
// within wire.IdempotencyKeyLifetime. The retries of one call are safe without this option. An
// idempotency key has 1 to 255 visible ASCII characters, and must be unique to this write.
//
// The client has to assume that an earlier call may have used the same idempotency key and applied
// the write. So if the cluster is busy, full or unreachable, the outcome is unknown instead of
// not-applied. OnlyThisCall turns this assumption off.
func IdempotencyKey(key string) Option {
	return func(o *options) { o.idempotencyKey, o.emptyIdempotencyKey = key, key == "" }
}

// WriteID sends a write with the given id. To learn the outcome of a write that has failed with
// ErrUnknownOutcome, make the same call again with the Error.WriteID of that failure, within
// wire.WriteIDLifetime of the start of the first call. The write is then executed at most once. As
// with IdempotencyKey, the client assumes that an earlier call may have applied the write.
func WriteID(id wire.WriteID) Option { return func(o *options) { o.writeID, o.hasWriteID = id, true } }

// OnlyThisCall makes the reported outcome describe only this call, ignoring any earlier calls with
// the same idempotency key or write id. Use it if there was no such call, or if you track the
// outcomes of earlier calls yourself.
func OnlyThisCall() Option { return func(o *options) { o.onlyThisCall = true } }

// isRepeatable reports whether the caller has given a write id or an idempotency key.
func (o options) isRepeatable() bool { return o.hasWriteID || o.idempotencyKey != "" }

// withEarlierCalls adds the caller's write id or idempotency key to the error of a write. If the
// write failed before a server looked for an earlier execution, or the servers may not remember
// this refusal, an earlier call may apply the write, so the outcome becomes unknown (unless
// OnlyThisCall is set).
func (o options) withEarlierCalls(failure *Error) *Error {
	failure.WriteID, failure.IdempotencyKey = o.writeID, o.idempotencyKey
	// A transaction across shards is refused without a record. The client cannot tell how many
	// shards a transaction involved, and all of these refusals depend on the data.
	mayBeForgotten := failure.Operation == transactionOperation &&
		slices.Contains([]wire.Code{wire.CodeNotANumber, wire.CodeNumberRange, wire.CodeValueTooLarge}, failure.Code)
	if o.isRepeatable() && !o.onlyThisCall && failure.Outcome == wire.NotApplied &&
		(failure.Status == 0 || failure.Code.IsTemporary() || mayBeForgotten) {
		failure.Outcome = wire.Unknown
		failure.Detail = "this call had no effect, but an earlier call with the same write may have: " +
			failure.Detail
	}
	return failure
}

// TTL makes the written key expire after d, which must be between wire.MinTTL and wire.MaxTTL. The
// key never expires early, which makes TTL the right choice for locks. It may expire late, because
// time during which the cluster is down may not count. Increment applies the TTL only if it creates
// the key.
func TTL(d time.Duration) Option { return func(o *options) { o.hasTTL, o.ttl = true, d } }

// ExpiresAt makes the written key expire at deadline, according to the wall clock of its shard's
// leader, even if the cluster was down in between. Use it for sessions and one-time codes. The
// deadline is rounded down to whole milliseconds. If it has already passed, the write is applied
// and the key expires at once. The zero time is an error, and so is combining ExpiresAt with TTL.
// Increment applies the deadline only if it creates the key.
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

// checkForSeveralKeys rejects the options that apply only to a single key. Batches and transactions
// call it.
func (o options) checkForSeveralKeys(operation string) *Error {
	if o.condition != always || o.hasExpiryOrBound() {
		return refuse(operation, "", wire.CodeInvalidRequest,
			"this call takes no condition, expiry or bound as an option: put them into its operations or comparisons")
	}
	if o.consistency != "" && o.consistency != wire.Linearizable {
		return refuse(operation, "", wire.CodeInvalidRequest,
			"the reads of this call are always linearizable: leave out MaxStale and Consistency, or use Get")
	}
	return nil
}

// checkCondition rejects conflicting conditions and revision 0. No key has revision 0; that value
// usually comes from the zero Item of a failed read.
func (o options) checkCondition(operation, key string) *Error {
	if o.condition == conflicting {
		return refuse(operation, key, wire.CodeInvalidRequest, "the conditions exclude each other: "+
			"give only one (Create, Update and CompareAndSet already include a condition)")
	}
	if o.revision == 0 && (o.condition == ifRevision || o.condition == ifChanged) {
		return refuse(operation, key, wire.CodeInvalidRequest,
			"revision 0 is no revision: for a key that must not be there use IfAbsent")
	}
	return nil
}

// checkRetry refuses an invalid write id or idempotency key. An empty value usually comes from a
// variable that was not set; if it were ignored, a repeated call would write twice.
func (o options) checkRetry(operation, key string) *Error {
	hasIdempotencyKey := o.idempotencyKey != "" || o.emptyIdempotencyKey
	switch {
	case o.hasWriteID && hasIdempotencyKey:
		return refuse(operation, key, wire.CodeInvalidRequest,
			"WriteID and IdempotencyKey exclude each other: give one")
	case o.hasWriteID && !o.writeID.IsValid():
		return refuse(operation, key, wire.CodeInvalidRequest,
			"the write id is empty: give the Error.WriteID of the call that you want to repeat")
	case hasIdempotencyKey:
		return checkIdempotencyKey(operation, key, o.idempotencyKey)
	}
	return nil
}

// checkExpiry rejects an expiry that the servers would reject. A TTL of 0 is an error and does not
// mean "no expiry", because it often is the remaining time of something that has already run out.
// Such a key must not live forever.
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
		return refuse(operation, key, wire.CodeInvalidRequest, fmt.Sprintf(
			"the time to live is %s: use one from %s to %d days", o.ttl, wire.MinTTL, wire.MaxTTL/(24*time.Hour)))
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

// impliedConsistency returns wire.Bounded if only a maximum staleness is given, and otherwise c.
func impliedConsistency(c wire.Consistency, maxStale time.Duration) wire.Consistency {
	if c == "" && maxStale != 0 {
		return wire.Bounded
	}
	return c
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
