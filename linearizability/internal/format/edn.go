package format

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

// This file reads the part of EDN (github.com/edn-format/edn) that Jepsen writes. A value is nil, a
// bool, a string, an EDNAtom (number, keyword, symbol or character, as it is written), an EDNList
// (list, vector or set) or an EDNMap.

type (
	EDNAtom string
	EDNList []any
	EDNMap  []EDNPair
	EDNPair struct{ key, value any }
)

const (
	maxDepth     = 64
	MaxEDNAtom   = 1 << 20 // bytes of one string, number, keyword ...
	ednDelimiter = "()[]{}\";"
	ednNoTag     = ednDelimiter + " ,\t\r\n#_" // no tag begins with these
)

type EDNReader struct {
	in    *bufio.Reader
	line  int
	back  byte   // from unread; 0: none
	atoms []byte // buffer for the value being read
}

func NewEDNReader(r io.Reader) *EDNReader { return &EDNReader{in: bufio.NewReader(r), line: 1} }

// elements calls yield for each top-level value of the input. For a top-level list or vector, it
// calls yield for each element instead.
func (r *EDNReader) elements(yield func(any) error) error {
	for {
		c, err := r.untagged()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
		case c == '[':
			err = r.vector(']', yield)
		case c == '(':
			err = r.vector(')', yield)
		default:
			r.unread(c)
			v, wrong := r.value(0)
			if errors.Is(wrong, io.EOF) {
				return nil // the input ended after a discarded value
			}
			if err = wrong; err == nil {
				err = yield(v)
			}
		}
		if err != nil {
			return err
		}
	}
}

func (r *EDNReader) vector(closing byte, yield func(any) error) error {
	for {
		more, err := r.more(closing)
		if err != nil || !more {
			return err
		}
		v, err := r.inner(1)
		if err == nil {
			err = yield(v)
		}
		if err != nil {
			return err
		}
	}
}

// next returns the next byte that is not white space or part of a comment.
func (r *EDNReader) next() (byte, error) {
	if c := r.back; c != 0 {
		r.back = 0
		return c, nil
	}
	for {
		c, err := r.in.ReadByte()
		switch {
		case err != nil:
			return 0, err
		case c == '\n':
			r.line++
		case c == ' ' || c == '\t' || c == '\r' || c == '\f' || c == ',':
		case c == ';':
			if err := r.skipLine(); err != nil {
				return 0, err
			}
		default:
			return c, nil
		}
	}
}

// unread puts a byte back for the next call of next.
func (r *EDNReader) unread(c byte) { r.back = c }

func (r *EDNReader) skipLine() error {
	for {
		c, err := r.in.ReadByte()
		if err != nil {
			return err
		}
		if c == '\n' {
			r.line++
			return nil
		}
	}
}

var errEDNClosed = errors.New("closing bracket without an opening one")

// value reads one value. At the end of the input it returns io.EOF.
func (r *EDNReader) value(depth int) (any, error) {
	c, err := r.next()
	if err != nil {
		return nil, err
	}
	if depth > maxDepth {
		return nil, fmt.Errorf("nested deeper than %d", maxDepth)
	}
	switch c {
	case '(':
		return r.list(')', depth)
	case '[':
		return r.list(']', depth)
	case '{':
		return r.mapping(depth)
	case ')', ']', '}':
		return nil, errEDNClosed
	case '"':
		return r.text()
	case '#':
		return r.dispatch(depth)
	case '\\':
		return r.character()
	}
	return r.atom(c)
}

// inner reads a value inside of another one, where the input must not end.
func (r *EDNReader) inner(depth int) (any, error) {
	v, err := r.value(depth)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return v, err
}

// more reports whether there is another value before the closing bracket. It consumes the bracket.
func (r *EDNReader) more(closing byte) (bool, error) {
	for {
		c, err := r.next()
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil || c == closing {
			return false, err
		}
		if c == '#' {
			if skipped, err := r.skipDiscarded(); err != nil || skipped {
				if err != nil {
					return false, err
				}
				continue
			}
		}
		r.unread(c)
		return true, nil
	}
}

// skipDiscarded skips #_ and the value after it. The caller has already read the '#'. It returns
// false if the next byte is not '_'.
func (r *EDNReader) skipDiscarded() (bool, error) {
	next, err := r.in.Peek(1)
	if err != nil || next[0] != '_' {
		return false, nil // value will return the error
	}
	if _, err := r.in.Discard(1); err != nil {
		return false, err
	}
	_, err = r.inner(maxDepth / 2)
	return true, err
}

