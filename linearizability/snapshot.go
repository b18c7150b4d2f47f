package linearizability

import "github.com/kvorum/kvorum/linearizability/internal/format"

// A snapshot is a listing whose keys were all read at the same moment. Like other listings, it is
// checked as one get for each key, but over a shorter interval: the time during which all keys can
// have had the listed revisions. The revisions in other replies bound this interval, as in
// narrowIntervals:
//
//	                  called, returned
//	put a -> @1       1, 2
//	put a -> @2       3, 4
//	put b -> @1       5, 6
//	snapshot a@1 b@1  0, 9
//
// Key a had revision 1 until time 4 at the latest, and key b did not have revision 1 before time 5.
// The snapshot is therefore impossible, although each key on its own had the listed revision at
// some time between 0 and 9.

// moment is the interval in which a snapshot can have been taken, in nanoseconds, with the keys
// that determine its ends.
type moment struct {
	from, to       int64
	fromKey, toKey string
}

// momentOf returns the interval in which a snapshot can have been taken. If the snapshot is
// impossible, to is less than from.
func (s *splitter) momentOf(o *Operation) moment {
	m := moment{from: o.Call, to: o.Return}
	for _, item := range o.Listing.Items {
		if item.Revision == 0 { // the model Register
			continue
		}
		for i := range s.byKey[item.Key].history {
			m.bound(&s.byKey[item.Key].history[i], item)
		}
	}
	return m
}

// bound narrows the interval using another operation on a listed key. The write of the listed
// revision, and any operation with an earlier revision, took effect before the snapshot. Any
// operation with a later revision took effect after it.
func (m *moment) bound(o *Operation, shown Item) {
	r := revised{op: &preparedOp{Operation: o}}
	if !r.read() {
		return
	}
	switch before := r.revision < shown.Revision || (r.revision == shown.Revision && !r.observer); {
	case before && o.Call > m.from:
		m.from, m.fromKey = o.Call, o.Key
	case r.revision > shown.Revision && o.Return < m.to:
		m.to, m.toKey = o.Return, o.Key
	}
}

// narrowSnapshot shortens a snapshot's interval to the time in which it can have been taken. If the
// bounds from two different keys leave no such time, it records a violation for the key whose
// listed state is too old. If a single key leaves no such time, the check of that key's gets finds
// the violation.
func (s *splitter) narrowSnapshot(o *Operation) {
	m := s.momentOf(o)
	if m.from <= m.to {
		o.Call, o.Return = m.from, m.to
		return
	}
	if m.fromKey == "" || m.toKey == "" || m.fromKey == m.toKey {
		return
	}
	key := s.of(m.toKey)
	key.noMoment = true
	key.found.add("a snapshot by client %d shows a state that never was: the key %s as it was until %d at the "+
		"latest, and %s as it was from %d on at the earliest",
		o.Client, format.Quote(m.toKey), m.to, format.Quote(m.fromKey), m.from)
}
