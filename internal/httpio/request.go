package httpio

import (
	"net/http"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// KeyPath is the path of keys. Everything after it, percent-decoded, is the key, byte for byte.
const KeyPath = wire.PathKey

// KeyMethods are the methods of a key's path, for the header Allow.
const KeyMethods = "GET, HEAD, PUT, DELETE, POST"

// ParseRequest reads everything but the value and the session. The path as it was sent must begin
// with KeyPath. Errors are *wire.Error, with a detail that says what to do.
func ParseRequest(r *http.Request) (kv.Request, error) {
	var req kv.Request
	path := r.URL.Path
	switch r.Method {
	case http.MethodPost:
		var err error
		if path, req.Operation, err = cutAction(path); err != nil {
			return req, err
		}
		if r.ContentLength != 0 { // curl -d by=5 would otherwise add 1
			return req, wire.Invalid("a POST to a key takes no body: give parameters in the URL, as in /increment?by=5 or /expiry?ttl=30s; to store a value use PUT")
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
		return req, methodNotAllowed(r.Method, KeyMethods)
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
	if req.Operation == kv.Get {
		req.Range, req.IfRange = rangeOf(r.Header)
	}
	if req.Operation.Reads() {
		return req, nil
	}
	req.IdempotencyKey, err = idempotencyKeyOf(r.Header)
	if err == nil && req.NeedsRead && req.IdempotencyKey != "" {
		return req, wire.Invalid("with an Idempotency-Key a condition names one revision, or *: what decides among several is not remembered")
	}
	return req, err
}

// cutAction takes the last part of a path, which says what a POST does to the key before it.
func cutAction(path string) (rest string, op kv.Operation, err error) {
	for _, action := range []kv.Operation{kv.Increment, kv.SetExpiry} {
		rest, found := strings.CutSuffix(path, "/"+action.String())
		if found && strings.HasPrefix(rest, KeyPath) {
			return rest, action, nil
		}
	}
	return "", 0, wire.Errorf(wire.CodeMethodNotAllowed, "POST needs /increment or /expiry after the key: to store a value use PUT")
}

// keyOf takes the key from the path. The path is not cleaned: "a//b" and ".." are keys like others.
func keyOf(path string) ([]byte, error) {
	key, found := strings.CutPrefix(path, KeyPath)
	if !found {
		return nil, wire.Invalid("the path does not begin with " + KeyPath)
	}
	return []byte(key), checkKey(len(key))
}

func checkKey(size int) error {
	switch {
	case size == 0:
		return wire.Invalid("the key is empty: put a key of 1 to %d bytes, percent-encoded, after %s", wire.MaxKeyBytes, KeyPath)
	case size > wire.MaxKeyBytes:
		return wire.Errorf(wire.CodeKeyTooLong, "the key has %d bytes: use at most %d", size, wire.MaxKeyBytes)
	}
	return nil
}

func idempotencyKeyOf(h http.Header) (string, error) {
	given := h[wire.HeaderIdempotencyKey]
	if len(given) == 0 {
		return "", nil
	}
	if len(given) > 1 {
		return "", wire.Invalid("there is more than one Idempotency-Key: send one")
	}
	key, err := wire.ParseIdempotencyKey(given[0])
	if err != nil {
		return "", wire.Invalid("%v", err)
	}
	return key, nil
}

// CheckIdempotencyKey returns a *wire.Error unless key is a valid idempotency key.
func CheckIdempotencyKey(key string) error {
	if err := wire.CheckIdempotencyKey(key); err != nil {
		return wire.Invalid("%v", err)
	}
	return nil
}

// tooLarge is the error for a value of size bytes (-1: not known).
func tooLarge(size, limit int64) error {
	if size < 0 {
		return wire.Errorf(wire.CodeValueTooLarge, "the value has more than %d bytes, the limit of this server", limit)
	}
	return wire.Errorf(wire.CodeValueTooLarge, "the value has %d bytes: the limit of this server is %d", size, limit)
}

// Allow returns an error and sets the header Allow unless the request has one of these methods,
// separated by commas. GET allows HEAD, too: net/http leaves out the body.
func Allow(w http.ResponseWriter, r *http.Request, methods string) error {
	allowed := strings.Replace(methods, http.MethodGet, "GET, HEAD", 1)
	if slices.Contains(strings.Split(allowed, ", "), r.Method) {
		return nil
	}
	w.Header()["Allow"] = []string{allowed}
	return methodNotAllowed(r.Method, allowed)
}

func methodNotAllowed(method, allowed string) error {
	return wire.Errorf(wire.CodeMethodNotAllowed, "%s is not allowed here: use %s", method, allowed)
}
