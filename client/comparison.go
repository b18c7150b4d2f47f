package client

import "github.com/kvorum/kvorum/client/wire"

// Comparison is a condition of a transaction. Make it with KeyAbsent, KeyPresent, RevisionIs,
// ValueIs, NumberAbove or NumberBelow.
type Comparison struct{ wire wire.Comparison }

// KeyAbsent holds if the key does not exist.
func KeyAbsent(key string) Comparison {
	return Comparison{wire.Comparison{Key: []byte(key), Absent: true}}
}

// KeyPresent holds if the key exists.
func KeyPresent(key string) Comparison {
	return Comparison{wire.Comparison{Key: []byte(key), Present: true}}
}

// RevisionIs holds if the key has this revision. No key has revision 0, and a transaction with that
// revision fails with ErrInvalidRequest.
func RevisionIs(key string, revision uint64) Comparison {
	return Comparison{wire.Comparison{Key: []byte(key), Revision: revision}}
}

// ValueIs holds if the key exists and has this value.
func ValueIs(key string, value []byte) Comparison {
	return Comparison{wire.Comparison{Key: []byte(key), HasValue: true, Value: value}}
}

// NumberAbove holds if the key's value is a decimal integer that is greater than n. An absent key
// counts as 0.
func NumberAbove(key string, n int64) Comparison {
	return Comparison{wire.Comparison{Key: []byte(key), Greater: &n}}
}

// NumberBelow holds if the key's value is a decimal integer that is less than n. An absent key
// counts as 0.
func NumberBelow(key string, n int64) Comparison {
	return Comparison{wire.Comparison{Key: []byte(key), Less: &n}}
}

// MarshalJSON writes the comparison as in the HTTP API.
func (c Comparison) MarshalJSON() ([]byte, error) { return c.wire.MarshalJSON() }
