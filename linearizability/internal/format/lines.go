package format

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
)

// MaxLineBytes limits one line. It is enough for a key and two values of 1 MiB, even in base64. A
// longer listing must be split into several listings, using the members after and more.
const MaxLineBytes = 4 << 20

const byteOrderMark = "\xef\xbb\xbf"

// LineReader reads JSON lines and names the line in errors.
type LineReader struct {
	in     *bufio.Reader
	lines  *bufio.Scanner // of in; nil before the first line
	number int
}

func NewLineReader(r io.Reader) *LineReader { return &LineReader{in: bufio.NewReader(r)} }

// Next returns the next line that is not blank. It is valid until the next call.
func (l *LineReader) Next() ([]byte, error) {
	if l.lines == nil {
		if err := CheckEncoding(l.in); err != nil {
			return nil, fmt.Errorf("line 1: %w", err)
		}
		l.lines = bufio.NewScanner(l.in)
		l.lines.Buffer(make([]byte, 0, 64<<10), MaxLineBytes)
	}
	for l.lines.Scan() {
		l.number++
		if text := bytes.TrimSpace(l.lines.Bytes()); len(text) > 0 {
			return text, nil
		}
	}
	err := l.lines.Err()
	if err == nil {
		return nil, io.EOF
	}
	l.number++
	if errors.Is(err, bufio.ErrTooLong) {
		err = fmt.Errorf("the line is too long: the limit is %d bytes (4 MiB); a listing can be written as several, "+
			"with after and more", MaxLineBytes)
	}
	return nil, l.Wrap(err)
}

func (l *LineReader) Wrap(err error) error { return fmt.Errorf("line %d: %w", l.number, err) }

// CheckEncoding skips a byte order mark. It returns an error for files that are compressed or not
// in UTF-8.
func CheckEncoding(in *bufio.Reader) error {
	head, _ := in.Peek(len("\xfd7zXZ\x00")) // the next read returns the error again
	for _, f := range []struct{ magic, command string }{
		{"\x1f\x8b", "gzip -dc"},
		{"\x28\xb5\x2f\xfd", "zstd -dc"},
		{"\xfd7zXZ\x00", "xz -dc"},
		{"BZh", "bzip2 -dc"},
		{"PK\x03\x04", "unzip -p"},
	} {
		if strings.HasPrefix(string(head), f.magic) {
			return fmt.Errorf("the file is compressed: unpack it first, for example %s FILE | lincheck -", f.command)
		}
	}
	for _, mark := range []string{"\xff\xfe", "\xfe\xff"} {
		if strings.HasPrefix(string(head), mark) {
			return errors.New(
				"the file is in UTF-16: convert it first, for example iconv -f UTF-16 -t UTF-8 FILE | lincheck -")
		}
	}
	if strings.HasPrefix(string(head), byteOrderMark) {
		_, err := in.Discard(len(byteOrderMark))
		return err
	}
	return nil
}

// Explain turns an error of encoding/json into one that says what to change in the line.
func Explain(err error, text []byte) error {
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch text = bytes.TrimSpace(text); {
	case looksLikeEDN(text):
		return errors.New("this looks like EDN, not JSON: lincheck reads it with --format edn")
	case len(text) > 0 && text[0] == '[':
		return errors.New("this is an array: write each operation as one object {...} on its own line, " +
			"without [ ] and commas (EDN: --format edn)")
	case errors.As(err, &kind):
		return wrongType(kind)
	case errors.As(err, &syntax) && strings.HasPrefix(syntax.Error(), "unexpected end"):
		return errors.New("unexpected end of the line: write each object {...} on one line")
	case errors.As(err, &syntax):
		return fmt.Errorf("invalid JSON: %w, at byte %d of the line", err, syntax.Offset)
	}
	return err
}

func looksLikeEDN(text []byte) bool {
	if len(text) == 0 {
		return false
	}
	inner := bytes.TrimLeft(text, "([{ \t")
	return strings.IndexByte("#;(", text[0]) >= 0 || (len(inner) < len(text) && len(inner) > 0 && inner[0] == ':')
}

// wrongType says which member has the wrong type, and which type it must have.
func wrongType(e *json.UnmarshalTypeError) error {
	want := "an object {...}"
	switch t := e.Type; t.Kind() {
	case reflect.String:
		want = `text in quotes, such as "5"`
	case reflect.Bool:
		want = "true or false"
	case reflect.Slice:
		want = "an array [...]"
	case reflect.Int, reflect.Int64:
		want = "a whole number, without quotes, point or exponent"
	case reflect.Uint32, reflect.Uint64:
		want = "a whole number from 0 on, without quotes, point or exponent"
	}
	if e.Field == "call" || e.Field == "return" {
		want += " (nanoseconds)"
	}
	what := e.Field
	if what == "" {
		what = "the line"
	}
	return fmt.Errorf("%s must be %s, not %s", what, want, shownType(e.Value))
}

// shownType adds the article to the name that encoding/json gives to a type.
func shownType(value string) string {
	number, isNumber := strings.CutPrefix(value, "number ")
	switch {
	case isNumber:
		return Clip(number, MaxShown)
	case value == "array", value == "object":
		return "an " + value
	}
	return "a " + value
}
