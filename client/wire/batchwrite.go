package wire

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
	"time"
	"unicode/utf8"
)

// With encoding/json, encoding and decoding the lines of a batch took more CPU time than executing
// its writes. So this file writes the common lines without reflection, and batchread.go reads them.

// AppendLine appends the operation as a line of a batch. The line is equivalent to the output of
// MarshalJSON, but it also uses base64 for text that would need escapes or is not ASCII.
func (o *BatchOperation) AppendLine(line []byte) []byte {
	line = appendText(append(line, `{"op":`...), o.Op)
	line = appendBytes(line, `,"key`, o.Key)
	if o.sendsValue() {
		line = appendBytes(line, `,"value`, o.Value)
	}
	line = appendIf(line, `,"if_absent":true`, o.IfAbsent)
	line = appendIf(line, `,"if_present":true`, o.IfPresent)
	if o.IfRevision != nil {
		line = strconv.AppendUint(append(line, `,"if_revision":`...), *o.IfRevision, 10)
	}
	line = appendUnlessZero(line, `,"ttl_ms":`, o.TTLMilliseconds)
	line = appendDeadline(line, o.ExpiresAt)
	if o.sendsBy() {
		line = strconv.AppendInt(append(line, `,"by":`...), o.By, 10)
	}
	line = appendUnlessNil(line, `,"min":`, o.Min)
	line = appendUnlessNil(line, `,"max":`, o.Max)
	if o.IdempotencyKey != "" {
		line = appendText(append(line, `,"idempotency_key":`...), o.IdempotencyKey)
	}
	if !o.WriteID.IsZero() {
		line = append(o.WriteID.appendText(append(line, `,"write_id":"`...)), '"')
	}
	line = appendUnlessZero(line, `,"revision":`, o.Revision)
	line = appendUnlessZero(line, `,"base_revision":`, o.BaseRevision)
	return append(line, "}\n"...)
}

// ResultEncoder writes the results of one batch. The zero value is ready for use.
type ResultEncoder struct {
	receipt     *Receipt // the last receipt, cached because most results of an auto-batch have the same receipt
	receiptJSON []byte
}

// AppendLine appends the same JSON as MarshalJSON, followed by a newline. There is one difference:
// in a result with a receipt, which only client libraries read, a value that would need escapes or
// is not ASCII is written in base64.
func (e *ResultEncoder) AppendLine(line []byte, r *BatchResult) []byte {
	line = strconv.AppendInt(append(line, `{"index":`...), int64(r.Index), 10)
	line = strconv.AppendInt(append(line, `,"status":`...), int64(r.Status), 10)
	line = appendText(append(line, `,"outcome":`...), string(r.Outcome))
	line = appendUnlessZero(line, `,"revision":`, r.Revision)
	if r.HasValue && r.Receipt == nil && utf8.Valid(r.Value) {
		line = appendText(append(line, `,"value":`...), r.Value)
	} else if r.HasValue {
		line = appendBytes(line, `,"value`, r.Value)
	}
	if r.Problem != nil {
		line = appendJSON(append(line, `,"problem":`...), r.Problem)
	}
	line = appendUnlessZero(line, `,"ttl_ms":`, r.TTL)
	line = appendDeadline(line, r.ExpiresAt)
	line = appendIf(line, `,"replayed":true`, r.Replayed)
	if r.Receipt != nil {
		if r.Receipt != e.receipt {
			e.receipt, e.receiptJSON = r.Receipt, appendJSON(e.receiptJSON[:0], r.Receipt)
		}
		line = append(append(line, `,"receipt":`...), e.receiptJSON...)
	}
	return append(line, "}\n"...)
}

// notPlain is 0 for the ASCII characters that encoding/json writes as they are, else 1.
var notPlain = func() (table [256]byte) {
	for b := range table {
		if b < ' ' || b > '~' || b == '"' || b == '\\' || b == '<' || b == '>' || b == '&' {
			table[b] = 1
		}
	}
	return table
}()

func isPlain[T string | []byte](text T) bool {
	var found byte
	for ; len(text) >= 4 && found == 0; text = text[4:] {
		found = notPlain[text[0]] | notPlain[text[1]] | notPlain[text[2]] | notPlain[text[3]]
	}
	for i := 0; i < len(text) && found == 0; i++ {
		found = notPlain[text[i]]
	}
	return found == 0
}

func appendText[T string | []byte](line []byte, text T) []byte {
	if !isPlain(text) {
		return appendJSON(line, string(text))
	}
	return append(append(append(line, '"'), text...), '"')
}

// appendBytes appends b as a text field, or as a base64 field if b is not plain text. field lacks
// the closing quote of the name, as in `,"key`, so that "_base64" can be added.
func appendBytes(line []byte, field string, b []byte) []byte {
	line = append(line, field...)
	if isPlain(b) {
		return append(append(append(line, `":"`...), b...), '"')
	}
	return append(base64.StdEncoding.AppendEncode(append(line, `_base64":"`...), b), '"')
}

func appendJSON(line []byte, v any) []byte {
	text, _ := json.Marshal(v) // strings, whole numbers and structs of them never fail
	return append(line, text...)
}

func appendUnlessZero(line []byte, field string, n uint64) []byte {
	if n == 0 {
		return line
	}
	return strconv.AppendUint(append(line, field...), n, 10)
}

func appendUnlessNil(line []byte, field string, n *int64) []byte {
	if n == nil {
		return line
	}
	return strconv.AppendInt(append(line, field...), *n, 10)
}

func appendDeadline(line []byte, deadline time.Time) []byte {
	if deadline.IsZero() {
		return line
	}
	return appendText(append(line, `,"expires_at":`...), FormatDeadline(deadline))
}

func appendIf(line []byte, field string, wanted bool) []byte {
	if !wanted {
		return line
	}
	return append(line, field...)
}
