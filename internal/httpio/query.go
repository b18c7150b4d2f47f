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
