package linearizability

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// MaxLineBytes limits one line of a history or commit log. It is enough for a key and two values of
// 1 MiB, even in base64. A longer listing must be split into several listings, using After and
// More.
const MaxLineBytes = format.MaxLineBytes

type operationJSON struct {
	Op        Kind       `json:"op"`
	Key       *string    `json:"key,omitempty"`
	KeyBase64 *string    `json:"key_base64,omitempty"`
	Input     inputJSON  `json:"input"`
	Output    outputJSON `json:"output"`
	Outcome   Outcome    `json:"outcome"`
	Call      *int64     `json:"call"`
	Return    *int64     `json:"return,omitempty"`
	Client    int        `json:"client"`
	Node      string     `json:"node,omitempty"`
	Receipt   *Receipt   `json:"receipt,omitempty"`
}

type inputJSON struct {
	Value          *string `json:"value,omitempty"`
	ValueBase64    *string `json:"value_base64,omitempty"`
	Revision       uint64  `json:"revision,omitempty"`
	Expected       *string `json:"expected,omitempty"`
	ExpectedBase64 *string `json:"expected_base64,omitempty"`
	IdempotencyKey string  `json:"idempotency_key,omitempty"`
	Consistency    string  `json:"consistency,omitempty"`

	Prefix       *string `json:"prefix,omitempty"`
	PrefixBase64 *string `json:"prefix_base64,omitempty"`
	After        *string `json:"after,omitempty"`
	AfterBase64  *string `json:"after_base64,omitempty"`
	Snapshot     bool    `json:"snapshot,omitempty"`
}

type outputJSON struct {
	Result      Result     `json:"result,omitempty"`
	Value       *string    `json:"value,omitempty"`
	ValueBase64 *string    `json:"value_base64,omitempty"`
	Revision    *uint64    `json:"revision,omitempty"`
	Items       []itemJSON `json:"items,omitempty"`
	More        bool       `json:"more,omitempty"`
}

type itemJSON struct {
	Key         *string `json:"key,omitempty"`
	KeyBase64   *string `json:"key_base64,omitempty"`
	Value       *string `json:"value,omitempty"`
	ValueBase64 *string `json:"value_base64,omitempty"`
	Revision    uint64  `json:"revision,omitempty"`
}

// joiner converts the JSON structs of the file format into Input, Output and Listing.
type joiner struct{ format.Joiner }

// MarshalJSON writes the line of the history format, without the line feed.
func (o Operation) MarshalJSON() ([]byte, error) {
	j := operationJSON{
		Op:      o.Kind,
		Outcome: o.Outcome,
		Call:    &o.Call,
		Client:  o.Client,
		Node:    o.Node,
		Receipt: o.Receipt,
	}
	j.Key, j.KeyBase64 = format.TextOrBase64(o.Key, o.Kind != List)
	j.Input, j.Output = marshalInput(o.Input), marshalOutput(o.Output)
	if l := o.Listing; l != nil {
		j.Input.Prefix, j.Input.PrefixBase64 = format.TextOrBase64(l.Prefix, false)
		j.Input.After, j.Input.AfterBase64 = format.TextOrBase64(l.After, false)
		j.Input.Snapshot, j.Output.More = l.Snapshot, l.More
		for _, item := range l.Items {
			i := itemJSON{Revision: item.Revision}
			i.Key, i.KeyBase64 = format.TextOrBase64(item.Key, true)
			i.Value, i.ValueBase64 = format.TextOrBase64(item.Value, false)
			j.Output.Items = append(j.Output.Items, i)
		}
	}
	if o.Outcome != Unknown {
		j.Return = &o.Return
	}
	return json.Marshal(j)
}

func marshalInput(i Input) inputJSON {
	j := inputJSON{Revision: i.Revision, IdempotencyKey: i.IdempotencyKey, Consistency: i.Consistency}
	j.Value, j.ValueBase64 = format.TextOrBase64(i.Value, false)
	j.Expected, j.ExpectedBase64 = format.TextOrBase64(i.Expected, i.ByValue)
	return j
}

func marshalOutput(o Output) outputJSON {
	j := outputJSON{Result: o.Result}
	if o.Revision != 0 || o.Result == PreconditionFailed {
		// For PreconditionFailed, revision 0 is written too. It means that the key was absent.
		j.Revision = &o.Revision
	}
	j.Value, j.ValueBase64 = format.TextOrBase64(o.Value, false)
	return j
}

func (j *joiner) input(i inputJSON) Input {
	return Input{
		Value:          j.Join("input.value", i.Value, i.ValueBase64),
		Revision:       i.Revision,
		Expected:       j.Join("input.expected", i.Expected, i.ExpectedBase64),
		ByValue:        i.Expected != nil || i.ExpectedBase64 != nil,
		IdempotencyKey: i.IdempotencyKey,
		Consistency:    i.Consistency,
	}
}

