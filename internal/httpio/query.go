package httpio

import (
	"net/url"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// ParseQuery parses a query string. It returns an error for a parameter that is not in known or is
// given more than once. The argument what describes the request in error messages, for example "a
// listing".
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
			return nil, wire.Invalid("query parameter %s is unknown: %s takes %s",
				kv.Quote(name), what, strings.Join(known, ", "))
		case len(given) > 1:
			return nil, wire.Invalid("query parameter %s was given %d times: give it once", name, len(given))
		}
	}
	return values, nil
}

// ParseBool reads a parameter that must be "true" or "false". An absent parameter is false.
func ParseBool(values url.Values, name string) (bool, error) {
	given := values.Get(name)
	if values.Has(name) && given != "true" && given != "false" {
		return false, wire.Invalid("%s must be true or false", name)
	}
	return given == "true", nil
}
