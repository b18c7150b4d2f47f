package shardrouter

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/bits"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// The cursor of a listing and the ID of a watch event tell a node where a client wants to continue.
// Any node of the cluster understands them. Both consist of a version prefix, followed by the
// base64 encoding of:
//
//	payload
//	cluster       4 bytes: fingerprint of the cluster
//	keys          4 bytes: CRC-32 of what is listed or watched
//	checksum      4 bytes: CRC-32 of all bytes before
//
// So a cursor or ID that was truncated or changed, or that belongs to another request, is refused
// rather than misinterpreted.
const (
	cursorVersion  = "3."
	eventIDVersion = "2."
	trailerBytes   = 12 // after the payload
)

// cursorScope identifies the cluster and the selection of keys for which a cursor or event ID is
// valid.
type cursorScope struct {
	cluster wire.ClusterFingerprint
	keys    uint32
}

// checksumOf returns cursorScope.keys for a listing.
func checksumOf(s store.Selection) uint32 {
	return crc32.ChecksumIEEE(fmt.Appendf(nil, "%x %x %x %x %t", s.Prefix, s.Start, s.End, s.Delimiter, s.Reverse))
}

// encode returns the text of a cursor or event ID. It may write to the spare capacity of payload.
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
	return text[:end], cursorScope{
		wire.ClusterFingerprint(text[end : end+4]), binary.BigEndian.Uint32(text[end+4:]),
	}, true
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
		return nil, wire.Invalid("cursor was cut or changed: send the cursor from the last line of the previous page " +
			"unchanged, or leave it out to start over")
	case !s.cluster.Matches(of.cluster):
		return nil, wire.Invalid("cursor belongs to another cluster: leave it out to start over")
	case s.keys != of.keys:
		return nil, wire.Invalid("cursor belongs to a listing with another prefix, start, end, reverse or delimiter: " +
			"send the same parameters again, or leave the cursor out to start over")
	}
	return key, nil
}

// lengthBits is the number of bits that hold the byte length of a revision in an event ID. Lengths
// up to seven bytes are enough, because revisions stay below 2^53.
const lengthBits = 3

// formatEventID returns the event ID for a position, which says which changes a watcher has seen.
// For each shard, the payload has two fields:
//   - a varint that holds the number of shards skipped since the previous shard and, in its lowest
//     lengthBits bits, a length;
//   - that many bytes, which hold the zigzag-encoded difference from the previous shard's revision.
//
// So a shard takes at most 8 bytes (9 if it follows 16 or more skipped shards), and the ID stays
// short even after a restore has raised all revisions.
func (s cursorScope) formatEventID(p store.Position) string {
	text := make([]byte, 0, 8*len(p)+trailerBytes)
	var next store.ShardRevision
	for _, at := range p {
		difference := int64(at.Revision - next.Revision)
		zigzag := uint64(difference<<1 ^ difference>>63)
		length := (bits.Len64(zigzag) + 7) / 8
		text = binary.AppendUvarint(text, uint64(at.Shard-next.Shard)<<lengthBits|uint64(length))
		text = binary.LittleEndian.AppendUint64(text, zigzag)[:len(text)+length]
		next = store.ShardRevision{Shard: at.Shard + 1, Revision: at.Revision}
	}
	return s.encode(eventIDVersion, text)
}

// parseEventID reverses formatEventID.
func (s cursorScope) parseEventID(given string) (p store.Position, err error) {
	text, of, ok := decodeCursor(eventIDVersion, given)
	switch {
	case !ok || len(text) == 0:
		return nil, wire.Invalid("Last-Event-ID was cut or changed, or comes from another version: " +
			"send the id of the last event unchanged, or leave the header out to start over")
	case !s.cluster.Matches(of.cluster):
		return nil, wire.Errorf(wire.CodeWatchGap,
			"Last-Event-ID belongs to another cluster: leave the header out to start over")
	case s.keys != of.keys:
		return nil, wire.Invalid("Last-Event-ID belongs to a watch of other keys: watch the same key or prefix, " +
			"or leave the header out to start over")
	}
	for next := (store.ShardRevision{}); len(text) > 0; next.Shard++ {
		head, n := binary.Uvarint(text)
		leftOut, end := head>>lengthBits, n+int(head%(1<<lengthBits))
		if n <= 0 || end > len(text) || uint64(next.Shard)+leftOut >= store.MaxShards {
			return nil, wire.Invalid("Last-Event-ID is malformed")
		}
		var number [8]byte
		copy(number[:], text[n:end])
		zigzag := binary.LittleEndian.Uint64(number[:])
		next.Shard += wire.Shard(leftOut)
		next.Revision += store.Revision(zigzag>>1 ^ -(zigzag & 1))
		p, text = append(p, next), text[end:]
	}
	return p, nil
}