func (j *joiner) output(o outputJSON) Output {
	out := Output{Result: o.Result, Value: j.Join("output.value", o.Value, o.ValueBase64)}
	if o.Revision != nil {
		out.Revision = *o.Revision
	}
	return out
}

// lacksRevision reports whether a refused write lacks the current revision. The model Kvorum needs
// it.
func (o *outputJSON) lacksRevision() bool { return o.Result == PreconditionFailed && o.Revision == nil }

func errLacksRevision(m Model) error {
	return fmt.Errorf("result %s needs output.revision in the model %s: the current one, 0 if the key was absent%s",
		PreconditionFailed, m, registerHint)
}

func (j *joiner) listing(i inputJSON, o outputJSON) *Listing {
	l := &Listing{
		More:     o.More,
		Snapshot: i.Snapshot,
		Prefix:   j.Join("input.prefix", i.Prefix, i.PrefixBase64),
		After:    j.Join("input.after", i.After, i.AfterBase64),
	}
	for _, item := range o.Items {
		if item.Key == nil && item.KeyBase64 == nil && j.Err == nil {
			j.Err = errors.New("a listed item without a key")
		}
		l.Items = append(l.Items, Item{
			Key:      j.Join("output.items.key", item.Key, item.KeyBase64),
			Value:    j.Join("output.items.value", item.Value, item.ValueBase64),
			Revision: item.Revision,
		})
	}
	return l
}

// UnmarshalJSON reads one line and validates it for any model. It refuses unknown members, except
// for those whose names begin with _, which it ignores.
func (o *Operation) UnmarshalJSON(b []byte) error {
	n, _, err := decodeOperation(b)
	if err == nil {
		*o = n
	}
	return err
}

// decodeOperation decodes and validates one line. lacksRevision reports whether the line is a
// refused write without the current revision, which the model Kvorum requires.
func decodeOperation(b []byte) (o Operation, lacksRevision bool, err error) {
	var in operationJSON
	if err := json.Unmarshal(b, &in); err != nil {
		return o, false, format.Explain(err, b)
	}
	if err := checkMembers(b, operationShape); err != nil {
		return o, false, err
	}
	switch {
	case in.Op != List && in.Key == nil && in.KeyBase64 == nil:
		return o, false, errors.New("key is missing")
	case in.Call == nil:
		return o, false, errors.New("call is missing: when the operation was called, in nanoseconds")
	}
	var j joiner
	o = Operation{
		Kind: in.Op, Key: j.Join("key", in.Key, in.KeyBase64), Input: j.input(in.Input), Output: j.output(in.Output),
		Outcome: in.Outcome, Call: *in.Call, Return: NoReturn, Client: in.Client, Node: in.Node, Receipt: in.Receipt,
	}
	if o.Kind == List {
		o.Listing = j.listing(in.Input, in.Output)
	}
	if j.Err != nil {
		return o, false, j.Err
	}
	switch unknown := o.Outcome == Unknown; {
	case unknown && in.Return != nil:
		return o, false, errors.New(
			"an operation of unknown outcome has no return, it may take effect at any time after its call: " +
				"leave it out")
	case unknown:
	case in.Return == nil:
		return o, false, fmt.Errorf("outcome %s needs return: when the operation came back, in nanoseconds",
			format.Quote(string(o.Outcome)))
	default:
		o.Return = *in.Return
	}
	return o, in.Output.lacksRevision(), o.Validate()
}

const (
	headerShape     format.Shape = "format version model"
	annotationLine  format.Shape = "annotation"
	annotationShape format.Shape = "kind text node start end"
	operationShape  format.Shape = "op key key_base64 input output outcome call return client node receipt"
	commitShape     format.Shape = "shard index position epoch op key key_base64 input output replayed"
	inputShape      format.Shape = "value value_base64 revision expected expected_base64 idempotency_key consistency " +
		"prefix prefix_base64 after after_base64 snapshot"
	outputShape  format.Shape = "result value value_base64 revision items more"
	itemShape    format.Shape = "key key_base64 value value_base64 revision"
	receiptShape format.Shape = "shard epoch term index consistency"
)

// checkMembers returns an error for unknown and repeated members. The text must be valid JSON.
func checkMembers(text []byte, s format.Shape) error {
	return format.CheckMembers(text, s, shapeOf)
}

// shapeOf gives the shape of the value of a member; for an array, that of its elements.
func shapeOf(member string) format.Shape {
	switch member {
	case "annotation":
		return annotationShape
	case "input":
		return inputShape
	case "output":
		return outputShape
	case "items":
		return itemShape
	case "receipt":
		return receiptShape
	}
	return format.AnyShape
}
