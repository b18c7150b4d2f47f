package format

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// IsJepsenJSON reports whether a file that begins like this is a history of Jepsen in JSON: its
// first object has the "type" of an event. No line of our own formats may have that member.
func IsJepsenJSON(beginning []byte) bool {
	beginning = bytes.TrimSpace(bytes.TrimPrefix(beginning, []byte(byteOrderMark)))
	in := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(beginning, []byte("["))))
	if first, _ := in.Token(); first != json.Delim('{') {
		return false
	}
	for in.More() { // read member by member, because beginning may end inside the object
		var value any
		name, err := in.Token()
		if err != nil || in.Decode(&value) != nil {
			return false
		}
		if name == "type" {
			return value == "invoke" || value == "ok" || value == "fail" || value == "info"
		}
	}
	return false
}

// ReadJepsenJSON is ReadJepsen for JSON: objects one after another, or in one array.
func ReadJepsenJSON(r io.Reader, yield func(JepsenEvent) error) error {
	buffered := bufio.NewReader(r)
	if err := CheckEncoding(buffered); err != nil {
		return fmt.Errorf("line 1: %w", err)
	}
	text, err := io.ReadAll(buffered) // keep the whole text, to convert the decoder's offsets into line numbers
	if err != nil {
		return err
	}
	in := jsonReader{json.NewDecoder(bytes.NewReader(text))}
	in.UseNumber() // as floats, large numbers that differ could become equal
	events := jepsenEvents{yield: yield}
	if err := in.events(events.add); err != nil {
		return fmt.Errorf("line %d: %w", 1+bytes.Count(text[:in.InputOffset()], []byte("\n")), err)
	}
	return nil
}

// jsonReader reads JSON into the values that EDNReader gives.
type jsonReader struct{ *json.Decoder }

// events calls yield for each object of the input, and of an array that is not inside a value.
func (r jsonReader) events(yield func(any) error) error {
	inArray := false
	for {
		t, err := r.Token()
		switch {
		case errors.Is(err, io.EOF) && !inArray:
			return nil
		case err != nil:
			return invalidJSON(err)
		case t == json.Delim('[') && !inArray, t == json.Delim(']'):
			inArray = !inArray
		case t != json.Delim('{'):
			return errors.New("an event must be an object {...}")
		default:
			m, err := r.event()
			if err == nil {
				err = yield(m)
			}
			if err != nil {
				return err
			}
		}
	}
}

// event reads an object whose opening brace has been read. JSON has no keywords, so event converts
// strings into keywords wherever Jepsen uses them. Strings in keys and values are not converted,
// because a value must be the same wherever it occurs.
func (r jsonReader) event() (EDNMap, error) {
	m, err := r.object(0)
	if err != nil {
		return nil, err
	}
	for i, p := range m {
		name := p.key.(string)
		m[i].key = EDNAtom(":" + name)
		if s, ok := p.value.(string); ok && (name == "type" || name == "f" || (name == "process" && s == "nemesis")) {
			m[i].value = EDNAtom(":" + s)
		}
		// The decoder replaces what is not Unicode, so values that differ could become equal.
		if (name == "key" || name == "value") && strings.ContainsRune(EDNText(p.value), utf8.RuneError) {
			return nil, fmt.Errorf("%q has text that is not valid Unicode, or U+FFFD, which stands for such text", name)
		}
	}
	return m, nil
}

func (r jsonReader) value(depth int) (any, error) {
	if depth > maxDepth {
		return nil, fmt.Errorf("nested deeper than %d", maxDepth)
	}
	t, err := r.Token()
	switch {
	case err != nil:
		return nil, invalidJSON(err)
	case t == json.Delim('['):
		return r.array(depth)
	case t == json.Delim('{'):
		return r.object(depth)
	}
	if number, ok := t.(json.Number); ok {
		return EDNAtom(number), nil
	}
	return t, nil
}

func (r jsonReader) array(depth int) (EDNList, error) {
	list := EDNList{}
	for r.More() {
		v, err := r.value(depth + 1)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	_, err := r.Token()
	return list, invalidJSON(err)
}

// object reads an object whose opening brace has been read. It sorts the members, so that objects
// that differ only in the order of their members are equal.
func (r jsonReader) object(depth int) (EDNMap, error) {
	members := map[string]any{}
	for r.More() {
		t, err := r.Token()
		if err != nil {
			return nil, invalidJSON(err)
		}
		name, _ := t.(string) // the decoder allows nothing else here
		if _, twice := members[name]; twice {
			return nil, fmt.Errorf("the member %s occurs twice", Quote(name))
		}
		if members[name], err = r.value(depth + 1); err != nil {
			return nil, err
		}
	}
	m := make(EDNMap, 0, len(members))
	for _, name := range slices.Sorted(maps.Keys(members)) {
		m = append(m, EDNPair{name, members[name]})
	}
	_, err := r.Token()
	return m, invalidJSON(err)
}

// invalidJSON explains an error of the decoder at a place where the input must not end.
func invalidJSON(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("invalid JSON: %w", err)
}
