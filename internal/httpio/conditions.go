package httpio

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

const tagForms = `use * (any revision), or revisions in double quotes as the header ETag gives them, such as "12"`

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

// noRevision is a revision that no key reaches.
const noRevision store.Revision = math.MaxUint64

// forMachine gives the one condition of the store's machine that means the same. If there is none,
// single is false, and the condition returned never holds.
func (c *Conditions) forMachine() (condition store.Condition, revision store.Revision, single bool) {
	match, none := c.Match, c.NoneMatch
	switch {
	case match == nil && none == nil:
		return store.Always, 0, true
	case match == nil && none.Any:
		return store.IfAbsent, 0, true
	case none != nil && !none.Any, match != nil && len(match.Revisions) > 1:
		return store.IfRevision, noRevision, false
	// present and absent at once, or at no revision that there is
	case none != nil, !match.Any && len(match.Revisions) == 0:
		return store.IfRevision, noRevision, true
	case match.Any:
		return store.IfPresent, 0, true
	}
	return store.IfRevision, match.Revisions[0], true
}

// parseConditions reads If-Match and If-None-Match.
func parseConditions(h http.Header, req *Request) (err error) {
	match, none := h["If-Match"], h["If-None-Match"]
	if len(match) == 0 && len(none) == 0 {
		return nil
	}
	c := &req.Conditions
	if len(match) > 0 { // tags are compared strongly: a weak one matches nothing
		if c.Match, err = parseTags("If-Match", match, false); err != nil {
			return err
		}
	}
	if len(none) > 0 {
		if c.NoneMatch, err = parseTags("If-None-Match", none, true); err != nil {
			return err
		}
	}
	if req.Operation.Reads() {
		return nil
	}
	if c.NoneMatch != nil && c.NoneMatch.Impossible {
		return wire.Invalid("If-None-Match names a tag that no key can have, so the write would depend on nothing: %s", tagForms)
	}
	var single bool
	req.Condition, req.Revision, single = c.forMachine()
	req.NeedsRead = !single
	return nil
}

// parseTags reads * or a list of entity tags, on one line or more. With weak, weak tags (W/) count
// like others.
func parseTags(name string, lines []string, weak bool) (*Tags, error) {
	text := lines[0]
	if len(lines) > 1 {
		text = strings.Join(lines, ",")
	}
	if text == "*" {
		return &Tags{Any: true}, nil
	}
	tags := &Tags{}
	for found := false; ; found = true {
		text = strings.TrimLeft(text, " \t,") // a list may have empty elements
		if text == "" && !found {
			return nil, wire.Invalid("%s names no tag: %s, or leave it out", name, tagForms)
		}
		if text == "" {
			break
		}
		tag, isWeak, rest, ok := cutTag(text)
		if !ok {
			return nil, wire.Invalid("%s: %s is not understood: %s", name, Quote(text), tagForms)
		}
		text = rest
		revision, known := revisionOf(tag)
		if tags.Impossible = tags.Impossible || !known; known && (weak || !isWeak) {
			tags.Revisions = append(tags.Revisions, revision)
		}
	}
	slices.Sort(tags.Revisions)
	tags.Revisions = slices.Compact(tags.Revisions)
	return tags, nil
}

// cutTag takes an entity tag from the front of a list: RFC 9110, 8.8.3.
func cutTag(text string) (tag string, weak bool, rest string, ok bool) {
	text, weak = strings.CutPrefix(text, "W/")
	if text == "" || text[0] != '"' {
		return "", weak, "", false
	}
	tag, rest, ok = strings.Cut(text[1:], `"`)
	rest = strings.TrimLeft(rest, " \t")
	bad := func(r rune) bool { return r <= ' ' || r == 0x7f }
	return tag, weak, rest, ok && !strings.ContainsFunc(tag, bad) && (rest == "" || rest[0] == ',')
}

// revisionOf gives the revision that a tag stands for; false if the server never gives such a tag.
// Tags are compared as text, so "007" stands for no revision.
func revisionOf(tag string) (store.Revision, bool) {
	number, err := strconv.ParseUint(tag, 10, 64)
	return store.Revision(number), err == nil && tag[0] != '0' && number != uint64(noRevision)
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
		return there + ", and the condition names a tag that no key can have: " + tagForms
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
