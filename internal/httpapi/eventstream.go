package httpapi

import (
	"encoding/json"
	"net/http"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
)

const eventBuffer = 4 << 10 // bytes

// eventStream writes server-sent events. Nothing is sent before Flush.
type eventStream struct{ httpio.Buffer }

// newEventStream begins the reply, with status 200.
func newEventStream(w http.ResponseWriter) *eventStream {
	h := w.Header()
	h.Set("Content-Type", wire.MediaTypeEvents+wire.CharsetUTF8)
	h.Set("X-Accel-Buffering", "no") // nginx would hold events back
	h.Set(wire.HeaderOutcome, string(wire.Applied))
	return &eventStream{httpio.NewBuffer(w, eventBuffer)}
}

// Event writes one event with data encoded as JSON. If id is "", the client keeps the id of the
// previous event. Large values are encoded in pieces, because otherwise every watcher that stops
// reading would keep a whole encoded copy in memory.
func (s *eventStream) Event(event, id string, data any) error {
	if change, ok := data.(wire.KeyEvent); ok && change.IsLarge() {
		s.begin(event, id)
		if _, err := change.WriteTo(s.Writer); err != nil {
			return err
		}
		return s.WriteByte('\n')
	}
	text, err := json.Marshal(data)
	if err != nil {
		return err
	}
	s.begin(event, id)
	_, _ = s.Write(text)
	_, err = s.WriteString("\n\n")
	return err
}

// begin writes the part of an event that precedes its data. Errors can be ignored here, because the
// buffer returns its first error again on later writes.
func (s *eventStream) begin(event, id string) {
	_, _ = s.WriteString("event: " + event + "\n")
	if id != "" {
		_, _ = s.WriteString("id: " + id + "\n")
	}
	_, _ = s.WriteString("data: ")
}

// ID sends a new event id without an event. It also serves as a heartbeat.
func (s *eventStream) ID(id string) error {
	_, err := s.WriteString("id: " + id + "\n\n")
	return err
}

// The code below supports a browser's EventSource, which cannot set headers and never reconnects
// after a status other than 200 (WHATWG, HTML Living Standard, 9.2.2).

// tokenParameter is the query parameter that carries the token of a watch, as in RFC 6750, 2.3.
const tokenParameter = "access_token"

// tokenOfURL returns the token in the URL of a watch request. For all other requests it returns "".
func tokenOfURL(req *http.Request) string {
	if req.URL.Path != wire.PathWatch {
		return ""
	}
	return req.URL.Query().Get(tokenParameter)
}

// eventSourceShouldRetry reports whether the request came from an EventSource and the error is
// temporary. Such an error is sent as an event with status 200, so that the EventSource reconnects.
func eventSourceShouldRetry(req *http.Request, failed *wire.Error) bool {
	status := wire.Codes[failed.Code].Status
	isTemporary := status >= http.StatusInternalServerError || status == http.StatusTooManyRequests ||
		status == http.StatusMisdirectedRequest
	return isTemporary && wire.IsOfEventSource(req) && (req.URL.Path == wire.PathWatch || req.URL.Path == pathOverview)
}

// failAsEvent replies with a stream that has only the event "end".
func failAsEvent(w http.ResponseWriter, failed *wire.Error) {
	out := newEventStream(w)
	w.Header().Set(wire.HeaderOutcome, string(failed.Outcome()))
	_ = out.Event(wire.EventEnd, "", failed.Problem())
	_ = out.Flush() // an error means that the client has disconnected
}
