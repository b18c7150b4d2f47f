package httpapi

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

// keyMethods are the methods of a key's path, for the header Allow.
const keyMethods = "GET, HEAD, PUT, DELETE, POST"

// parseRequest reads everything but the value. The path as it was sent must begin
// with wire.PathKey. Errors are *wire.Error, with a detail that says what to do.
func parseRequest(r *http.Request) (kv.Request, error) {
	var req kv.Request
	path := r.URL.Path
	switch r.Method {
	case http.MethodPost:
		var err error
		if path, req.Operation, err = cutAction(path); err != nil {
			return req, err
		}
		if r.ContentLength != 0 { // otherwise "curl -d by=5" would silently add 1 instead of 5
			return req, wire.Invalid("a POST to a key takes no body: give parameters in the URL, " +
				"as in /increment?by=5 or /expiry?ttl=30s; to store a value use PUT")
		}
	case http.MethodGet:
		req.Operation = kv.Get
	case http.MethodHead:
		req.Operation = kv.Head
	case http.MethodPut:
		req.Operation = kv.Put
	case http.MethodDelete:
		req.Operation = kv.Delete
	default:
		return req, methodNotAllowed(r.Method, keyMethods)
	}
	key, err := keyOf(path)
	if err != nil {
		return req, err
	}
	req.Key = key
	if err := parseKeyQuery(r.URL.RawQuery, &req); err != nil {
		return req, err
	}
	if err := parseConditions(r.Header, &req); err != nil {
		return req, err
	}
	if req.Operation.Reads() {
		return req, nil
	}
	req.Retry, err = retryOf(r.Header)
	return req, err
}

// cutAction splits the path of a POST into the path of the key and the operation that its last
// segment names.
func cutAction(path string) (rest string, op kv.Operation, err error) {
	for _, action := range []kv.Operation{kv.Increment, kv.SetExpiry} {
		rest, found := strings.CutSuffix(path, "/"+action.String())
		if found && strings.HasPrefix(rest, wire.PathKey) {
			return rest, action, nil
		}
	}
	return "", 0, wire.Errorf(wire.CodeMethodNotAllowed,
		"POST needs /increment or /expiry after the key: to store a value use PUT")
}

// keyOf takes the key from the path. The path is not cleaned: "a//b" and ".." are keys like others.
func keyOf(path string) ([]byte, error) {
	key, found := strings.CutPrefix(path, wire.PathKey)
	if !found {
		return nil, wire.Invalid("the path does not begin with " + wire.PathKey)
	}
	return []byte(key), kv.CheckKey(len(key))
}

// hasRetryHeader reports whether a request has a write id or an idempotency key.
func hasRetryHeader(h http.Header) bool {
	return len(h[wire.HeaderWriteID])+len(h[wire.HeaderIdempotencyKey]) > 0
}

// retryOf parses the write id or the idempotency key of a request.
func retryOf(h http.Header) (retry kv.Retry, err error) {
	ids, keys := h[wire.HeaderWriteID], h[wire.HeaderIdempotencyKey]
	switch {
	case len(ids)+len(keys) > 1:
		return retry, wire.Invalid("there is more than one %s or %s: send only one of these headers, once",
			wire.HeaderIdempotencyKey, wire.HeaderWriteID)
	case len(ids) == 1:
		retry.WriteID, err = wire.ParseWriteID(ids[0])
	case len(keys) == 1:
		retry.IdempotencyKey, err = wire.ParseIdempotencyKey(keys[0])
	}
	if err != nil {
		return retry, wire.Invalid("%v", err)
	}
	return retry, nil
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
	values, err := httpio.ParseQuery(raw, "a read of a key", "consistency", "max_stale")
	if err != nil {
		return err
	}
	req.Consistency, req.MaxStale, err = parseConsistency(values)
	return err
}

func parseWriteQuery(raw string, req *kv.Request) error {
	var known []string
	switch req.Operation {
	case kv.Put, kv.SetExpiry:
		known = []string{"ttl", "expires_at"}
	case kv.Increment:
		known = []string{"by", "min", "max", "ttl", "expires_at"}
	}
	values, err := httpio.ParseQuery(raw, "this write of a key", known...)
	if err != nil {
		return err
	}
	if err := parseExpiry(values, req); err != nil {
		return err
	}
	return parseIncrement(values, req)
}

// parseExpiry reads the parameters ttl and expires_at.
func parseExpiry(values url.Values, req *kv.Request) (err error) {
	ttl := values.Get("ttl")
	switch {
	case values.Has("ttl") && values.Has("expires_at"):
		return wire.Invalid("ttl and expires_at exclude each other: give one")
	case values.Has("expires_at"):
		// The + of a time zone offset arrives as a space unless it was percent-encoded.
		if req.ExpiresAt, err = wire.ParseDeadline(strings.ReplaceAll(values.Get("expires_at"), " ", "+")); err != nil {
			return wire.Invalid("%v", err)
		}
	case req.Operation == kv.SetExpiry && ttl == "":
		return wire.Invalid("ttl is missing: give how long the key lives from now on, such as ttl=30s, or ttl=none, " +
			"or a time as expires_at")
	case req.Operation == kv.SetExpiry && ttl == "none":
	case values.Has("ttl"):
		req.TTL, err = parseTTL(ttl)
	}
	return err
}

// parseTTL parses a time to live. It rounds up to whole milliseconds, which is the unit of the
// state machine.
func parseTTL(text string) (time.Duration, error) {
	ttl, err := wire.ParseDuration(text)
	if err != nil {
		return 0, wire.Invalid("ttl %s is not a duration: use one such as 30s, 10m, 24h or 7d", kv.Quote(text))
	}
	if err := checkTTL(ttl); err != nil {
		return 0, err
	}
	return (ttl + time.Millisecond - 1).Truncate(time.Millisecond), nil
}

func checkTTL(ttl time.Duration) error {
	if ttl < wire.MinTTL || ttl > wire.MaxTTL {
		return wire.Invalid("the time to live is %s: use one from %s to %d days",
			ttl, wire.MinTTL, wire.MaxTTL/(24*time.Hour))
	}
	return nil
}

// parseConsistency reads the parameters consistency and max_stale. Without them a read is
// linearizable.
func parseConsistency(values url.Values) (wire.Consistency, time.Duration, error) {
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
		return "", 0, wire.Invalid("consistency %s is unknown: use linearizable (the default), bounded or stale",
			kv.Quote(string(consistency)))
	}
	if !values.Has("max_stale") {
		return "", 0, wire.Invalid("consistency=bounded needs max_stale, a duration such as 500ms")
	}
	bound, err := wire.ParseDuration(values.Get("max_stale"))
	if err != nil || bound <= 0 {
		return "", 0, wire.Invalid("max_stale %s is not a duration above zero: use one such as 500ms or 2s",
			kv.Quote(values.Get("max_stale")))
	}
	return consistency, bound, nil
}
