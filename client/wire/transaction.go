package wire

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Limits of a transaction.
const (
	MaxTransactionKeys  = 128     // operations and comparisons together
	MaxTransactionBytes = 4 << 20 // size of the request's JSON
)

// TransactionRequest is the body of POST /v1/txn. If all comparisons hold, the operations of Then
// are executed, and otherwise those of Else. The whole transaction is atomic. A key may appear at
// most once in Then and at most once in Else. The operations cannot have conditions, write ids or
// idempotency keys of their own.
type TransactionRequest struct {
	Compare []Comparison     `json:"compare,omitempty"`
	Then    []BatchOperation `json:"then,omitempty"`
	Else    []BatchOperation `json:"else,omitempty"`
}

// UnmarshalJSON rejects unknown, duplicated and null fields. If a misspelled "compare" were
// ignored, the transaction would run without its condition.
func (t *TransactionRequest) UnmarshalJSON(b []byte) error {
	type plain TransactionRequest // without this method
	return readObject(b, (*plain)(t), []string{"compare", "then", "else"})
}

// Comparison is a condition on a key. Set Key and exactly one test: Absent, Present, Revision,
// Value (with HasValue), Greater or Less.
type Comparison struct {
	Key      []byte
	Absent   bool
	Present  bool
	Revision uint64 // 0 = none
	HasValue bool
	Value    []byte
	// Greater and Less, if not nil, test whether the number stored in the key is strictly greater
	// or less than the given number. An absent key counts as 0. Both tests fail if the value is not
	// a 64-bit decimal integer.
	Greater, Less *int64
}

type comparisonJSON struct {
	Key         *string `json:"key,omitempty"`
	KeyBase64   *string `json:"key_base64,omitempty"`
	Absent      bool    `json:"absent,omitempty"`
	Present     bool    `json:"present,omitempty"`
	Revision    *uint64 `json:"revision,omitempty"`
	Value       *string `json:"value,omitempty"`
	ValueBase64 *string `json:"value_base64,omitempty"`
	Greater     *int64  `json:"greater,omitempty"`
	Less        *int64  `json:"less,omitempty"`
}

// MarshalJSON writes keys and values as text if they are valid UTF-8, and otherwise in base64.
func (c Comparison) MarshalJSON() ([]byte, error) {
	j := comparisonJSON{Absent: c.Absent, Present: c.Present, Greater: c.Greater, Less: c.Less}
	if c.Revision != 0 {
		j.Revision = &c.Revision
	}
	j.Key, j.KeyBase64 = textOrBase64(c.Key)
	if c.HasValue || len(c.Value) > 0 {
		j.Value, j.ValueBase64 = textOrBase64(c.Value)
	}
	return json.Marshal(j)
}

// UnmarshalJSON is the inverse of MarshalJSON. It rejects unknown, duplicated and null fields.
func (c *Comparison) UnmarshalJSON(b []byte) error {
	var j comparisonJSON
	if err := readObject(b, &j, []string{
		"key", "key_base64", "absent", "present", "revision", "value", "value_base64", "greater", "less",
	}); err != nil {
		return fmt.Errorf("comparison: %w", err)
	}
	*c = Comparison{
		Absent:   j.Absent,
		Present:  j.Present,
		HasValue: j.Value != nil || j.ValueBase64 != nil,
		Greater:  j.Greater,
		Less:     j.Less,
	}
	given := 0
	for _, is := range []bool{c.Absent, c.Present, j.Revision != nil, c.HasValue, c.Greater != nil, c.Less != nil} {
		if is {
			given++
		}
	}
	if given != 1 {
		return errors.New("a comparison needs one of absent, present, revision, value, greater and less: " +
			"for two conditions on a key write two comparisons")
	}
	if j.Revision != nil {
		if c.Revision = *j.Revision; c.Revision == 0 {
			return errors.New("revision 0 is no revision: use absent for a key that must not be there")
		}
	}
	var err error
	if c.Key, err = joinBytes("key", j.Key, j.KeyBase64); err != nil {
		return err
	}
	c.Value, err = joinBytes("value", j.Value, j.ValueBase64)
	return err
}

// TransactionReply is the reply of POST /v1/txn.
type TransactionReply struct {
	Succeeded bool `json:"succeeded"` // all comparisons held, and Then was executed
	// Results are those of the operations that were executed, in their order. If Replayed is set,
	// they have no values that were read (see CodeValueNotKept), and have revisions only if one
	// shard has all keys. A repetition has no results at all if it has an idempotency key, or if
	// its token had used up its memory for write ids.
	Results  []BatchResult `json:"results"`
	Replayed bool          `json:"replayed,omitempty"`
}
