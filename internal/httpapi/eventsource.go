package httpapi

import (
	"net/http"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/wire"
)

// A browser's EventSource cannot set headers, and never connects again after a status other than
// 200 (WHATWG, HTML Living Standard, 9.2.2).

// tokenParameter has the token of a watch in its URL, as in RFC 6750, 2.3.
const tokenParameter = "access_token"

// tokenOfURL returns "" unless the request is a watch with a token in its URL.
func tokenOfURL(req *http.Request) string {
	if req.URL.Path != wire.PathWatch {
		return ""
	}
	return req.URL.Query().Get(tokenParameter)
}

// eventSourceShouldRetry reports whether an EventSource has sent the request, and the error is
// temporary.
func eventSourceShouldRetry(req *http.Request, failed *wire.Error) bool {
	status := wire.Codes[failed.Code].Status
	isTemporary := status >= http.StatusInternalServerError || status == http.StatusTooManyRequests || status == http.StatusMisdirectedRequest
	return isTemporary && wire.IsOfEventSource(req) && (req.URL.Path == wire.PathWatch || req.URL.Path == pathOverview)
}

// failAsEvent replies with a stream that has only the event "end".
func failAsEvent(w http.ResponseWriter, failed *wire.Error) {
	out := httpio.NewEventStream(w)
	w.Header().Set(wire.HeaderOutcome, string(failed.Outcome()))
	_ = out.Event(wire.EventEnd, "", failed.Problem())
	_ = out.Flush() // an error: the client has disconnected
}
