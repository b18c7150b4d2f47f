package store

import (
	"bytes"
	"slices"
)

// Selection says which keys a scan finds, and in which order. Empty fields have no effect: the zero
// value is all keys in ascending order of their bytes.
type Selection struct {
	Prefix  []byte `json:"prefix,omitempty"`
	Start   []byte `json:"start,omitempty"` // inclusive lower bound, even with Reverse
	End     []byte `json:"end,omitempty"`   // exclusive upper bound, even with Reverse
	Reverse bool   `json:"reverse,omitempty"`
	// Delimiter groups keys: all keys that contain it after Prefix and have the same CommonPrefix
	// are reported once, as that common prefix.
	Delimiter []byte `json:"delimiter,omitempty"`
	// After is the last key or common prefix that an earlier scan returned. The scan continues
	// after it.
	After []byte `json:"after,omitempty"`
}

// CommonPrefix returns key up to and including the first delimiter after the prefix; nil if there
// is none.
func (s *Selection) CommonPrefix(key []byte) []byte {
	if len(s.Delimiter) == 0 || !bytes.HasPrefix(key, s.Prefix) {
		return nil
	}
	at := bytes.Index(key[len(s.Prefix):], s.Delimiter)
	if at < 0 {
		return nil
	}
	return key[:len(s.Prefix)+at+len(s.Delimiter)]
}

// Range returns the keys that the scan covers.
func (s *Selection) Range() KeyRange {
	keys := KeyRange{s.Prefix, prefixEnd(s.Prefix)}.from(s.Start).below(s.End)
	switch common := s.CommonPrefix(s.After); {
	case len(s.After) == 0:
		return keys
	case s.Reverse: // this also skips the keys under a common prefix, because none sorts before that prefix
		return keys.below(s.After)
	case common == nil:
		return keys.from(append(slices.Clip(s.After), 0))
	case prefixEnd(common) == nil:
		return KeyRange{common, common} // empty: no key follows
	default:
		return keys.from(prefixEnd(common))
	}
}

// KeyRange is an interval of keys.
type KeyRange struct {
	start []byte // inclusive
	end   []byte // exclusive; nil: none
}

// Has reports whether key is in the range.
func (r KeyRange) Has(key []byte) bool {
	return bytes.Compare(key, r.start) >= 0 && (r.end == nil || bytes.Compare(key, r.end) < 0)
}

func (r KeyRange) from(start []byte) KeyRange {
	if bytes.Compare(start, r.start) > 0 {
		r.start = start
	}
	return r
}

func (r KeyRange) below(end []byte) KeyRange {
	if len(end) > 0 && (r.end == nil || bytes.Compare(end, r.end) < 0) {
		r.end = end
	}
	return r
}

// prefixEnd returns the least key above all that have the prefix; nil if there is none.
func prefixEnd(prefix []byte) []byte {
	for i, b := range slices.Backward(prefix) {
		if b < 0xff {
			return append(prefix[:i:i], b+1)
		}
	}
	return nil
}
