package shardrouter

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// The cursor of a listing and the id of an event say where a client continues. Any node of the
// cluster understands them. Each is its version, and the base64 encoding of:
//
//	payload
//	cluster       4 bytes: fingerprint of the cluster
//	keys          4 bytes: CRC-32 of what is listed or watched
//	checksum      4 bytes: CRC-32 of all bytes before
//
// So one that was cut or changed, or belongs to another request, is refused and not misunderstood.
const (
	cursorVersion  = "3."
	eventIDVersion = "1."
	trailerBytes   = 12 // after the payload
)

// cursorScope is what a cursor or an event id belongs to.
type cursorScope struct {
	cluster wire.ClusterFingerprint
	keys    uint32
}

// encode may append to payload.
func (s cursorScope) encode(version string, payload []byte) string {
	text := binary.BigEndian.AppendUint32(append(payload, s.cluster...), s.keys)
	text = binary.BigEndian.AppendUint32(text, crc32.ChecksumIEEE(text))
	return version + base64.RawURLEncoding.EncodeToString(text)
}

// decodeCursor reverses encode. It reports false for another version or a wrong checksum.
func decodeCursor(version, given string) (payload []byte, scope cursorScope, ok bool) {
	encoded, current := strings.CutPrefix(given, version)
	text, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	end := len(text) - trailerBytes
	if err != nil || !current || end < 0 || binary.BigEndian.Uint32(text[end+8:]) != crc32.ChecksumIEEE(text[:end+8]) {
		return nil, scope, false
	}
	return text[:end], cursorScope{wire.ClusterFingerprint(text[end : end+4]), binary.BigEndian.Uint32(text[end+4:])}, true
}

// formatCursor makes the cursor with which a listing continues after key. The key is its payload.
func (s cursorScope) formatCursor(key []byte) string {
	return s.encode(cursorVersion, slices.Clip(key))
}

// parseCursor returns the key after which the listing continues; nil for "".
func (s cursorScope) parseCursor(given string) ([]byte, error) {
	key, of, ok := decodeCursor(cursorVersion, given)
	switch {
	case given == "":
		return nil, nil
	case !ok || len(key) == 0:
		return nil, wire.Invalid("cursor was cut or changed, or is of an older version: pass on the last line's cursor as it is, or leave it out to start over")
	case !s.cluster.Matches(of.cluster):
		return nil, wire.Invalid("cursor is of another cluster: leave it out to start over")
	case s.keys != of.keys:
		return nil, wire.Invalid("cursor is of a listing with another prefix: give the same prefix again, or leave the cursor out to start over")
	}
	return key, nil
}

// formatEventID makes the id that says which changes a watcher has seen. Its payload is pairs of
// varints. For each slot with changes, ascending: its distance to the one before, and its revision.
// If a restore may still store rows in the slot, then also 0 and how many rows it had.
func (s cursorScope) formatEventID(p *store.Position) string {
	text := make([]byte, 0, 64)
	last := -1
	for slot := range p.Slots.All() {
		if revision := p.Revisions[slot]; revision > 0 {
			text = binary.AppendUvarint(text, uint64(int(slot)-last))
			text = binary.AppendUvarint(text, uint64(revision))
			last = int(slot)
		}
		if rows, restoring := p.Restored[slot]; restoring && last == int(slot) {
			text = binary.AppendUvarint(append(text, 0), rows)
		}
	}
	return s.encode(eventIDVersion, text)
}

// parseEventID reads an id into p, except for p.Slots.
func (s cursorScope) parseEventID(given string, p *store.Position) error {
	text, of, ok := decodeCursor(eventIDVersion, given)
	switch {
	case !ok:
		return wire.Invalid("Last-Event-ID was cut or changed, or is of another version: send the last id as it came, or leave the header out to begin anew")
	case !s.cluster.Matches(of.cluster):
		return wire.Errorf(wire.CodeWatchGap, "Last-Event-ID is of another cluster: leave the header out to begin anew")
	case s.keys != of.keys:
		return wire.Invalid("Last-Event-ID is of a watch of other keys: ask for the same ones, or leave the header out to begin anew")
	}
	slot := -1
	p.Restored = map[store.Slot]uint64{}
	for len(text) > 0 {
		distance, n := binary.Uvarint(text)
		number, m := binary.Uvarint(text[max(n, 0):])
		if n <= 0 || m <= 0 || distance == 0 && slot < 0 || distance > uint64(store.SlotCount-1-slot) {
			return wire.Invalid("Last-Event-ID is malformed")
		}
		text = text[n+m:]
		if slot += int(distance); distance > 0 {
			p.Revisions[slot] = store.Revision(number)
		} else {
			p.Restored[store.Slot(slot)] = number
		}
	}
	return nil
}
