package httpio

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
)

// WriteJSON replies with body as JSON, with status 200 and outcome applied.
func WriteJSON(w http.ResponseWriter, body any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return wire.Errorf(wire.CodeInternal, "the reply could not be written: %v", err)
	}
	h := w.Header()
	h.Set("Content-Type", "application/json"+wire.CharsetUTF8)
	h.Set(wire.HeaderOutcome, string(wire.Applied))
	_ = WriteBody(w, append(text, '\n')) // an error means that the client has disconnected
	return nil
}

// MaxJSONBytes is the largest JSON body of a management request, in bytes.
const MaxJSONBytes = 64 << 10

// ReadJSON decodes a JSON body of at most 64 KiB. Unknown fields are errors. An empty body leaves
// into as it is.
func ReadJSON(w http.ResponseWriter, req *http.Request, b *budget.Budget, into any) error {
	held := b.Holder()
	defer held.Close()
	body, err := ReadValue(w, req, MaxJSONBytes, held)
	if err != nil || len(body) == 0 {
		return err
	}
	decoder := json.NewDecoder(strings.NewReader(string(body)))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return wire.Invalid("the JSON body is not understood: %v", err)
	}
	if decoder.More() {
		return wire.Invalid("the body holds more than one JSON value: send one")
	}
	return nil
}

// ReplyJSON sends out, or returns err if there is one.
func ReplyJSON(w http.ResponseWriter, out any, err error) error {
	if err != nil {
		return err
	}
	return WriteJSON(w, out)
}

// Fail replies with the problem body of an error. If the error names the shard's leader, that name
// is sent in a header, so that the calling node can retry there.
func Fail(w http.ResponseWriter, err error) {
	failure := wire.AsError(err)
	h := w.Header()
	if failure.Leader != "" {
		h[wire.HeaderLeader] = []string{failure.Leader}
	}
	failure.Problem().Write(w)
}
