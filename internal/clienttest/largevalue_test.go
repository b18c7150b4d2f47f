package clienttest

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
)

// TestWriteToEqualsMarshalJSON: a line that is written in pieces has the same meaning as that of
// MarshalJSON.
func TestWriteToEqualsMarshalJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		value := []byte(strings.Repeat(rapid.StringN(1, 9, -1).Draw(t, "text"),
			rapid.IntRange(0, 3000).Draw(t, "times")))
		if rapid.Bool().Draw(t, "binary") {
			value = append(value, 0xff)
		}
		entry := wire.Entry{Key: []byte(rapid.StringN(1, 9, -1).Draw(t, "key")), Value: value, Revision: 7}
		var line bytes.Buffer
		if n, err := entry.WriteTo(&line); err != nil || n != int64(line.Len()) {
			t.Fatalf("wrote %d of %d bytes: %v", n, line.Len(), err)
		}
		var got wire.Entry
		err := json.Unmarshal(line.Bytes(), &got)
		if err != nil || !reflect.DeepEqual(got, entry) || bytes.Count(line.Bytes(), []byte{'\n'}) != 1 {
			t.Fatalf("%v: read %d bytes of value, want %d", err, len(got.Value), len(value))
		}
		result := wire.BatchResult{
			Index:    3,
			Status:   200,
			Outcome:  wire.Applied,
			Revision: 7,
			Value:    value,
			HasValue: true,
		}
		line.Reset()
		if _, err := result.WriteTo(&line); err != nil {
			t.Fatal(err)
		}
		var gotResult wire.BatchResult
		if err := json.Unmarshal(line.Bytes(), &gotResult); err != nil || !reflect.DeepEqual(gotResult, result) {
			t.Fatalf("%v: read %+v", err, gotResult)
		}
	})
}
