package wire

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// TestBatchOperationRefusesWhatCouldBeMeantOtherwise: each of these lines would lose or ignore
// something without an error.
func TestBatchOperationRefusesWhatCouldBeMeantOtherwise(t *testing.T) {
	for line, ok := range map[string]bool{
		`{"op":"put","key":"k","value":""}`:                  true,
		`{"op":"put","key":"k","value":"v","if_revision":3}`: true,
		`{"op":"get","key":"k"}`:                             true,
		`{"op":"put","key":"k"}`:                             false,
		`{"op":"put","key":"k","value":null}`:                false,
		// else the write would depend on nothing
		`{"op":"put","key":"k","value":"v","if_revision":null}`:                                       false,
		`{"op":"put","key":"k","value":"v","if_absent" : null}`:                                       false,
		`{"op":"put","key":"k","value":"null"}`:                                                       true,
		`{"op":"put","key":"k","value":"v","idempotency_key":""}`:                                     false,
		`{"op":"put","key":"k","value":"v","if_revision":0}`:                                          false,
		`{"op":"put","key":"k","value":"v","if_absemt":true}`:                                         false,
		`{"op":"delete","key":"k","value":"v"}`:                                                       false,
		` { "op" : "get" , "key" : "k" } `:                                                            true,
		`{"op":"restore","key":"k","value":"","revision":3,"base_revision":9}`:                        true,
		`{"op":"restore","key":"k","revision":3,"base_revision":9}`:                                   false,
		`{"op":"restore","key":"k","value":"v","base_revision":9}`:                                    false,
		`{"op":"restore","key":"k","value":"v","revision":9,"base_revision":3}`:                       false,
		`{"op":"restore","key":"k","value":"v","revision":3,"base_revision":9,"if_absent":true}`:      false,
		`{"op":"restore","key":"k","value":"v","revision":3,"base_revision":9,"idempotency_key":"i"}`: false,
		`{"op":"put","key":"k","value":"v","revision":3}`:                                             false,
		// a bound must not be ignored
		`{"op":"increment","key":"k","min":0,"max":0}`: true,
		`{"op":"increment","key":"k","min":null}`:      false,
		`{"op":"put","key":"k","value":"1","max":0}`:   false,
		// an empty key is the handler's to refuse
		`{"op":"get"}`: true,
		`{}`:           true,
		`null`:         false,
		`[]`:           false,
		`"op"`:         false,
	} {
		var o BatchOperation
		if err := json.Unmarshal([]byte(line), &o); (err == nil) != ok {
			t.Errorf("%s: %v", line, err)
		}
	}
	revision := uint64(7)
	for _, o := range []BatchOperation{
		{Op: "put", Key: []byte("k"), Value: []byte{}},
		{Op: "delete", Key: []byte{0xff}, IfRevision: &revision},
	} {
		raw, err := json.Marshal(o)
		var back BatchOperation
		if err == nil {
			err = json.Unmarshal(raw, &back)
		}
		if err != nil || back.Op != o.Op || string(back.Key) != string(o.Key) ||
			!reflect.DeepEqual(back.IfRevision, o.IfRevision) {
			t.Errorf("%+v: %s gave %+v, %v", o, raw, back, err)
		}
	}
}

// TestBatchOperationFields: misspelt and repeated fields, which encoding/json accepts, are refused
// by name.
func TestBatchOperationFields(t *testing.T) {
	for line, want := range map[string]string{
		`{"op":"put","key":"k","value":"v","key":"l"}`:        `field "key" is given twice`,
		`{"op":"put","key":"k","value":"v","\u006bey":"l"}`:   `field "key" is given twice`,
		`{"op":"put","op":"get","key":"k","value":"v"}`:       `field "op" is given twice`,
		`{"op":"put","key":"k","value":null,"value":"v"}`:     `field "value" is null`,
		`{"op":"put","key":"k","value":"v","If_Absent":true}`: `field "If_Absent" is unknown: it is spelt "if_absent"`,
		`{"OP":"put","key":"k","value":"v"}`:                  `field "OP" is unknown: it is spelt "op"`,
		// the Kelvin sign, which folds to k
		`{"op":"put","\u212aey":"k","value":"v"}`:    `is unknown`,
		`{"op":"put","key":"k","value":"v","ttl":5}`: `field "ttl" is unknown`,
		`{"":1}`:                                 `field "" is unknown`,
		`{"op":5}`:                               `field "op" holds a JSON number: want text in quotes`,
		`{"op":"put","key":"k","value":{"a":1}}`: `field "value" holds a JSON object: want text in quotes`,
		`{"op":"put","key":"k","value":"v","if_absent":1}`: `field "if_absent" holds a JSON number: want true or false`,
		`{"op":"put","key":"k","value":"v","if_revision":-1}`: `field "if_revision" holds a JSON number -1: ` +
			`want a whole number from 0`,
		`{"op":"put","key":"k","value":"v","if_revision":1.5}`: `field "if_revision" holds a JSON number 1.5: ` +
			`want a whole number from 0`,
		`{"op":"put","` + strings.Repeat("x", 100) + `":1}`: `xxx..." is unknown`,
	} {
		var o BatchOperation
		if err := json.Unmarshal([]byte(line), &o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", line, err, want)
		}
	}
}

