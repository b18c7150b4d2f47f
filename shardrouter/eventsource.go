package shardrouter

import (
	"net/http"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/wire"
)

// A browser's EventSource cannot set headers, and never connects again after a status other than
// 200 (WHATWG, HTML Living Standard, 9.2.2).

// tokenParameter has the token of a watch in its URL, as in RFC 6750, 2.3.
const tokenParameter = "access_token"

// withTokenOfURL returns the request with the token of its URL as a header.
func withTokenOfURL(req *http.Request) *http.Request {
	if req.URL.Path != wire.PathWatch {
		return req
	}
	if token := req.URL.Query().Get(tokenParameter); token != "" {
		req = req.Clone(req.Context())
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return req
}

// mayBeInURL returns an error unless the caller's token can only read.
func (c *caller) mayBeInURL() error {
	if c == nil || !c.rights.Admin && len(c.rights.Write) == 0 {
		return nil
	}
	return wire.Errorf(wire.CodeForbidden, "%s takes only tokens that cannot write, because proxies log URLs: create one with 'kvorum token create NAME --read PREFIX'", tokenParameter)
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
