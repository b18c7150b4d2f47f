package httpio

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// ParseQuery parses a query string. Parameters that are not in known, or given twice, are errors,
// in which what names the request.
func ParseQuery(raw, what string, known ...string) (url.Values, error) {
	if raw == "" {
		return nil, nil
	}
	values, err := url.ParseQuery(raw)
	if err != nil {
		return nil, wire.Invalid("the query string is malformed (%v): percent-encode names and values", err)
	}
	for name, given := range values {
		switch {
		case !slices.Contains(known, name) && len(known) == 0:
			return nil, wire.Invalid("query parameter %s is unknown: %s takes none", kv.Quote(name), what)
		case !slices.Contains(known, name):
			return nil, wire.Invalid("query parameter %s is unknown: %s takes %s", kv.Quote(name), what, strings.Join(known, ", "))
		case len(given) > 1:
			return nil, wire.Invalid("query parameter %s was given %d times: give it once", name, len(given))
		}
	}
	return values, nil
}

func parseKeyQuery(raw string, req *kv.Request) error {
	req.Consistency = wire.Linearizable
	if req.Operation == kv.Increment {
		req.Step = 1
	}
	if raw == "" && req.Operation != kv.SetExpiry {
		return nil
	}
	if !req.Operation.Reads() {
		return parseWriteQuery(raw, req)
	}
	values, err := ParseQuery(raw, "a read of a key", "consistency", "max_stale")
	if err != nil {
		return err
	}
	req.Consistency, req.MaxStale, err = ParseConsistency(values)
	return err
}

func parseWriteQuery(raw string, req *kv.Request) error {
	var known []string
	switch req.Operation {
	case kv.Put, kv.SetExpiry:
		known = []string{"ttl", "expires_at"}
	case kv.Increment:
		known = []string{"by", "ttl", "expires_at"}
	}
	values, err := ParseQuery(raw, "this write of a key", known...)
	if err != nil {
		return err
	}
	if err := parseExpiry(values, req); err != nil {
		return err
	}
	if values.Has("by") {
		if req.Step, err = strconv.ParseInt(values.Get("by"), 10, 64); err != nil {
			return wire.Invalid("by %s is not a whole number of 64 bits, such as 5 or -1", kv.Quote(values.Get("by")))
		}
	}
	return nil
}

// parseExpiry reads the parameters ttl and expires_at.
func parseExpiry(values url.Values, req *kv.Request) (err error) {
	ttl := values.Get("ttl")
	switch {
	case values.Has("ttl") && values.Has("expires_at"):
		return wire.Invalid("ttl and expires_at exclude each other: give one")
	case values.Has("expires_at"):
		// The + of a zone arrives as a space unless it was percent-encoded.
		if req.ExpiresAt, err = wire.ParseDeadline(strings.ReplaceAll(values.Get("expires_at"), " ", "+")); err != nil {
			return wire.Invalid("%v", err)
		}
	case req.Operation == kv.SetExpiry && ttl == "":
		return wire.Invalid("ttl is missing: give how long the key lives from now on, such as ttl=30s, or ttl=none, or a time as expires_at")
	case req.Operation == kv.SetExpiry && ttl == "none":
	case values.Has("ttl"):
		req.TTL, err = parseTTL(ttl)
	}
	return err
}

// parseTTL reads a time to live. The machine counts whole ms, so a part of one is rounded up.
func parseTTL(text string) (time.Duration, error) {
	ttl, err := time.ParseDuration(text)
	if err != nil {
		return 0, wire.Invalid("ttl %s is not a duration: use one such as 30s, 10m or 24h", kv.Quote(text))
	}
	if err := checkTTL(ttl); err != nil {
		return 0, err
	}
	return (ttl + time.Millisecond - 1).Truncate(time.Millisecond), nil
}

func checkTTL(ttl time.Duration) error {
	if ttl < wire.MinTTL || ttl > wire.MaxTTL {
		return wire.Invalid("the time to live is %s: use one from %s to %d days", ttl, wire.MinTTL, wire.MaxTTL/(24*time.Hour))
	}
	return nil
}

// ParseConsistency reads the parameters consistency and max_stale. Without them a read is
// linearizable.
func ParseConsistency(values url.Values) (wire.Consistency, time.Duration, error) {
	consistency := wire.Linearizable
	if values.Has("consistency") {
		consistency = wire.Consistency(values.Get("consistency"))
	}
	switch consistency {
	case wire.Linearizable, wire.Stale:
		if values.Has("max_stale") {
			return "", 0, wire.Invalid("max_stale goes with consistency=bounded only: add that, or leave max_stale out")
		}
		return consistency, 0, nil
	case wire.Bounded:
	default:
		return "", 0, wire.Invalid("consistency %s is unknown: use linearizable (the default), bounded or stale", kv.Quote(string(consistency)))
	}
	if !values.Has("max_stale") {
		return "", 0, wire.Invalid("consistency=bounded needs max_stale, a duration such as 500ms")
	}
	bound, err := time.ParseDuration(values.Get("max_stale"))
	if err != nil || bound <= 0 {
		return "", 0, wire.Invalid("max_stale %s is not a duration above zero: use one such as 500ms or 2s", kv.Quote(values.Get("max_stale")))
	}
	return consistency, bound, nil
}

// ReadQuery is the reverse of ParseConsistency, for a request to another node.
func ReadQuery(consistency wire.Consistency, maxStale time.Duration) url.Values {
	values := url.Values{"consistency": {string(consistency)}}
	if consistency == wire.Bounded {
		values.Set("max_stale", maxStale.String())
	}
	return values
}

// ParsePollQuery reads the parameters of a long poll: after (a version or term) and wait (a
// duration).
func ParsePollQuery(req *http.Request, what string) (after uint64, wait time.Duration, err error) {
	values, err := ParseQuery(req.URL.RawQuery, what, "after", "wait")
	if err != nil {
		return 0, 0, err
	}
	if text := values.Get("after"); text != "" {
		if after, err = strconv.ParseUint(text, 10, 64); err != nil {
			return 0, 0, wire.Invalid("after %s is not a number", kv.Quote(text))
		}
	}
	if text := values.Get("wait"); text != "" {
		if wait, err = time.ParseDuration(text); err != nil || wait < 0 {
			return 0, 0, wire.Invalid("wait %s is not a duration such as 20s", kv.Quote(text))
		}
	}
	return after, wait, nil
}
