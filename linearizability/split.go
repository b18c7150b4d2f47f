package linearizability

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// part is the history of one key, in the form that the search and the replay check. It contains
// only reads and writes of that key, no listings, and one write for each idempotency key.
type part struct {
	key     string
	history []Operation  // in order of call
	found   violationLog // violations that need no search
	commits []Commit     // in order of execution; see attachCommits
	// noMoment says that a snapshot shows an old state of this key together with a later state of
	// another key.
	noMoment bool

	commitViolations []string // found while the commits were ordered
}

// splitter divides a history by key.
type splitter struct {
	report *Report
	byKey  map[string]*part
	lists  []Operation
}

// split divides the history by key. It drops weak reads and operations that carry no information,
// and counts them in r.
func (r *Report) split(history []Operation) map[string]*part {
	s := splitter{report: r, byKey: map[string]*part{}}
	for _, o := range history {
		s.add(o)
	}
	for _, p := range s.byKey {
		p.mergeIdempotent()
	}
	s.splitLists()
	for _, p := range s.byKey {
		slices.SortStableFunc(p.history, func(a, b Operation) int { return cmp.Compare(a.Call, b.Call) })
	}
	return s.byKey
}

func (s *splitter) add(o Operation) {
	switch {
	case o.Weak():
		s.report.Weak++
		return
	case o.Output.Result == "" && (o.Kind.reads() || o.Outcome == NotApplied):
		s.report.Dropped++
		if !o.Kind.reads() {
			s.of(o.Key) // register the key, so that listings are checked for it too
		}
		return
	case o.Outcome == Unknown:
		o.Return = NoReturn // even if the client recorded when it stopped waiting
	}
	s.report.Judged++
	if o.Kind == List {
		s.lists = append(s.lists, o)
		return
	}
	s.of(o.Key).history = append(s.of(o.Key).history, o)
}

func (s *splitter) of(key string) *part {
	p := s.byKey[key]
	if p == nil {
		p = &part{key: key, found: newViolationLog()}
		s.byKey[key] = p
	}
	return p
}

// splitLists turns each listing into one get for each key that it covers. Only keys that occur
// somewhere in the history are considered, because all other keys were always absent.
func (s *splitter) splitLists() {
	if len(s.lists) == 0 {
		return
	}
	for _, o := range s.lists {
		for _, item := range o.Listing.Items {
			s.of(item.Key)
		}
	}
	keys := slices.Sorted(maps.Keys(s.byKey))
	for i := range s.lists { // narrow all snapshots before any listing is turned into gets
		if s.lists[i].Listing.Snapshot {
			s.narrowSnapshot(&s.lists[i])
		}
	}
	for _, o := range s.lists {
		from, _ := slices.BinarySearch(keys, max(o.Listing.Prefix, o.Listing.After))
		for _, key := range keys[from:] {
			if key > o.Listing.Prefix && !strings.HasPrefix(key, o.Listing.Prefix) {
				break
			}
			if o.Listing.covers(key) {
				p := s.of(key)
				p.history = append(p.history, o.getOf(key))
			}
		}
	}
}

// getOf is what a listing says of one key that it covers, as a get.
func (o *Operation) getOf(key string) Operation {
	g := *o
	g.Kind, g.Key, g.Listing, g.Receipt, g.Output = Get, key, nil, nil, Output{Result: Absent}
	i, found := slices.BinarySearchFunc(o.Listing.Items, key, func(item Item, key string) int {
		return strings.Compare(item.Key, key)
	})
	if found {
		item := o.Listing.Items[i]
		g.Output = Output{Result: OK, Value: item.Value, Revision: item.Revision}
	}
	return g
}
