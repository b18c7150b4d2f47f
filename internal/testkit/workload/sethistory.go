package workload

import (
	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// setHistory is what the writers of a Set did, and what its watchers saw.
type setHistory struct {
	clock    moment
	elements map[string]*element // by key
	watchers []*setWatcher
	gaps     int
}

// moment is a logical time that orders the events of a setHistory. 0 means that the event has not
// happened.
type moment int

func (m moment) before(other moment) bool { return m != 0 && m < other }

// element is a key that is added once, and deleted at most once.
type element struct {
	add, delete setWrite
	revision    uint64 // of the add; 0 if it was not acknowledged
}

// setWrite is an add or a delete. The zero value is a write that was never sent.
type setWrite struct {
	began, ended moment
	outcome      wire.Outcome
}

func (w setWrite) mayBeApplied() bool { return w.began != 0 && w.outcome != wire.NotApplied }

func (w setWrite) acknowledgedBefore(m moment) bool {
	return w.outcome == wire.Applied && w.ended.before(m)
}

// setWatcher is the record of one watcher. It gets a new view each time the watcher starts over,
// and the last view is the current one.
type setWatcher struct {
	name  string
	moves bool // the watcher disconnects on purpose from time to time
	views []*setView
}

// setView is what a watcher saw from one initial state until it started over. It may span any
// number of connections.
type setView struct {
	began, ready moment
	state        []setEvent // before the first EventReady
	changes      []setEvent // after the first EventReady
}

// setEvent holds only the needed parts of a client.Event, because an hour-long run records a
// million events.
type setEvent struct {
	kind, key  string
	revision   uint64
	wrongValue bool // the event is a put whose value differs from its key
}

func newSetEvent(kind string, item client.Item) setEvent {
	return setEvent{kind, item.Key, item.Revision, kind == wire.EventPut && string(item.Value) != item.Key}
}

func (h *setHistory) now() moment {
	h.clock++
	return h.clock
}

func (h *setHistory) beginWrite() setWrite { return setWrite{began: h.now(), outcome: wire.Unknown} }

func (h *setHistory) endWrite(w *setWrite, outcome wire.Outcome) {
	w.ended, w.outcome = h.now(), outcome
}

func (h *setHistory) beginView(w *setWatcher) { w.views = append(w.views, &setView{began: h.now()}) }

func (h *setHistory) see(w *setWatcher, e client.Event) {
	v := w.views[len(w.views)-1]
	switch {
	case e.Kind == wire.EventReady && v.ready == 0:
		v.ready = h.now()
	case e.Kind == wire.EventReady: // a resumed connection sends EventReady again
	case v.ready == 0:
		v.state = append(v.state, newSetEvent(e.Kind, e.Item))
	default:
		v.changes = append(v.changes, newSetEvent(e.Kind, e.Item))
	}
}

func (h *setHistory) counts() SetCounts {
	n := SetCounts{Watchers: len(h.watchers), Gaps: h.gaps}
	for _, e := range h.elements {
		if e.add.outcome == wire.Applied {
			n.Adds++
		}
		if e.delete.outcome == wire.Applied {
			n.Deletes++
		}
	}
	for _, w := range h.watchers {
		for _, v := range w.views {
			n.Changes += len(v.changes)
		}
	}
	return n
}
