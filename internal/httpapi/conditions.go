package httpapi

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// parseConditions reads If-Match and If-None-Match.
func parseConditions(h http.Header, req *kv.Request) (err error) {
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
		return wire.Invalid("If-None-Match names a tag that no key can have, so the write would depend on nothing: %s", kv.TagForms)
	}
	var single bool
	req.Condition, req.Revision, single = c.ForStateMachine()
	req.NeedsRead = !single
	return nil
}

// parseTags reads * or a list of entity tags, on one line or more. With weak, weak tags (W/) count
// like others.
func parseTags(name string, lines []string, weak bool) (*kv.Tags, error) {
	text := lines[0]
	if len(lines) > 1 {
		text = strings.Join(lines, ",")
	}
	if text == "*" {
		return &kv.Tags{Any: true}, nil
	}
	tags := &kv.Tags{}
	for found := false; ; found = true {
		text = strings.TrimLeft(text, " \t,") // a list may have empty elements
		if text == "" && !found {
			return nil, wire.Invalid("%s names no tag: %s, or leave it out", name, kv.TagForms)
		}
		if text == "" {
			break
		}
		tag, isWeak, rest, ok := cutTag(text)
		if !ok {
			return nil, wire.Invalid("%s: %s is not understood: %s", name, kv.Quote(text), kv.TagForms)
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
	return store.Revision(number), err == nil && tag[0] != '0' && number != uint64(kv.NoRevision)
}
