package wire

import "net/http"

const (
	// CharsetUTF8 follows the media type of each reply that is text. Without it some clients guess,
	// or assume Latin-1.
	CharsetUTF8 = "; charset=utf-8"
	// MediaTypeEvents is the media type of server-sent events (WHATWG HTML Living Standard, 9.2).
	MediaTypeEvents = "text/event-stream"
	// MediaTypeProblem is the media type of a Problem.
	MediaTypeProblem = "application/problem+json"
)

// IsOfEventSource reports whether a request looks like those of a browser's EventSource.
func IsOfEventSource(req *http.Request) bool {
	return req.Method == http.MethodGet && req.Header.Get("Accept") == MediaTypeEvents
}
