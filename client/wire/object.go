package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// readObject parses one JSON object into a struct, more strictly than encoding/json does. known
// lists the allowed field names. It is an error if a field is unknown, is in the wrong case,
// appears twice, or is null. A null usually comes from a variable that the caller forgot to set. If
// null were treated as an absent field, a conditional write would silently become unconditional.
func readObject(text []byte, into any, known []string) error {
	if err := checkFields(text, known); err != nil {
		return err
	}
	err := json.Unmarshal(text, into)
	var wrong *json.UnmarshalTypeError
	if errors.As(err, &wrong) && wrong.Field != "" { // reword the error so that it does not mention Go types
		want := map[string]string{
			"string":     "text in quotes",
			"bool":       "true or false",
			"uint32":     "a whole number from 0",
			"wire.Shard": "a whole number from 0",
			"uint64":     "a whole number from 0",
			"int64":      "a whole number",
		}[wrong.Type.String()]
		if wrong.Type.Kind() == reflect.Slice {
			want = "a list, [...]"
		}
		return fmt.Errorf("field %q holds a JSON %s: want %s", wrong.Field, wrong.Value, want)
	}
	return err
}

// ParseEntry parses one line of an import file. Entry.UnmarshalJSON is lenient, so that it accepts
// what a newer node may send. ParseEntry instead rejects ambiguous input: unknown and duplicated
// fields, a missing value, and invalid Unicode, which encoding/json would silently replace. A
// revision is accepted, but an import does not use it.
func ParseEntry(line []byte) (Entry, error) {
	if !ValidText(line) {
		return Entry{}, errors.New("not valid Unicode: give bytes that are not text as key_base64 and value_base64")
	}
	var j entryJSON
	err := readObject(line, &j, []string{
		"key", "key_base64", "value", "value_base64", "revision", "ttl_ms", "expires_at",
	})
	if err != nil {
		return Entry{}, err
	}
	if j.Value == nil && j.ValueBase64 == nil {
		return Entry{}, errors.New(`no value: give value or value_base64 ("value":"" for the empty value)`)
	}
	if j.TTL > 0 && j.ExpiresAt != nil {
		return Entry{}, errTwoExpiries
	}
	return j.entry()
}

// checkFields checks the top-level fields of a JSON object as readObject describes. It does not
// validate the syntax, so it may return nil for invalid JSON.
func checkFields(text []byte, known []string) error {
	var space [16]string
	seen := space[:0]
	depth, isName := 0, false
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '{', '[':
			if depth++; depth == 1 && text[i] == '[' {
				return errNoObject
			}
			isName = depth == 1
		case '}', ']':
			depth--
		case ',':
			isName = depth == 1
		case '"':
			end := stringEnd(text, i)
			if depth == 0 {
				return errNoObject
			}
			if isName {
				isName = false
				name, err := checkField(text[i:end], known, seen)
				if err != nil {
					return err
				}
				seen = append(seen, name)
				if isNull(text[end:]) {
					return fmt.Errorf("field %q is null: give it a value, or leave it out", name)
				}
			}
			i = end - 1
		}
	}
	if len(seen) == 0 && !strings.Contains(string(text), "{") {
		return errNoObject
	}
	return nil
}

// isNull reports whether the value behind a field's name is null.
func isNull(text []byte) bool {
	text = bytes.TrimLeft(text, " \t\r\n")
	if len(text) == 0 || text[0] != ':' {
		return false
	}
	return bytes.HasPrefix(bytes.TrimLeft(text[1:], " \t\r\n"), []byte("null"))
}

var errNoObject = errors.New("want one object, {...}")

// stringEnd returns the position after the closing quote of the JSON string that begins at i.
func stringEnd(text []byte, i int) int {
	for i++; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}

func checkField(quoted []byte, known, seen []string) (string, error) {
	name := ""
	if len(quoted) > 2 {
		if i := slices.Index(known, string(quoted[1:len(quoted)-1])); i >= 0 {
			// the usual case, without allocating
			name = known[i]
		}
	}
	if name == "" {
		if err := json.Unmarshal(quoted, &name); err != nil {
			return "", err
		}
	}
	switch lower := strings.ToLower(name); {
	case slices.Contains(seen, name):
		return "", fmt.Errorf("field %q is given twice: give it once", name)
	case slices.Contains(known, name):
		return name, nil
	case slices.Contains(known, lower):
		return "", fmt.Errorf("field %q is unknown: it is spelt %q", name, lower)
	}
	const most = 40 // the maximum number of bytes of the name to quote in the error
	if len(name) > most {
		name = name[:most] + "..."
	}
	return "", fmt.Errorf("field %q is unknown: there are %s", name, strings.Join(known, ", "))
}
