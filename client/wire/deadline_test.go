package wire

import (
	"testing"
	"time"
)

func FuzzDeadline(f *testing.F) {
	for _, text := range []string{
		"2030-01-31T18:00:00Z", "2030-01-31T18:00:00.123999+02:00", "0001-01-01T00:00:00Z", "1970-01-01T00:00:00.0009Z",
		"9999-12-31T23:59:59-01:00", "1900000000", "",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		deadline, err := ParseDeadline(text)
		if err != nil {
			return
		}
		exact, _ := time.Parse(time.RFC3339, text)
		if cut := exact.Sub(deadline); deadline.IsZero() || cut < 0 || cut >= time.Millisecond {
			t.Fatalf("%q became %v", text, deadline)
		}
		line := (&BatchOperation{Op: "put", Key: []byte("k"), ExpiresAt: deadline}).AppendLine(nil)
		var general BatchOperation
		usual, ok := ParseUsualOperation(line[:len(line)-1])
		if err := general.UnmarshalJSON(line); err != nil || !ok || !usual.ExpiresAt.Equal(deadline) ||
			!general.ExpiresAt.Equal(deadline) {
			t.Fatalf("%s: %+v, %+v, %v", line, usual, general, err)
		}
		line = new(ResultEncoder).AppendLine(nil, &BatchResult{Status: 200, Outcome: Applied, ExpiresAt: deadline})
		if result, err := new(ResultDecoder).Decode(line); err != nil || !result.ExpiresAt.Equal(deadline) {
			t.Fatalf("%s: %+v, %v", line, result, err)
		}
	})
}

func TestLinesWithBadDeadlinesAreRefused(t *testing.T) {
	for _, fields := range []string{
		`"expires_at":""`,
		`"expires_at":null`,
		`"expires_at":1900000000`,
		`"expires_at":"2030-01-31T18:00:00"`,
		`"expires_at":"0001-01-01T00:00:00Z"`,
		`"ttl_ms":5,"expires_at":"2030-01-31T18:00:00Z"`,
	} {
		rest := `"key":"k","value":"v",` + fields + "}"
		line := []byte(`{"op":"put",` + rest)
		_, isUsual := ParseUsualOperation(line)
		_, err := ParseEntry([]byte("{" + rest))
		if err == nil || isUsual || new(BatchOperation).UnmarshalJSON(line) == nil {
			t.Errorf("%s was accepted", fields)
		}
	}
}
