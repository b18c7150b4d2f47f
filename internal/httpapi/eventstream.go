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

// Event writes one event with data as JSON. id may be "": then the last one stays in force.
// Large values are encoded piece by piece: otherwise each watcher that does not read holds a copy.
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

// begin writes an event up to its data. The buffer keeps the first error.
func (s *eventStream) begin(event, id string) {
	_, _ = s.WriteString("event: " + event + "\n")
	if id != "" {
		_, _ = s.WriteString("id: " + id + "\n")
	}
	_, _ = s.WriteString("data: ")
}

// ID tells a new id without an event. It also shows that the connection is alive.
func (s *eventStream) ID(id string) error {
	_, err := s.WriteString("id: " + id + "\n\n")
	return err
}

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
	out := newEventStream(w)
	w.Header().Set(wire.HeaderOutcome, string(failed.Outcome()))
	_ = out.Event(wire.EventEnd, "", failed.Problem())
	_ = out.Flush() // an error: the client has disconnected
}
