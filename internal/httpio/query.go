package httpio

import (
	"net/url"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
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

// ParseBool reads a parameter that is true or false. One that is not given is false.
func ParseBool(values url.Values, name string) (bool, error) {
	given := values.Get(name)
	if values.Has(name) && given != "true" && given != "false" {
		return false, wire.Invalid("%s must be true or false", name)
	}
	return given == "true", nil
}
