package kv

import (
	"fmt"
	"math"
	"slices"

	"github.com/kvorum/kvorum/store"
)

// TagForms tells a client how to write a condition.
const TagForms = `use * (any revision), or revisions in double quotes as the header ETag gives them, such as "12"`

// Tags are the entity tags that a header If-Match or If-None-Match names.
type Tags struct {
	Any       bool             // *
	Revisions []store.Revision // ascending, each once
	// Some of the tags can be no key's, such as those of another server. They match nothing.
	Impossible bool
}

// has reports whether the key's tag is among these. present is the key's revision, 0 if it is
// absent.
func (t *Tags) has(present store.Revision) bool {
	return present != 0 && (t.Any || slices.Contains(t.Revisions, present))
}

// Conditions are the preconditions of a request: RFC 9110, 13.1. Conditions on dates are not
// supported, since keys have no dates.
type Conditions struct {
	Match     *Tags // If-Match; nil: not given
	NoneMatch *Tags // If-None-Match
}

// MatchHolds evaluates If-Match. present is the key's revision, 0 if it is absent.
func (c *Conditions) MatchHolds(present store.Revision) bool {
	return c.Match == nil || c.Match.has(present)
}

// NoneMatchHolds evaluates If-None-Match. present is the key's revision, 0 if it is absent.
func (c *Conditions) NoneMatchHolds(present store.Revision) bool {
	return c.NoneMatch == nil || !c.NoneMatch.has(present)
}

// Hold evaluates both conditions: RFC 9110, 13.2.2.
func (c *Conditions) Hold(present store.Revision) bool {
	return c.MatchHolds(present) && c.NoneMatchHolds(present)
}

// NoRevision is a revision that no key reaches.
const NoRevision store.Revision = math.MaxUint64

// ForStateMachine gives the one condition of the state machine that means the same. If there is
// none, single is false, and the condition returned never holds.
func (c *Conditions) ForStateMachine() (condition store.Condition, revision store.Revision, single bool) {
	match, none := c.Match, c.NoneMatch
	switch {
	case match == nil && none == nil:
		return store.Always, 0, true
	case match == nil && none.Any:
		return store.IfAbsent, 0, true
	case none != nil && !none.Any, match != nil && len(match.Revisions) > 1:
		return store.IfRevision, NoRevision, false
	// present and absent at once, or at no revision that there is
	case none != nil, !match.Any && len(match.Revisions) == 0:
		return store.IfRevision, NoRevision, true
	case match.Any:
		return store.IfPresent, 0, true
	}
	return store.IfRevision, match.Revisions[0], true
}

// UnmetCondition says which condition does not hold, why, and what to do. It names no header, since
// conditions also come from lines of a batch. present is the key's revision, 0 if it is absent.
func (r *Request) UnmetCondition(present store.Revision) string {
	there := "the key is absent"
	if present != 0 {
		there = fmt.Sprintf("the key is at revision %d", present)
	}
	switch {
	case r.Condition == store.IfAbsent:
		return there + ", and was to be created only if absent: read it, or write without this condition to replace it"
	case r.Conditions.Match != nil && r.Conditions.Match.Impossible:
		return there + ", and the condition names a tag that no key can have: " + TagForms
	case r.Conditions.NoneMatch != nil && !r.Conditions.NoneMatchHolds(present):
		return there + ", and was to be written only if not: read it and decide again"
	case r.wantedRevision() != 0:
		return fmt.Sprintf("%s, not at revision %d: read it and decide again", there, r.wantedRevision())
	case r.Conditions.Match != nil && !r.Conditions.Match.Any:
		return there + ", not at one that the condition names: read it and decide again (weak tags, W/, match only in If-None-Match)"
	case r.Operation == Put:
		return there + ", and was to be updated only if present: a put without this condition creates it"
	}
	return there
}

// wantedRevision is the revision that the condition names; 0 if it does not name exactly one.
func (r *Request) wantedRevision() store.Revision {
	if match := r.Conditions.Match; match != nil {
		if len(match.Revisions) == 1 {
			return match.Revisions[0]
		}
		return 0
	}
	return r.Revision
}
