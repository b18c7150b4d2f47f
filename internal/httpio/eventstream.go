package httpio

import (
	"bufio"
	"encoding/json"
	"net/http"

	"github.com/kvorum/kvorum/wire"
)

const eventBuffer = 4 << 10 // bytes

// EventStream writes server-sent events. Nothing is sent before Flush.
type EventStream struct {
	out  *bufio.Writer
	sink deadlineWriter
}

// NewEventStream begins the reply, with status 200.
func NewEventStream(w http.ResponseWriter) *EventStream {
	h := w.Header()
	h.Set("Content-Type", wire.MediaTypeEvents+wire.CharsetUTF8)
	h.Set("X-Accel-Buffering", "no") // nginx would hold events back
	h.Set(wire.HeaderOutcome, string(wire.Applied))
	s := &EventStream{sink: deadlineWriter{w, http.NewResponseController(w)}}
	s.out = bufio.NewWriterSize(s.sink, eventBuffer)
	return s
}

// Event writes one event with data as JSON. id may be "": then the last one stays in force.
// Large values are encoded piece by piece: otherwise each watcher that does not read holds a copy.
func (s *EventStream) Event(event, id string, data any) error {
	if change, ok := data.(wire.KeyEvent); ok && change.IsLarge() {
		s.begin(event, id)
		if _, err := change.WriteTo(s.out); err != nil {
			return err
		}
		return s.out.WriteByte('\n')
	}
	text, err := json.Marshal(data)
	if err != nil {
		return err
	}
	s.begin(event, id)
	_, _ = s.out.Write(text)
	_, err = s.out.WriteString("\n\n")
	return err
}

// begin writes an event up to its data. s.out keeps the first error.
func (s *EventStream) begin(event, id string) {
	_, _ = s.out.WriteString("event: " + event + "\n")
	if id != "" {
		_, _ = s.out.WriteString("id: " + id + "\n")
	}
	_, _ = s.out.WriteString("data: ")
}

// ID tells a new id without an event. It also shows that the connection is alive.
func (s *EventStream) ID(id string) error {
	_, err := s.out.WriteString("id: " + id + "\n\n")
	return err
}

// Flush sends everything that was written so far. An error means that the client has disconnected,
// or reads nothing.
func (s *EventStream) Flush() error {
	if err := s.out.Flush(); err != nil {
		return err
	}
	return s.sink.finish()
}
