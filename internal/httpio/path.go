package httpio

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// TailOf is the rest of the decoded path after prefix. It may contain slashes.
func TailOf(u *url.URL, prefix string) (string, error) {
	tail, found := strings.CutPrefix(u.Path, prefix)
	if !found {
		return "", wire.Errorf(wire.CodeNoSuchPath, "there is no path %s", kv.Quote(u.Path))
	}
	return tail, nil
}

// Allow returns an error and sets the header Allow unless the request has one of these methods,
// separated by commas. GET allows HEAD, too: net/http leaves out the body.
func Allow(w http.ResponseWriter, r *http.Request, methods string) error {
	allowed := strings.Replace(methods, http.MethodGet, "GET, HEAD", 1)
	if slices.Contains(strings.Split(allowed, ", "), r.Method) {
		return nil
	}
	w.Header()["Allow"] = []string{allowed}
	return MethodNotAllowed(r.Method, allowed)
}

// MethodNotAllowed is the error of a request with another method than the allowed ones.
func MethodNotAllowed(method, allowed string) error {
	return wire.Errorf(wire.CodeMethodNotAllowed, "%s is not allowed here: use %s", method, allowed)
}