func (r *EDNReader) list(closing byte, depth int) (any, error) {
	list := EDNList{}
	for {
		more, err := r.more(closing)
		if err != nil || !more {
			return list, err
		}
		v, err := r.inner(depth + 1)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
}

func (r *EDNReader) mapping(depth int) (any, error) {
	flat, err := r.list('}', depth)
	if err != nil {
		return nil, err
	}
	all := flat.(EDNList)
	if len(all)%2 != 0 {
		return nil, errors.New("a map with a key but no value")
	}
	m := EDNMap{}
	for i := 0; i < len(all); i += 2 {
		m = append(m, EDNPair{all[i], all[i+1]})
	}
	return m, nil
}

// dispatch reads what follows '#': a set, a discarded value, or a tagged value, whose tag it drops.
func (r *EDNReader) dispatch(depth int) (any, error) {
	c, err := r.in.ReadByte()
	if err != nil {
		return nil, io.ErrUnexpectedEOF
	}
	switch {
	case c == '{':
		return r.list('}', depth)
	case c == '_':
		if _, err := r.inner(depth + 1); err != nil {
			return nil, err
		}
		return r.value(depth + 1)
	case strings.IndexByte(ednNoTag, c) >= 0:
		return nil, fmt.Errorf("%q after #", c)
	}
	if _, err := r.atom(c); err != nil {
		return nil, err
	}
	return r.inner(depth + 1)
}

// untagged skips tags and returns the byte after them.
func (r *EDNReader) untagged() (byte, error) {
	for tags := 0; ; tags++ {
		c, err := r.next()
		if errors.Is(err, io.EOF) && tags > 0 {
			err = io.ErrUnexpectedEOF
		}
		if err != nil || c != '#' {
			return c, err
		}
		begin, err := r.in.Peek(1)
		if err != nil || strings.IndexByte(ednNoTag, begin[0]) >= 0 {
			// a set or a discarded value; for anything else value will return an error
			return c, nil
		}
		if _, err := r.in.Discard(1); err != nil {
			return c, err
		}
		if _, err := r.atom(begin[0]); err != nil {
			return c, err
		}
	}
}

// text reads a string after its first quote.
func (r *EDNReader) text() (any, error) {
	r.atoms = r.atoms[:0]
	for {
		c, err := r.in.ReadByte()
		if err != nil {
			return nil, io.ErrUnexpectedEOF
		}
		switch c {
		case '"':
			return string(r.atoms), nil
		case '\n':
			r.line++
		case '\\':
			if c, err = r.in.ReadByte(); err != nil {
				return nil, io.ErrUnexpectedEOF
			}
			if c == '\n' {
				r.line++
			}
			if i := strings.IndexByte("tnr", c); i >= 0 {
				c = "\t\n\r"[i]
			}
		}
		if err := r.keep(c); err != nil {
			return nil, err
		}
	}
}

func (r *EDNReader) keep(c byte) error {
	if len(r.atoms) >= MaxEDNAtom {
		return fmt.Errorf("a value of more than %d bytes", MaxEDNAtom)
	}
	r.atoms = append(r.atoms, c)
	return nil
}

func (r *EDNReader) character() (any, error) {
	c, err := r.in.ReadByte()
	if err != nil {
		return nil, io.ErrUnexpectedEOF
	}
	if c == '\n' {
		r.line++
	}
	rest, err := r.atom(c)
	if err != nil {
		return nil, err
	}
	return EDNAtom("\\" + fmt.Sprint(rest)), nil
}

// atom reads a number, keyword, symbol, nil, true or false that begins with c.
func (r *EDNReader) atom(c byte) (any, error) {
	r.atoms = append(r.atoms[:0], c)
	for {
		next, err := r.in.Peek(1)
		if err != nil || strings.IndexByte(ednDelimiter+" ,\t\r\n\f", next[0]) >= 0 {
			break
		}
		if _, err := r.in.Discard(1); err != nil {
			return nil, err
		}
		if err := r.keep(next[0]); err != nil {
			return nil, err
		}
	}
	switch s := string(r.atoms); s {
	case "nil":
		return nil, nil
	case "true":
		return true, nil
	case "false":
		return false, nil
	default:
		return EDNAtom(s), nil
	}
}
