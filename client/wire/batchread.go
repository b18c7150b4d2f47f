package wire

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"math"
	"time"
)

// ParseUsualOperation is a fast path for parsing a line of a batch, given without its newline. It
// accepts only a valid get, put or delete in exactly the form that AppendLine writes. For any other
// line ok is false, and the caller must fall back to UnmarshalJSON. Key and Value may share memory
// with line.
func ParseUsualOperation(line []byte) (o BatchOperation, ok bool) {
	l := usualLine{rest: line}
	switch {
	case l.skip(`{"op":"put"`):
		o.Op = "put"
	case l.skip(`{"op":"get"`):
		o.Op = "get"
	case l.skip(`{"op":"delete"`):
		o.Op = "delete"
	default:
		return o, false
	}
	o.Key, _ = l.bytes(`,"key`)
	o.Value, _ = l.bytes(`,"value`)
	o.IfAbsent, o.IfPresent = l.skip(`,"if_absent":true`), l.skip(`,"if_present":true`)
	if revision := l.positive(`,"if_revision":`, math.MaxUint64); revision != 0 {
		o.IfRevision = new(uint64) // allocated only for lines that have the field
		*o.IfRevision = revision
	}
	if o.Op == "put" {
		o.TTLMilliseconds = l.positive(`,"ttl_ms":`, uint64(MaxTTL/time.Millisecond))
		if o.TTLMilliseconds == 0 {
			o.ExpiresAt = l.deadline()
		}
	}
	if l.skip(`,"idempotency_key":"`) {
		if o.IdempotencyKey = string(l.text()); o.IdempotencyKey == "" {
			return o, false
		}
	} else if l.skip(`,"write_id":"`) {
		var err error
		if o.WriteID, err = ParseWriteID(string(l.text())); err != nil {
			return o, false
		}
	}
	return o, l.ends() && (o.Value != nil) == (o.Op == "put")
}

// ResultDecoder reads the results of one batch. The zero value is ready for use.
type ResultDecoder struct {
	receipt     *Receipt // the last receipt, cached because most results of an auto-batch have the same receipt
	receiptJSON string
}

// Decode reads a line as json.Unmarshal does. The result shares no memory with line.
func (d *ResultDecoder) Decode(line []byte) (BatchResult, error) {
	if usual, ok := d.decodeUsual(bytes.TrimSuffix(line, []byte{'\n'})); ok {
		return usual, nil
	}
	var r BatchResult
	err := r.UnmarshalJSON(line)
	return r, err
}

// decodeUsual is the fast path of Decode. It accepts only a successful result in exactly the form
// that ResultEncoder writes.
func (d *ResultDecoder) decodeUsual(line []byte) (r BatchResult, ok bool) {
	l := usualLine{rest: line}
	if !l.skip(`{"index":0`) {
		if r.Index = int(l.positive(`{"index":`, math.MaxInt32)); r.Index == 0 {
			return r, false
		}
	}
	r.Status = int(l.positive(`,"status":`, math.MaxInt32))
	if !l.skip(`,"outcome":"applied"`) {
		return r, false
	}
	r.Outcome, r.Revision = Applied, l.positive(`,"revision":`, math.MaxUint64)
	value, isOfLine := l.bytes(`,"value`)
	if isOfLine {
		value = bytes.Clone(value)
	}
	r.Value, r.HasValue = value, value != nil
	r.TTL, r.ExpiresAt, r.Replayed = l.positive(`,"ttl_ms":`, math.MaxUint64), l.deadline(), l.skip(`,"replayed":true`)
	if l.skip(`,"receipt":`) {
		last := max(0, len(l.rest)-1)
		r.Receipt, l.rest = d.decodeReceipt(l.rest[:last]), l.rest[last:]
		return r, r.Receipt != nil && l.ends()
	}
	return r, l.ends()
}

// decodeReceipt parses a receipt. It returns nil if text is not a valid receipt.
func (d *ResultDecoder) decodeReceipt(text []byte) *Receipt {
	if string(text) != d.receiptJSON {
		var receipt *Receipt
		if json.Unmarshal(text, &receipt) != nil {
			return nil
		}
		d.receipt, d.receiptJSON = receipt, string(text)
	}
	return d.receipt
}

// usualLine is a minimal JSON parser for lines whose fields are in a known order, without white
// space or escapes. If an expected field does not come next, it counts as absent. On any unexpected
// input the parser discards the rest of the line, so that the final call of ends returns false.
type usualLine struct{ rest []byte }

func (l *usualLine) ends() bool { return string(l.rest) == "}" }

func (l *usualLine) skip(text string) bool {
	if len(l.rest) < len(text) || string(l.rest[:len(text)]) != text {
		return false
	}
	l.rest = l.rest[len(text):]
	return true
}

// positive reads a field with a number from 1 to limit; 0 if it is absent.
func (l *usualLine) positive(field string, limit uint64) (n uint64) {
	const maxDigits = 19 // more could overflow
	if !l.skip(field) {
		return 0
	}
	i := 0
	for ; i < min(len(l.rest), maxDigits) && '0' <= l.rest[i] && l.rest[i] <= '9'; i++ {
		n = n*10 + uint64(l.rest[i]-'0')
	}
	if i == 0 || l.rest[0] == '0' || n > limit {
		i = len(l.rest)
	}
	l.rest = l.rest[i:]
	return n
}

// deadline reads the field expires_at; the zero time if it is absent.
func (l *usualLine) deadline() time.Time {
	if !l.skip(`,"expires_at":"`) {
		return time.Time{}
	}
	deadline, err := ParseDeadline(string(l.text()))
	if err != nil {
		l.rest = nil
	}
	return deadline
}

// text reads a string whose opening quote was skipped.
func (l *usualLine) text() []byte {
	end := bytes.IndexByte(l.rest, '"')
	if end < 0 || !isPlain(l.rest[:end]) {
		l.rest = nil
		return nil
	}
	text := l.rest[:end:end]
	l.rest = l.rest[end+1:]
	return text
}

// bytes reads a field that appendBytes has written. b is nil if the field is absent. isOfLine
// reports whether b shares memory with the line.
func (l *usualLine) bytes(field string) (b []byte, isOfLine bool) {
	switch {
	case !l.skip(field):
		return nil, false
	case l.skip(`":"`):
		return l.text(), true
	case l.skip(`_base64":"`):
		if b, err := base64.StdEncoding.AppendDecode(nil, l.text()); err == nil && len(b) > 0 {
			return b, false
		}
	}
	l.rest = nil
	return nil, false
}