// FuzzBatchOperation: a line that is accepted has each field once and correctly spelt, means the
// same to encoding/json, and is read back as it was written.
func FuzzBatchOperation(f *testing.F) {
	for _, line := range []string{
		`{"op":"put","key":"k","value":"v","if_revision":3,"idempotency_key":"i"}`,
		`{"op":"put","key_base64":"/w==","value_base64":"AA=="}`,
		`{"op":"delete","key":"k","if_present":true}`,
		`{"op":"get","key":"k","Key":"l"}`,
		`{"op":"get","key":"k","key":"l"}`,
		`{"op":"get","k\u0065y":"k"}`,
		`null`,
		`{"op":"get"}{}`,
	} {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		var o BatchOperation
		if json.Unmarshal(line, &o) != nil {
			return
		}
		var fields map[string]json.RawMessage
		if err := json.Unmarshal(line, &fields); err != nil {
			t.Fatalf("%s is no object: %v", line, err)
		}
		for name := range fields {
			if !slices.Contains(batchFields[:], name) {
				t.Fatalf("%s: took a field %q", line, name)
			}
		}
		if names := fieldNames(line); len(names) != len(fields) {
			t.Fatalf("%s: %d names, but %d different ones", line, len(names), len(fields))
		}
		var lax batchOperationJSON
		if err := json.Unmarshal(line, &lax); err != nil || lax.Op != o.Op || lax.IfAbsent != o.IfAbsent ||
			lax.IfPresent != o.IfPresent || (lax.IdempotencyKey != nil && *lax.IdempotencyKey != o.IdempotencyKey) {
			t.Fatalf("%s: took %+v, encoding/json %+v (%v)", line, o, lax, err)
		}
		raw, err := json.Marshal(o)
		var back BatchOperation
		if err == nil {
			err = json.Unmarshal(raw, &back)
		}
		if err != nil || !bytes.Equal(back.Key, o.Key) || !bytes.Equal(back.Value, o.Value) || back.Op != o.Op ||
			!reflect.DeepEqual(back.IfRevision, o.IfRevision) {
			t.Fatalf("%s: %+v was written as %s and read as %+v (%v)", line, o, raw, back, err)
		}
	})
}

// fieldNames are the names of a valid object's own fields, by tokens.
func fieldNames(object []byte) (names []string) {
	tokens := json.NewDecoder(bytes.NewReader(object))
	depth, isName := 0, true
	for {
		token, err := tokens.Token()
		if err != nil {
			return names
		}
		if d, is := token.(json.Delim); is {
			if d == '{' || d == '[' {
				depth++
			} else {
				depth--
			}
			isName = true
			continue
		}
		if depth == 1 {
			if isName {
				names = append(names, token.(string))
			}
			isName = !isName
		}
	}
}

func BenchmarkBatchOperation(b *testing.B) {
	line, err := json.Marshal(BatchOperation{
		Op:             "put",
		Key:            []byte("user:a"),
		Value:          bytes.Repeat([]byte("v"), 100),
		IdempotencyKey: "import-12345",
	})
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		var o BatchOperation
		if err := json.Unmarshal(line, &o); err != nil {
			b.Fatal(err)
		}
	}
}

func TestNumericComparisons(t *testing.T) {
	for fields, ok := range map[string]bool{
		`"greater":0`: true, `"less":0`: true, `"less":-9223372036854775808`: true,
		`"greater":0,"less":5`: false, `"absent":true,"less":5`: false, `"less":null`: false,
		`"less":"5"`: false, `"less":1.5`: false, `"greater":9223372036854775808`: false,
	} {
		var c Comparison
		text := `{"key":"k",` + fields + `}`
		err := json.Unmarshal([]byte(text), &c)
		if again, _ := json.Marshal(c); (err == nil) != ok || (ok && string(again) != text) {
			t.Errorf("%s became %s: %v", text, again, err)
		}
	}
}

func TestFieldOfAnotherOperationIsNotDropped(t *testing.T) {
	for _, o := range []BatchOperation{
		{Op: "increment", Value: []byte("5")},
		{Op: "delete", Value: []byte("old")},
		{Op: "put", By: 5},
	} {
		o.Key = []byte("k")
		marshaled, _ := json.Marshal(o)
		for _, line := range [][]byte{marshaled, o.AppendLine(nil)} {
			err := json.Unmarshal(line, new(BatchOperation))
			if err == nil || !strings.Contains(err.Error(), "only a") {
				t.Errorf("%+v was sent as %s: %v", o, line, err)
			}
		}
	}
}

func TestValueOfAComparisonIsNotDropped(t *testing.T) {
	line, _ := json.Marshal(Comparison{Key: []byte("k"), Present: true, Value: []byte("v")})
	if json.Unmarshal(line, new(Comparison)) == nil {
		t.Errorf("two conditions were sent as one: %s", line)
	}
}
