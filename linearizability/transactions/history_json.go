package transactions

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

const (
	headerShape      format.Shape = "format version model"
	transactionShape format.Shape = "client node call return outcome operations"
	operationShape   format.Shape = "op key key_base64 value value_base64 list revision"
)

// shapeOf gives the shape of the value of a member; for an array, that of its elements.
func shapeOf(member string) format.Shape {
	if member == "operations" {
		return operationShape
	}
	return format.AnyShape
}

type transactionJSON struct {
	Client     int             `json:"client"`
	Node       string          `json:"node,omitempty"`
	Call       *int64          `json:"call"`
	Return     *int64          `json:"return,omitempty"`
	Outcome    Outcome         `json:"outcome"`
	Operations []operationJSON `json:"operations"`
}

type operationJSON struct {
	Op          Kind     `json:"op"`
	Key         *string  `json:"key,omitempty"`
	KeyBase64   *string  `json:"key_base64,omitempty"`
	Value       *string  `json:"value,omitempty"`
	ValueBase64 *string  `json:"value_base64,omitempty"`
	List        []string `json:"list,omitempty"`
	Revision    uint64   `json:"revision,omitempty"`
}

func encode(t Transaction, m Model) transactionJSON {
	j := transactionJSON{
		Client:     t.Client,
		Node:       t.Node,
		Call:       &t.Call,
		Outcome:    t.Outcome,
		Operations: make([]operationJSON, 0, len(t.Operations)),
	}
	if t.Outcome != Unknown {
		j.Return = &t.Return
	}
	for i := range t.Operations {
		o := &t.Operations[i]
		if o.Kind == Read && t.Outcome != Applied {
			continue
		}
		e := operationJSON{Op: o.Kind, List: o.List, Revision: o.Revision}
		e.Key, e.KeyBase64 = format.TextOrBase64(o.Key, true)
		e.Value, e.ValueBase64 = format.TextOrBase64(o.Value, o.hasValue(m))
		j.Operations = append(j.Operations, e)
	}
	return j
}

// hasValue reports whether the operation has a value, which must then be encoded even if it is
// empty.
func (o *Operation) hasValue(m Model) bool {
	if o.Kind == Read {
		return m != Lists && !o.Absent
	}
	return o.Kind != Delete
}

func decode(text []byte) (t Transaction, err error) {
	var in transactionJSON
	if err := json.Unmarshal(text, &in); err != nil {
		return t, format.Explain(err, text)
	}
	if err := format.CheckMembers(text, transactionShape, shapeOf); err != nil {
		return t, err
	}
	if in.Call == nil {
		return t, errors.New("call is missing: when the transaction was called, in nanoseconds")
	}
	t = Transaction{
		Client:     in.Client,
		Node:       in.Node,
		Call:       *in.Call,
		Return:     NoReturn,
		Outcome:    in.Outcome,
		Operations: make([]Operation, len(in.Operations)),
	}
	if in.Return != nil {
		t.Return = *in.Return
	}
	for i := range in.Operations {
		if t.Operations[i], err = in.Operations[i].operation(); err != nil {
			return t, fmt.Errorf("operation %d: %w", i+1, err)
		}
	}
	return t, nil
}

// operation decodes one operation. A read that has neither a value nor a list found the key absent.
func (e *operationJSON) operation() (Operation, error) {
	if e.Key == nil && e.KeyBase64 == nil {
		return Operation{}, errors.New("key is missing")
	}
	var j format.Joiner
	o := Operation{
		Kind: e.Op, Key: j.Join("key", e.Key, e.KeyBase64), Value: j.Join("value", e.Value, e.ValueBase64),
		List: e.List, Revision: e.Revision,
	}
	hasValue := e.Value != nil || e.ValueBase64 != nil
	if (o.Kind == Write || o.Kind == Append) && !hasValue {
		return o, fmt.Errorf("%s needs value", o.Kind)
	}
	o.Absent = o.Kind == Read && !hasValue && o.List == nil
	return o, j.Err
}
