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
	match, noneMatch := h["If-Match"], h["If-None-Match"]
	if !req.Operation.Reads() {
		req.Condition, req.Revision, err = parseWriteCondition(match, noneMatch)
		return err
	}
	if len(match) > 0 { // tags are compared strongly: a weak tag matches nothing
		if req.ReadConditions.Match, err = parseTags("If-Match", match, false); err != nil {
			return err
		}
	}
	if len(noneMatch) > 0 {
		req.ReadConditions.NoneMatch, err = parseTags("If-None-Match", noneMatch, true)
	}
	return err
}

// writeConditions tells a client which conditions a write can have.
const writeConditions = `a write takes one condition: If-Match with one revision in double quotes, such as "12"; ` +
	`If-Match: * (the key is present); or If-None-Match: * (the key is absent)`

// parseWriteCondition turns the header lines of a write into the one condition that the state
// machine checks. It refuses everything else, so that no part of a condition is ignored.
func parseWriteCondition(match, noneMatch []string) (store.Condition, store.Revision, error) {
	switch {
	case len(match)+len(noneMatch) == 0:
		return store.Always, 0, nil
	case len(match)+len(noneMatch) > 1:
		return 0, 0, wire.Invalid("there is more than one If-Match or If-None-Match header: %s", writeConditions)
	case len(noneMatch) == 1 && noneMatch[0] == "*":
		return store.IfAbsent, 0, nil
	case len(noneMatch) == 1:
		return 0, 0, wire.Invalid("If-None-Match is not *: %s", writeConditions)
	case match[0] == "*":
		return store.IfPresent, 0, nil
	case match[0] == "":
		return 0, 0, wire.Invalid("If-Match names no tag: %s", writeConditions)
	}
	tag, isWeak, rest, ok := cutTag(match[0])
	if !ok {
		return 0, 0, wire.Invalid("If-Match is not understood as a tag in double quotes: %s", writeConditions)
	}
	if rest != "" {
		return 0, 0, wire.Invalid("If-Match is a list of tags: %s", writeConditions)
	}
	revision, known := revisionOf(tag)
	if isWeak || !known { // such a tag matches nothing: RFC 9110, 13.1.1
		revision = kv.NoRevision
	}
	return store.IfRevision, revision, nil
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
			return nil, wire.Invalid("%s is not understood as tags in double quotes: %s", name, kv.TagForms)
		}
		text = rest
		if revision, known := revisionOf(tag); known && (weak || !isWeak) {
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

// revisionOf returns the revision that an entity tag stands for. It reports false for a tag that
// the server never issues. Tags are compared as text, so "007" does not stand for revision 7.
func revisionOf(tag string) (store.Revision, bool) {
	number, err := strconv.ParseUint(tag, 10, 64)
	return store.Revision(number), err == nil && tag[0] != '0' && number != uint64(kv.NoRevision)
}
