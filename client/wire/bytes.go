package wire

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"
)

// textOrBase64 returns b as text if it is valid UTF-8, and otherwise as base64. The other result is
// nil.
func textOrBase64(b []byte) (text, encoded *string) {
	if utf8.Valid(b) {
		s := string(b)
		return &s, nil
	}
	inBase64 := base64.StdEncoding.EncodeToString(b)
	return nil, &inBase64
}

// joinBytes is the inverse of textOrBase64. It refuses a line that gives both.
func joinBytes(name string, text, encoded *string) ([]byte, error) {
	switch {
	case text != nil && encoded != nil && *encoded != "":
		return nil, errors.New("give either " + name + " or " + name + "_base64, not both")
	case text != nil:
		return []byte(*text), nil
	case encoded == nil:
		return nil, nil
	}
	b, err := base64.StdEncoding.DecodeString(*encoded)
	if err != nil {
		return nil, errors.New(name + "_base64 is not base64: " + err.Error())
	}
	return b, nil
}

type entryJSON struct {
	Key         *string `json:"key,omitempty"`
	KeyBase64   *string `json:"key_base64,omitempty"`
	Value       *string `json:"value,omitempty"`
	ValueBase64 *string `json:"value_base64,omitempty"`
	Revision    uint64  `json:"revision,omitempty"`
	TTL         uint64  `json:"ttl_ms,omitempty"`
	ExpiresAt   *string `json:"expires_at,omitempty"`
}

// listedJSON is an entry of any kind.
type listedJSON struct {
	entryJSON
	Prefix       *string `json:"prefix,omitempty"`
	PrefixBase64 *string `json:"prefix_base64,omitempty"`
}

