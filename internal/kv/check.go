package kv

import (
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Check returns a *wire.Error unless the request is one that a front end could have produced.
// Requests received from other nodes must be checked, because an invalid command in the log would
// stop all replicas. maxValue is the size limit for values, in bytes.
func (r *Request) Check(maxValue int64) error {
	if err := CheckKey(len(r.Key)); err != nil {
		return err
	}
	if size := int64(len(r.Value)); size > maxValue {
		return ValueTooLarge(size, maxValue)
	}
	var field string
	switch {
	case r.Operation >= Operations:
		field = "operation"
	case len(r.Value) > 0 && r.Operation != Put && r.Operation != Restore:
		field = "value"
	case r.Bounds != nil && (r.Operation != Increment || r.Bounds.Min > r.Bounds.Max):
		field = "min or max"
	case !r.hasValidCondition():
		field = "condition"
	case !r.hasValidExpiry():
		field = "expiry"
	case !r.Retry.isValid(), r.IsRepeatable() && r.Operation == Restore:
		field = "write id or idempotency key"
	case r.Operation.Reads() && !r.hasValidConsistency():
		field = "consistency"
	default:
		return nil
	}
	return wire.Invalid("the %s of the request is invalid", field)
}

func (r *Request) hasValidCondition() bool {
	if !r.Operation.Reads() && r.ReadConditions != (ReadConditions{}) { // a write would ignore them
		return false
	}
	if r.Operation == Restore {
		return r.Condition == store.Always && r.Revision > 0 && r.Revision <= r.BaseRevision
	}
	switch r.Condition {
	case store.Always, store.IfAbsent, store.IfPresent:
		return r.Revision == 0
	case store.IfRevision:
		return r.Revision != 0
	}
	return false
}

func (r *Request) hasValidExpiry() bool {
	if !r.ExpiresAt.IsZero() {
		return r.TTL == 0 && wire.CheckDeadline(r.ExpiresAt) == nil
	}
	return r.TTL == 0 || (r.TTL >= wire.MinTTL && r.TTL <= wire.MaxTTL)
}

func (r *Request) hasValidConsistency() bool {
	return r.Consistency == "" || r.Consistency == wire.Linearizable || r.Consistency == wire.Stale ||
		(r.Consistency == wire.Bounded && r.MaxStale > 0)
}

// CheckKey returns a *wire.Error unless size is a valid key length, in bytes.
func CheckKey(size int) error {
	switch {
	case size == 0:
		return wire.Invalid("the key is empty: put a key of 1 to %d bytes, percent-encoded, after %s",
			wire.MaxKeyBytes, wire.PathKey)
	case size > wire.MaxKeyBytes:
		return wire.Errorf(wire.CodeKeyTooLong, "the key has %d bytes: use at most %d", size, wire.MaxKeyBytes)
	}
	return nil
}

// ValueTooLarge is the error for a value of size bytes (-1: not known).
func ValueTooLarge(size, limit int64) error {
	if size < 0 {
		return wire.Errorf(wire.CodeValueTooLarge, "the value has more than %d bytes, the limit of this server", limit)
	}
	return wire.Errorf(wire.CodeValueTooLarge, "the value has %d bytes: the limit of this server is %d", size, limit)
}
