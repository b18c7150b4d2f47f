package kv

import (
	"fmt"
	"math"
	"slices"

	"github.com/kvorum/kvorum/store"
)

// TagForms tells a client how to write a condition.
const TagForms = `use * (any revision), or a revision in double quotes as the header ETag gives it, such as "12"`

// Tags are the entity tags that the header If-Match or If-None-Match of a read names. Tags that no
// key can have are left out.
type Tags struct {
	Any       bool             // *
	Revisions []store.Revision // ascending, each once
}

// has reports whether the key's tag is among these. current is the key's revision, 0 if it is
// absent.
func (t *Tags) has(current store.Revision) bool {
	return current != 0 && (t.Any || slices.Contains(t.Revisions, current))
}

// ReadConditions are the preconditions of a read: RFC 9110, 13.1. Conditions on dates are not
// supported, since keys have no dates.
type ReadConditions struct {
	Match     *Tags // If-Match; nil: not given
	NoneMatch *Tags // If-None-Match
}

// MatchHolds evaluates If-Match. current is the key's revision, 0 if it is absent.
func (c *ReadConditions) MatchHolds(current store.Revision) bool {
	return c.Match == nil || c.Match.has(current)
}

// NoneMatchHolds evaluates If-None-Match. current is the key's revision, 0 if it is absent.
func (c *ReadConditions) NoneMatchHolds(current store.Revision) bool {
	return c.NoneMatch == nil || !c.NoneMatch.has(current)
}

// NoRevision is a revision that no key reaches.
const NoRevision store.Revision = math.MaxUint64

// UnmetCondition says which condition does not hold, why, and what to do. It names no header for a
// write, since conditions also come from lines of a batch. current is the key's revision, 0 if the
// key is absent.
func (r *Request) UnmetCondition(current store.Revision) string {
	state := "the key is absent"
	if current != 0 {
		state = fmt.Sprintf("the key is at revision %d", current)
	}
	switch {
	case r.Operation.Reads():
		return state + ", so If-Match does not hold (weak tags, W/, match only in If-None-Match)"
	case r.Condition == store.IfAbsent && r.Operation != Put:
		return state + ", but the condition requires an absent key"
	case r.Condition == store.IfAbsent:
		return state + ", and was to be created only if absent: read it, or write without this condition to replace it"
	case r.Revision == NoRevision:
		return state + ", and the condition names a weak tag (W/) or a tag that no key can have: " + TagForms
	case r.Revision != 0:
		return fmt.Sprintf("%s, not at revision %d: read it and decide again", state, r.Revision)
	case r.Operation == Put:
		return state + ", and was to be updated only if present: a put without this condition creates it"
	}
	return state
}
