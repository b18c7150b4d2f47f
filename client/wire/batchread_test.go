package wire

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
)

func usualLines() []string {
	return []string{
		`{"op":"get","key":"a"}`,
		`{"op":"delete","key_base64":"/w==","if_present":true,"if_revision":9999999999999999999}`,
		`{"op":"put","key":"a","value":"","if_absent":true,"ttl_ms":315360000000,"idempotency_key":"k"}`,
		`{"op":"put","key":"a","value":"","write_id":"0123456789abcdef-10-00c0ffee"}`,
		`{"index":0,"status":200,"outcome":"applied","revision":1,"value":"abcde"}`,
		`{"index":10,"status":200,"outcome":"applied","value_base64":"/w==","ttl_ms":1,"replayed":true,` +
			`"receipt":{"node":"n"}}`,
	}
}

// compareWithJSON checks that what is read without encoding/json is read by it in the same way.
func compareWithJSON(t *testing.T, d *ResultDecoder, line []byte) (isUsual bool) {
	operation, isOperation := ParseUsualOperation(line)
	if want := (BatchOperation{}); isOperation {
		if err := json.Unmarshal(line, &want); err != nil || !ValidText(line) || !reflect.DeepEqual(operation, want) {
			t.Fatalf("%q: got %+v, want %+v, %v", line, operation, want, err)
		}
	}
	buffer := bytes.Clone(line)
	result, isResult := d.decodeUsual(buffer)
	clear(buffer)
	if want := (BatchResult{}); isResult {
		if err := json.Unmarshal(line, &want); err != nil || !reflect.DeepEqual(result, want) {
			t.Fatalf("%q: got %+v, want %+v, %v", line, result, want, err)
		}
	}
	return isOperation || isResult
}

func TestUsualLinesWithOneChange(t *testing.T) {
	var d ResultDecoder
	for _, line := range usualLines() {
		if !compareWithJSON(t, &d, []byte(line)) {
			t.Errorf("%s is left to encoding/json", line)
		}
		for i := range len(line) {
			for end := i; end <= len(line); end++ {
				compareWithJSON(t, &d, []byte(line[:i]+line[end:]))
			}
			for b := range 256 {
				start := line[:i] + string([]byte{byte(b)})
				compareWithJSON(t, &d, []byte(start+line[i:]))
				compareWithJSON(t, &d, []byte(start+line[i+1:]))
			}
		}
	}
}

func FuzzReadUsualLines(f *testing.F) {
	for _, line := range usualLines() {
		f.Add([]byte(line + "\n" + line))
	}
	f.Fuzz(func(t *testing.T, lines []byte) {
		var d ResultDecoder
		for line := range bytes.SplitSeq(lines, []byte{'\n'}) {
			compareWithJSON(t, &d, line)
		}
	})
}

func FuzzAppendLines(f *testing.F) {
	f.Add("put", []byte("a"), []byte("<é\n"), "k\"", uint64(7), uint8(0b11111))
	f.Add("restore", []byte{255}, []byte{}, "", uint64(1), uint8(0b100001))
	f.Add("increment", []byte("a"), []byte{}, "", uint64(3), uint8(0b1000001))
	f.Add("put", []byte("a"), []byte{255}, "", uint64(3), uint8(1))
	f.Fuzz(func(t *testing.T, op string, key, value []byte, text string, n uint64, bits uint8) {
		number := func(bit int) uint64 { return uint64(bits>>bit&1) * (n + uint64(bit)) }
		o := BatchOperation{
			Op:              op,
			Key:             key,
			Value:           value,
			IfAbsent:        bits&1 > 0 && op != "restore",
			IfPresent:       bits&2 > 0,
			TTLMilliseconds: number(3),
			By:              -int64(number(6)),
			IdempotencyKey:  text,
			WriteID:         WriteID{Writer: number(4), Number: number(4) / 2, Nonce: uint32(number(4))},
			Revision:        number(5),
			BaseRevision:    2 * number(5),
		}
		if bits>>2&1 > 0 {
			o.IfRevision = &n
		}
		wantSameMeaning(t, o, o.AppendLine(nil))
		r := BatchResult{
			Index:    int(n),
			Status:   int(bits),
			Outcome:  Outcome(op),
			Revision: number(2),
			Value:    value,
			HasValue: bits&1 > 0,
			TTL:      number(3),
			Replayed: bits&2 > 0,
		}
		if text != "" {
			r.Problem = &Problem{Detail: text}
		}
		var e ResultEncoder
		if got, want := e.AppendLine(nil, &r), append(appendJSON(nil, r), '\n'); !bytes.Equal(got, want) {
			t.Fatalf("got %s, want %s", got, want)
		}
		for index := range uint64(2) {
			r.Receipt = &Receipt{Node: text, Index: index}
			wantSameMeaning(t, r, e.AppendLine(nil, &r))
		}
	})
}

func wantSameMeaning[T any](t *testing.T, v T, line []byte) {
	var got, want T
	err, wantErr := json.Unmarshal(line, &got), json.Unmarshal(appendJSON(nil, v), &want)
	if (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
		t.Fatalf("%s: got %+v, %v; want %+v, %v", line, got, err, want, wantErr)
	}
}
