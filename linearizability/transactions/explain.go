package transactions

import (
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// explain says why one transaction comes before another one.
func (c *checker) explain(e edge, name names) string {
	if e.kind == RealTime {
		return fmt.Sprintf("%s ended before %s began (%s earlier)",
			name(e.from), name(e.to), format.RoundTo3(time.Duration(c.history[e.to].Call-c.history[e.from].Return)))
	}
	k := c.keys[e.key]
	switch e.kind {
	case WriteRead:
		return fmt.Sprintf("%s %s, which %s read", name(e.from), c.made(k, e.earlier), name(e.to))
	case WriteWrite:
		return fmt.Sprintf("%s %s, and later %s %s%s",
			name(e.from), c.made(k, e.earlier), name(e.to), c.made(k, e.later), e.why.text())
	}
	return fmt.Sprintf("%s %s: it did not see that %s %s%s",
		name(e.from), c.sawVersion(k, e.from), name(e.to), c.made(k, e.later), e.why.text())
}

// label says in a few words why one transaction comes before another one. It is for an arrow that
// begins at the earlier one.
func (c *checker) label(e edge, name names) string {
	if e.kind == RealTime {
		return "ended before " + name(e.to) + " began"
	}
	k := c.keys[e.key]
	version := func(v int32) string {
		o := c.operation(k.versions[v].writer, k.versions[v].at)
		switch o.Kind {
		case Append:
			return format.Clip(show(o.Value), maxLabelPart) + " in " + format.Clip(show(o.Key), maxLabelPart)
		case Delete:
			return "delete of " + format.Clip(show(o.Key), maxLabelPart)
		}
		return format.Clip(show(o.Key), maxLabelPart) + "=" + format.Clip(show(o.Value), maxLabelPart)
	}
	switch e.kind {
	case WriteRead:
		return name(e.to) + " read its " + version(e.earlier)
	case WriteWrite:
		return "wrote " + format.Clip(show(k.name), maxLabelPart) + " before " + name(e.to)
	}
	return "did not see " + name(e.to) + "'s " + version(e.later)
}

// maxLabelPart limits a key or value in a label, bytes.
const maxLabelPart = 14

// text says how the order of two versions is known, if the versions themselves do not show it.
func (e evidence) text() string {
	switch e {
	case byTime:
		return " (real time shows the order of the two versions)"
	case byNeighbors:
		return " (nothing else comes between a version that a transaction read and the one that it then wrote)"
	case byAtomicity:
		return " (the order follows from a transaction that saw the first one's other writes)"
	}
	return ""
}

// made says how a version was made.
func (c *checker) made(k *key, v int32) string {
	o := c.operation(k.versions[v].writer, k.versions[v].at)
	if o.Revision == 0 {
		for i := range k.writes { // the revision may be known from a read of this version
			if w := &k.writes[i]; w.version == v && w.revision != 0 {
				known := *o
				known.Revision = w.revision
				return c.did(&known)
			}
		}
	}
	return c.did(o)
}

// sawVersion says what a transaction read from a key.
func (c *checker) sawVersion(k *key, t int32) string {
	for at, a := range c.accesses[t] {
		if o := c.operation(t, int32(at)); a.key == k.number && o.Kind == Read {
			return c.did(o)
		}
	}
	return "read " + show(k.name)
}

func (c *checker) did(o *Operation) string { return o.did(c.model) }

// did says what an operation did.
func (o *Operation) did(m Model) string {
	revision := ""
	if o.Revision != 0 {
		revision = fmt.Sprintf(" (revision %d)", o.Revision)
	}
	switch {
	case o.Kind == Append:
		return fmt.Sprintf("appended %s to %s", show(o.Value), show(o.Key))
	case o.Kind == Delete:
		return "deleted " + show(o.Key) + revision
	case o.Kind == Write:
		return "wrote " + assign(o.Key, o.Value) + revision
	case m == Lists:
		return "read " + show(o.Key) + "=" + showList(o.List)
	case o.Absent:
		return "found " + show(o.Key) + " absent"
	}
	return "read " + assign(o.Key, o.Value) + revision
}

func assign(key, value string) string { return show(key) + "=" + show(value) }

// show gives a key or value as it is, or in quotes if it could be misread.
func show(s string) string {
	plain := s != "" && len(s) <= format.MaxShown && strings.IndexFunc(s, func(r rune) bool {
		return !((r >= '0' && r <= '9') || (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') ||
			strings.ContainsRune("-_:./", r))
	}) < 0
	if plain {
		return s
	}
	return format.Quote(s)
}

// maxShownElements limits how many elements of a list are shown: the last ones, where lists differ.
const maxShownElements = 8

func showList(list []string) string {
	var texts []string
	if len(list) > maxShownElements {
		texts = append(texts, "...")
		list = list[len(list)-maxShownElements:]
	}
	for _, element := range list {
		texts = append(texts, show(element))
	}
	return "[" + strings.Join(texts, " ") + "]"
}
