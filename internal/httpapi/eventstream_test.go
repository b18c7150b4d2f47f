package httpapi

import (
	"bytes"
	"encoding/json"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// pieceRecorder notes the size of the largest write.
type pieceRecorder struct {
	*httptest.ResponseRecorder
	largest int
}

func (r *pieceRecorder) Write(p []byte) (int, error) {
	r.largest = max(r.largest, len(p))
	return r.ResponseRecorder.Write(p)
}

// TestLargeEventIsWrittenInPieces: a watcher that does not read holds only the present piece.
func TestLargeEventIsWrittenInPieces(t *testing.T) {
	text, binary := bytes.Repeat([]byte("long line\n"), 10<<10), bytes.Repeat([]byte{0xff}, 100<<10)
	for name, event := range map[string]wire.KeyEvent{
		"created": {Entry: wire.Entry{Key: []byte("k"), Value: text, Revision: 2, TTL: 5}, HasValue: true},
		"replaced": {
			Entry:    wire.Entry{Key: []byte{0xff}, Value: binary, Revision: 2},
			HasValue: true,
			Previous: &wire.Entry{Revision: 1},
		},
		"deleted": {Entry: wire.Entry{Key: []byte("k"), Revision: 2}, Previous: &wire.Entry{Value: text, Revision: 1}},
	} {
		w := &pieceRecorder{ResponseRecorder: httptest.NewRecorder()}
		stream := newEventStream(w)
		if stream.Event("put", "7", event) != nil || stream.Flush() != nil || w.largest > 16<<10 {
			t.Errorf("%s: an error, or a large piece of %d bytes", name, w.largest)
		}
		data, rest, _ := strings.Cut(strings.TrimPrefix(w.Body.String(), "event: put\nid: 7\ndata: "), "\n")
		whole, _ := json.Marshal(event)
		var got, want map[string]any
		if json.Unmarshal([]byte(data), &got) != nil || json.Unmarshal(whole, &want) != nil ||
			!reflect.DeepEqual(got, want) || rest != "\n" {
			t.Errorf("%s: got %.100s, want %.100s", name, w.Body, whole)
		}
	}
}
