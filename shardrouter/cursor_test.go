package shardrouter

import (
	"bytes"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// FuzzCursors gives the decoders any payload with a valid checksum. What they accept must survive
// another round trip.
func FuzzCursors(f *testing.F) {
	f.Add([]byte{1, 5, 0, 2, 200, 1, 9})
	f.Fuzz(func(t *testing.T, payload []byte) {
		scope := cursorScope{wire.FingerprintOf("c"), 7}
		_, _ = scope.parseCursor(cursorVersion + string(payload))
		if key, _ := scope.parseCursor(scope.formatCursor(payload)); !bytes.Equal(key, payload) {
			t.Errorf("the cursor has the key %q", key)
		}
		first, second := store.Position{Slots: store.AllSlots()}, store.Position{}
		if scope.parseEventID(scope.encode(eventIDVersion, slices.Clip(payload)), &first) != nil {
			return
		}
		if err := scope.parseEventID(scope.formatEventID(&first), &second); err != nil || first.Revisions != second.Revisions {
			t.Errorf("%v became %v (%v)", first, second, err)
		}
	})
}
