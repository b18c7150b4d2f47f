package shardrouter

import (
	"bytes"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// FuzzCursors gives the decoders any payload with a valid checksum. What they accept must survive
// another round trip.
func FuzzCursors(f *testing.F) {
	f.Add([]byte{1, 5, 0, 2<<lengthBits | 2, 200, 1})
	f.Fuzz(func(t *testing.T, payload []byte) {
		scope := cursorScope{wire.FingerprintOf("c"), 7}
		_, _ = scope.parseCursor(cursorVersion + string(payload))
		if key, _ := scope.parseCursor(scope.formatCursor(payload)); !bytes.Equal(key, payload) {
			t.Errorf("the cursor has the key %q", key)
		}
		first, err := scope.parseEventID(scope.encode(eventIDVersion, slices.Clip(payload)))
		if err != nil {
			return
		}
		if second, err := scope.parseEventID(scope.formatEventID(first)); err != nil || !slices.Equal(first, second) {
			t.Errorf("%v became %v (%v)", first, second, err)
		}
	})
}

func TestEventIDOfTwelveShardsIsShort(t *testing.T) {
	for name, test := range map[string]struct {
		revision func(shard store.Revision) store.Revision
		most     int
	}{
		"new cluster": {func(shard store.Revision) store.Revision { return shard % 3 }, 50},
		"after a restore": {
			func(shard store.Revision) store.Revision { return wire.MaxBaseRevision + shard*shard%7*1e6 }, 90,
		},
		"worst case": {func(shard store.Revision) store.Revision { return shard % 2 * (1<<53 - 1) }, 150},
	} {
		var position store.Position
		for shard := range wire.Shard(12) {
			position = append(position, store.ShardRevision{
				Shard:    shard,
				Revision: test.revision(store.Revision(shard + 1)),
			})
		}
		scope := cursorScope{wire.FingerprintOf("c"), 7}
		id := scope.formatEventID(position)
		if got, err := scope.parseEventID(id); len(id) > test.most || !slices.Equal(got, position) {
			t.Errorf("%s: %d bytes, read as %v (%v)", name, len(id), got, err)
		}
	}
}
