package client

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"unicode/utf8"

	"github.com/kvorum/kvorum/client/wire"
)

// ErrValueNotKept matches the error of a Result that the servers no longer have. The transaction
// was applied, but its first reply was lost, and the servers do not keep the values that it has
// read. The error does not mean that the key is absent.
var ErrValueNotKept = errors.New("the transaction was applied, but this result was not kept")

// Result is the result of one operation of a batch or a transaction.
type Result struct {
	Key     string
	Outcome wire.Outcome
	// Err is nil, or the *Error that a single call would have returned. For example, it matches
	// ErrNotFound after a get of an absent key.
	Err error
	// Revision is the key's revision. It is 0 if Err is set, and it may be 0 after a delete or if
	// TransactionResult.Replayed is set.
	Revision uint64
	Created  bool // the key did not exist before a put

	value    []byte
	hasValue bool
}

// Value returns the value that a get has read. It returns Err if there is no value, so an absent
// key or a lost value is never mistaken for an empty value.
func (r Result) Value() ([]byte, error) {
	if r.Err == nil && !r.hasValue {
		return nil, errors.New("the result has no value: only a get and an increment have a value")
	}
	return r.value, r.Err
}

// Sum returns the sum of an increment, or the number that a get has read. It fails like Value, and
// if the value is not a decimal integer.
func (r Result) Sum() (int64, error) {
	value, err := r.Value()
	if err != nil {
		return 0, err
	}
	sum, err := strconv.ParseInt(string(value), 10, 64)
	if err != nil { // the error of ParseInt would quote the value, which may be secret
		return 0, fmt.Errorf("the value is not a number: %w", errors.Unwrap(err))
	}
	return sum, nil
}

// String describes the result for people.
func (r Result) String() string {
	switch {
	case r.Err != nil:
		return fmt.Sprintf("%q: %v", r.Key, r.Err)
	case r.hasValue:
		return Item{Key: r.Key, Value: r.value, Revision: r.Revision}.String()
	}
	return fmt.Sprintf("%q: %s (revision %d)", r.Key, r.Outcome, r.Revision)
}

// MarshalJSON writes the key, the outcome, and either the error or the revision and the value. Like
// Item.MarshalJSON, it uses key_base64 and value_base64 for bytes that are not valid UTF-8.
func (r Result) MarshalJSON() ([]byte, error) {
	form := struct {
		Key         *string      `json:"key,omitempty"`
		KeyBase64   []byte       `json:"key_base64,omitempty"`
		Outcome     wire.Outcome `json:"outcome"`
		Error       string       `json:"error,omitempty"`
		Revision    uint64       `json:"revision,omitempty"`
		Value       *string      `json:"value,omitempty"`
		ValueBase64 []byte       `json:"value_base64,omitempty"`
	}{Outcome: r.Outcome, Revision: r.Revision}
	form.Key, form.KeyBase64 = textOrBytes(r.Key)
	if r.hasValue {
		form.Value, form.ValueBase64 = textOrBytes(string(r.value))
	}
	if r.Err != nil {
		form.Error = r.Err.Error()
	}
	return json.Marshal(form)
}

func textOrBytes(data string) (*string, []byte) {
	if utf8.ValidString(data) {
		return &data, nil
	}
	return nil, []byte(data)
}

// resultOf converts the line that answers an operation. If that line has not arrived, its Status is
// 0, and the error of the whole request is the cause.
func resultOf(operation *wire.BatchOperation, line *wire.BatchResult, cause *Error) Result {
	r := Result{Key: string(operation.Key), Outcome: line.Outcome}
	if line.Problem == nil && line.Outcome == wire.Applied {
		r.Revision, r.Created = line.Revision, line.Status == http.StatusCreated
		r.value, r.hasValue = line.Value, line.HasValue
		return r
	}
	failure := &Error{
		Operation:      operation.Op,
		Key:            r.Key,
		Outcome:        line.Outcome,
		Status:         line.Status,
		Problem:        line.Problem,
		WriteID:        operation.WriteID,
		IdempotencyKey: operation.IdempotencyKey,
		write:          operation.Op != "get" && line.Outcome != wire.Applied,
	}
	if line.Problem != nil {
		failure.Code, failure.Detail = line.Problem.Code, cmp.Or(line.Problem.Detail, line.Problem.Title)
	} else if failure.Detail = "no result has arrived"; cause != nil {
		// The cause is not wrapped, because its outcome may differ from that of this operation.
		failure.Detail += ": " + cause.Detail
		failure.Err = cause.Err
	}
	r.Err = failure
	return r
}
