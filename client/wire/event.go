package wire

import "encoding/json"

// Kinds of events of a watch, in the field "event" of server-sent events.
const (
	EventPut     = "put"     // the key was written, or existed when the watch started
	EventDeleted = "deleted" // the key was deleted
	EventExpired = "expired" // the key's time to live was over, or its deadline has passed
	// EventReady means that the watcher's copy is current: all existing keys have been sent or,
	// after a resume, all missed changes. Its data is {}.
	EventReady = "ready"
	EventEnd   = "end" // the stream ends; its data is a Problem that says why
	// EventStale means that the watcher's copy may be outdated until the next EventReady. Nodes do
	// not send it; clients create it when they cannot resume a watch at once.
	EventStale = "stale"
)

// PathKey begins the path of each request for one key.
const PathKey = "/v1/kv/"

// PathWatch is where clients watch keys.
const PathWatch = "/v1/watch"

// KeyEvent is the data of an event of a key.
type KeyEvent struct {
	Entry           // without a value after deleted and expired
	HasValue bool   // true for a put event
	Previous *Entry // the previous value, if the watch asked for it; its Key is not set
}

// MarshalJSON writes keys and values as text if they are valid UTF-8, and otherwise in base64.
func (e KeyEvent) MarshalJSON() ([]byte, error) {
	j := struct {
		entryJSON
		Previous *entryJSON `json:"previous,omitempty"`
	}{entryJSON: e.withoutBytes()}
	j.Key, j.KeyBase64 = textOrBase64(e.Key)
	if e.HasValue {
		j.Value, j.ValueBase64 = textOrBase64(e.Value)
	}
	if e.Previous != nil {
		j.Previous = &entryJSON{Revision: e.Previous.Revision}
		j.Previous.Value, j.Previous.ValueBase64 = textOrBase64(e.Previous.Value)
	}
	return json.Marshal(j)
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (e *KeyEvent) UnmarshalJSON(b []byte) error {
	var j struct {
		entryJSON
		Previous *entryJSON `json:"previous"`
	}
	if err := json.Unmarshal(b, &j); err != nil {
		return err
	}
	*e = KeyEvent{HasValue: j.Value != nil || j.ValueBase64 != nil}
	var err error
	if e.Entry, err = j.entry(); err != nil || j.Previous == nil {
		return err
	}
	previous, err := j.Previous.entry()
	e.Previous = &previous
	return err
}
