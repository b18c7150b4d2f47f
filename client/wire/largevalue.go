package wire

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"unicode/utf8"
)

// LargeValue is the value size in bytes from which callers should use WriteTo instead of
// MarshalJSON. MarshalJSON temporarily needs up to 13 times the size of the value in memory.
const LargeValue = 32 << 10

// valuePiece is how much of a value is encoded at once, in bytes.
const valuePiece = 8 << 10

// WriteTo writes the entry as one line, encoding the value in small pieces. The result is the same
// JSON object as MarshalJSON produces, except that the value comes last.
func (e Entry) WriteTo(out io.Writer) (int64, error) {
	j := e.withoutBytes()
	j.Key, j.KeyBase64 = textOrBase64(e.Key)
	return writeWithValue(out, j, e.Value)
}

// WriteTo is Entry.WriteTo for the result of a get.
func (r BatchResult) WriteTo(out io.Writer) (int64, error) {
	return writeWithValue(out, r.withoutValue(), r.Value)
}

// IsLarge reports whether the event should be written with WriteTo.
func (e KeyEvent) IsLarge() bool {
	return len(e.Value) >= LargeValue || (e.Previous != nil && len(e.Previous.Value) >= LargeValue)
}

// WriteTo is Entry.WriteTo for an event.
func (e KeyEvent) WriteTo(out io.Writer) (int64, error) {
	j := e.withoutBytes()
	j.Key, j.KeyBase64 = textOrBase64(e.Key)
	counted := &countingWriter{out: out}
	counted.beginObject(j)
	if e.HasValue {
		counted.writeValue(e.Value)
	}
	if e.Previous != nil {
		counted.write([]byte(`,"previous":`))
		counted.beginObject(entryJSON{Revision: e.Previous.Revision})
		counted.writeValue(e.Previous.Value)
		counted.write([]byte("}"))
	}
	counted.write([]byte("}\n"))
	return counted.n, counted.err
}

// writeWithValue writes one line with a JSON object that consists of fields, followed by the value.
// fields must not encode to an empty object.
func writeWithValue(out io.Writer, fields any, value []byte) (int64, error) {
	counted := &countingWriter{out: out}
	counted.beginObject(fields)
	counted.writeValue(value)
	counted.write([]byte("}\n"))
	return counted.n, counted.err
}

// beginObject writes fields as a JSON object without the closing brace. The object must not be
// empty.
func (c *countingWriter) beginObject(fields any) {
	start, err := json.Marshal(fields)
	if err != nil {
		c.err = err
		return
	}
	c.write(start[:len(start)-1])
}

// writeValue adds a value to the fields of an object.
func (c *countingWriter) writeValue(value []byte) {
	if utf8.Valid(value) {
		c.write([]byte(`,"value":"`))
		c.writeText(value)
	} else {
		c.write([]byte(`,"value_base64":"`))
		encoder := base64.NewEncoder(base64.StdEncoding, c)
		_, _ = encoder.Write(value) // c keeps the error
		_ = encoder.Close()
	}
	c.write([]byte(`"`))
}

// countingWriter keeps the first error and writes nothing after it.
type countingWriter struct {
	out io.Writer
	n   int64
	err error
}

func (c *countingWriter) Write(p []byte) (int, error) {
	c.write(p)
	return len(p), c.err
}

func (c *countingWriter) write(p []byte) {
	if c.err == nil {
		var n int
		n, c.err = c.out.Write(p)
		c.n += int64(n)
	}
}

// writeText writes valid UTF-8 as the inside of a JSON string.
func (c *countingWriter) writeText(text []byte) {
	for len(text) > 0 && c.err == nil {
		n := min(valuePiece, len(text))
		for n < len(text) && !utf8.RuneStart(text[n]) { // cut between characters
			n--
		}
		quoted, err := json.Marshal(string(text[:n]))
		if err != nil {
			c.err = err
			return
		}
		c.write(quoted[1 : len(quoted)-1])
		text = text[n:]
	}
}