// MarshalJSON writes keys and values as text if they are valid UTF-8, and otherwise in base64.
func (e Entry) MarshalJSON() ([]byte, error) {
	j := listedJSON{entryJSON: e.withoutBytes()}
	if e.Kind == CommonPrefix {
		j.Prefix, j.PrefixBase64 = textOrBase64(e.Key)
	} else {
		j.Key, j.KeyBase64 = textOrBase64(e.Key)
	}
	if e.Kind == KeyAndValue {
		j.Value, j.ValueBase64 = textOrBase64(e.Value)
	}
	return json.Marshal(j)
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (e *Entry) UnmarshalJSON(b []byte) error {
	var j listedJSON
	err := json.Unmarshal(b, &j)
	if err != nil {
		return err
	}
	if j.Prefix != nil || j.PrefixBase64 != nil {
		*e = Entry{Kind: CommonPrefix}
		e.Key, err = joinBytes("prefix", j.Prefix, j.PrefixBase64)
		return err
	}
	if *e, err = j.entry(); j.Value == nil && j.ValueBase64 == nil {
		e.Kind = KeyOnly
	}
	return err
}

// withoutBytes returns all fields but key and value.
func (e Entry) withoutBytes() entryJSON {
	return entryJSON{Revision: e.Revision, TTL: e.TTL, ExpiresAt: deadlineField(e.ExpiresAt)}
}

func (j entryJSON) entry() (e Entry, err error) {
	e.Revision, e.TTL = j.Revision, j.TTL
	if e.ExpiresAt, err = parseDeadlineField(j.ExpiresAt); err != nil {
		return e, err
	}
	if e.Key, err = joinBytes("key", j.Key, j.KeyBase64); err != nil {
		return e, err
	}
	e.Value, err = joinBytes("value", j.Value, j.ValueBase64)
	return e, err
}

type batchOperationJSON struct {
	Op             string  `json:"op"`
	Key            *string `json:"key,omitempty"`
	KeyBase64      *string `json:"key_base64,omitempty"`
	Value          *string `json:"value,omitempty"`
	ValueBase64    *string `json:"value_base64,omitempty"`
	IfAbsent       bool    `json:"if_absent,omitempty"`
	IfPresent      bool    `json:"if_present,omitempty"`
	IfRevision     *uint64 `json:"if_revision,omitempty"`
	TTL            *uint64 `json:"ttl_ms,omitempty"`
	ExpiresAt      *string `json:"expires_at,omitempty"`
	By             *int64  `json:"by,omitempty"`
	Min            *int64  `json:"min,omitempty"`
	Max            *int64  `json:"max,omitempty"`
	IdempotencyKey *string `json:"idempotency_key,omitempty"`
	WriteID        *string `json:"write_id,omitempty"`
	Revision       uint64  `json:"revision,omitempty"`
	BaseRevision   uint64  `json:"base_revision,omitempty"`
}

// MarshalJSON writes keys and values as text if they are valid UTF-8, and otherwise in base64.
func (o BatchOperation) MarshalJSON() ([]byte, error) {
	j := batchOperationJSON{
		Op:           o.Op,
		IfAbsent:     o.IfAbsent,
		IfPresent:    o.IfPresent,
		Min:          o.Min,
		Max:          o.Max,
		Revision:     o.Revision,
		BaseRevision: o.BaseRevision,
	}
	if o.IdempotencyKey != "" {
		j.IdempotencyKey = &o.IdempotencyKey
	}
	j.IfRevision = o.IfRevision
	if o.TTLMilliseconds != 0 {
		j.TTL = &o.TTLMilliseconds
	}
	j.ExpiresAt = deadlineField(o.ExpiresAt)
	if o.sendsBy() {
		j.By = &o.By
	}
	if !o.WriteID.IsZero() {
		text := o.WriteID.String()
		j.WriteID = &text
	}
	j.Key, j.KeyBase64 = textOrBase64(o.Key)
	if o.sendsValue() {
		j.Value, j.ValueBase64 = textOrBase64(o.Value)
	}
	return json.Marshal(j)
}

// sendsValue reports whether the encoded operation includes the value. Like sendsBy, it is also
// true if the field is set on an operation that does not take it. The node then rejects the
// operation instead of executing something that the caller did not intend.
func (o *BatchOperation) sendsValue() bool {
	return o.Op == "put" || o.Op == "restore" || len(o.Value) > 0
}

func (o *BatchOperation) sendsBy() bool { return o.Op == "increment" || o.By != 0 }

// batchFields are the names of batchOperationJSON's fields.
var batchFields = [...]string{
	"op", "key", "key_base64", "value", "value_base64", "if_absent", "if_present", "if_revision", "ttl_ms",
	"expires_at", "by", "min", "max", "idempotency_key", "write_id", "revision", "base_revision",
}

// UnmarshalJSON is the inverse of MarshalJSON. It rejects ambiguous input, so that a conditional
// write never silently becomes unconditional, and no value is silently replaced by another. These
// are errors: fields that are unknown, in the wrong case, duplicated or null; an empty
// idempotency_key; if_revision 0; a put without a value; and a value in an operation that takes
// none. The error names the field.
func (o *BatchOperation) UnmarshalJSON(b []byte) error {
	var j batchOperationJSON
	err := readObject(b, &j, batchFields[:])
	if err != nil {
		return err
	}
	if err := j.validate(); err != nil {
		return err
	}
	*o = BatchOperation{
		Op:           j.Op,
		IfAbsent:     j.IfAbsent,
		IfPresent:    j.IfPresent,
		Min:          j.Min,
		Max:          j.Max,
		Revision:     j.Revision,
		BaseRevision: j.BaseRevision,
	}
	if j.IdempotencyKey != nil {
		o.IdempotencyKey = *j.IdempotencyKey
	}
	o.IfRevision = j.IfRevision
	if j.WriteID != nil {
		if o.WriteID, err = ParseWriteID(*j.WriteID); err != nil {
			return fmt.Errorf("write_id: %w", err)
		}
	}
	if j.TTL != nil {
		o.TTLMilliseconds = *j.TTL
	}
	if o.ExpiresAt, err = parseDeadlineField(j.ExpiresAt); err != nil {
		return err
	}
	if o.Op == "increment" {
		o.By = 1
	}
	if j.By != nil {
		o.By = *j.By
	}
	if o.Key, err = joinBytes("key", j.Key, j.KeyBase64); err != nil {
		return err
	}
	o.Value, err = joinBytes("value", j.Value, j.ValueBase64)
	return err
}

// validate refuses fields that do not fit the operation or each other.
func (j *batchOperationJSON) validate() error {
	given := j.Value != nil || j.ValueBase64 != nil
	switch {
	case j.IfRevision != nil && *j.IfRevision == 0:
		return errors.New("if_revision 0 is no revision: use if_absent for a key that must not be there")
	case j.IdempotencyKey != nil && *j.IdempotencyKey == "":
		return errors.New("idempotency_key is empty: give one of your own, or leave the field out")
	case j.WriteID != nil && j.IdempotencyKey != nil:
		return errors.New("write_id and idempotency_key exclude each other: give one")
	case (j.Op == "put" || j.Op == "restore") && !given:
		return errors.New(`a ` + j.Op + ` needs value or value_base64 ("value":"" for the empty value)`)
	// An unknown op passes here: the caller reports it.
	case (j.Op == "get" || j.Op == "delete" || j.Op == "increment" || j.Op == "expiry") && given:
		return errors.New("only a put takes a value")
	case (j.Op == "get" || j.Op == "delete") && (j.TTL != nil || j.ExpiresAt != nil):
		return errors.New("only a put, an increment and an expiry take ttl_ms or expires_at")
	case j.TTL != nil && j.ExpiresAt != nil:
		return errTwoExpiries
	case j.TTL != nil && (*j.TTL == 0 || *j.TTL > uint64(MaxTTL/time.Millisecond)):
		return fmt.Errorf("ttl_ms is from 1 to %d; leave it out for a key that does not expire",
			MaxTTL/time.Millisecond)
	case j.Op != "increment" && (j.By != nil || j.Min != nil || j.Max != nil):
		return errors.New("only an increment takes by, min and max")
	case j.Op == "restore" && (j.Revision == 0 || j.BaseRevision < j.Revision):
		return errors.New("a restore needs revision, and a base_revision that is not below it")
	case j.Op == "restore" && (j.IfAbsent || j.IfPresent || j.IfRevision != nil):
		return errors.New("a restore takes no condition")
	case j.Op == "restore" && (j.IdempotencyKey != nil || j.WriteID != nil):
		return errors.New("a restore takes no idempotency_key and no write_id: it is safe to repeat without them")
	case j.Op != "restore" && j.Revision+j.BaseRevision > 0:
		return errors.New("only a restore takes revision and base_revision")
	}
	return nil
}

type batchResultJSON struct {
	Index       int      `json:"index"`
	Status      int      `json:"status"`
	Outcome     Outcome  `json:"outcome"`
	Revision    uint64   `json:"revision,omitempty"`
	Value       *string  `json:"value,omitempty"`
	ValueBase64 *string  `json:"value_base64,omitempty"`
	Problem     *Problem `json:"problem,omitempty"`
	TTL         uint64   `json:"ttl_ms,omitempty"`
	ExpiresAt   *string  `json:"expires_at,omitempty"`
	Replayed    bool     `json:"replayed,omitempty"`
	Receipt     *Receipt `json:"receipt,omitempty"`
}

func (r *BatchResult) withoutValue() batchResultJSON {
	return batchResultJSON{
		Index:     r.Index,
		Status:    r.Status,
		Outcome:   r.Outcome,
		Revision:  r.Revision,
		Problem:   r.Problem,
		TTL:       r.TTL,
		ExpiresAt: deadlineField(r.ExpiresAt),
		Replayed:  r.Replayed,
		Receipt:   r.Receipt,
	}
}

// MarshalJSON writes the value as text if it is valid UTF-8, and otherwise in base64.
func (r BatchResult) MarshalJSON() ([]byte, error) {
	j := r.withoutValue()
	if r.HasValue {
		j.Value, j.ValueBase64 = textOrBase64(r.Value)
	}
	return json.Marshal(j)
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (r *BatchResult) UnmarshalJSON(b []byte) error {
	var j batchResultJSON
	err := json.Unmarshal(b, &j)
	if err != nil {
		return err
	}
	*r = BatchResult{
		Index:    j.Index,
		Status:   j.Status,
		Outcome:  j.Outcome,
		Revision: j.Revision,
		Problem:  j.Problem,
		HasValue: j.Value != nil || j.ValueBase64 != nil,
	}
	r.TTL, r.Replayed, r.Receipt = j.TTL, j.Replayed, j.Receipt
	if r.ExpiresAt, err = parseDeadlineField(j.ExpiresAt); err != nil {
		return err
	}
	r.Value, err = joinBytes("value", j.Value, j.ValueBase64)
	return err
}
