package httpio

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// KeyRoute matches requests for keys. It looks at the path as it was sent, and is faster than mux's
// PathPrefix, which uses a regular expression.
func KeyRoute(req *http.Request, _ *mux.RouteMatch) bool {
	return strings.HasPrefix(req.URL.EscapedPath(), KeyPath)
}

// TailOf is the rest of the decoded path after prefix. It may contain slashes.
func TailOf(u *url.URL, prefix string) (string, error) {
	tail, found := strings.CutPrefix(u.Path, prefix)
	if !found {
		return "", wire.Errorf(wire.CodeNoSuchPath, "there is no path %s", kv.Quote(u.Path))
	}
	return tail, nil
}
