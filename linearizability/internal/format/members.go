package format

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Unknown members are errors. encoding/json would ignore them, so a misspelled member would
// silently get its zero value. encoding/json would also accept repeated members, and names in the
// wrong case. Names that begin with _ are ignored, so the recording program can use them for its
// own data.

// Shape lists the names of the members that an object can have, separated by spaces.
type Shape string

// AnyShape allows all members.
const AnyShape Shape = ""

const ownMembersPrefix = "_"

// index gives the position of a name in the list, -1 if it is not there.
func (s Shape) index(name string) int {
	i := 0
	for member := range strings.FieldsSeq(string(s)) {
		if member == name {
			return i
		}
		i++
	}
	return -1
}

// CheckMembers returns an error for unknown and repeated members. The text must be valid JSON.
// inner gives the shape of the value of a member; for an array, that of its elements.
func CheckMembers(text []byte, s Shape, inner func(member string) Shape) error {
	w := memberWalker{text: text, inner: inner}
	return w.value(s)
}

type memberWalker struct {
	text  []byte
	at    int
	inner func(member string) Shape
}

// skip moves to the next byte that is not white space, a comma or a colon.
func (w *memberWalker) skip() {
	for w.at < len(w.text) && strings.IndexByte(" \t\r\n,:", w.text[w.at]) >= 0 {
		w.at++
	}
}

func (w *memberWalker) value(s Shape) error {
	w.skip()
	switch w.text[w.at] {
	case '{':
		return w.object(s)
	case '[':
		for w.at++; ; {
			if w.skip(); w.text[w.at] == ']' {
				w.at++
				return nil
			}
			if err := w.value(s); err != nil {
				return err
			}
		}
	case '"':
		w.quoted()
	default:
		for w.at < len(w.text) && strings.IndexByte(",]} \t\r\n", w.text[w.at]) < 0 {
			w.at++
		}
	}
	return nil
}

func (w *memberWalker) object(s Shape) error {
	var seen uint64 // a bit for each member
	for w.at++; ; {
		if w.skip(); w.text[w.at] == '}' {
			w.at++
			return nil
		}
		name := w.name()
		index := s.index(name)
		inner := AnyShape
		switch {
		case s == AnyShape || strings.HasPrefix(name, ownMembersPrefix):
		case index < 0:
			return fmt.Errorf("unknown member %s%s", Quote(name), s.suggest(name))
		case seen&(1<<index) != 0:
			return fmt.Errorf("member %q is given twice", name)
		default:
			seen |= 1 << index
			inner = w.inner(name)
		}
		if err := w.value(inner); err != nil {
			return err
		}
	}
}

// quoted moves past a string and gives it with its quotes.
func (w *memberWalker) quoted() []byte {
	begin := w.at
	for w.at++; w.text[w.at] != '"'; w.at++ {
		if w.text[w.at] == '\\' {
			w.at++
		}
	}
	w.at++
	return w.text[begin:w.at]
}

func (w *memberWalker) name() string {
	quoted := w.quoted()
	var name string
	if err := json.Unmarshal(quoted, &name); err != nil {
		return string(quoted)
	}
	return name
}

// suggest names the member that was probably meant, or else all that exist.
func (s Shape) suggest(name string) string {
	nearest, least := "", 3
	for member := range strings.FieldsSeq(string(s)) {
		if d := distance(strings.ToLower(Head(name, MaxShown)), member); d < least && d <= len(member)/2 {
			nearest, least = member, d
		}
	}
	if nearest != "" {
		return fmt.Sprintf(": did you mean %q?", nearest)
	}
	return fmt.Sprintf(": possible are %s; names of your own must begin with %s",
		strings.ReplaceAll(string(s), " ", ", "), ownMembersPrefix)
}

// distance is the Levenshtein distance: how many bytes must be inserted, removed or changed to turn
// a into b.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		before := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := before
			if a[i] != b[j] {
				change++
			}
			before = row[j+1]
			row[j+1] = min(change, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
