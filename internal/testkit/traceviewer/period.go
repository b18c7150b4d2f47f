package traceviewer

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/kvorum/kvorum/client/wire"
)

// State is the kind of a Period, such as a node being down or a link being cut.
type State string

// The states.
const (
	Down   State = "down"
	Paused State = "paused"
	Leader State = "leader"
	Cut    State = "cut"   // nothing from Node arrives at Peer
	Fault  State = "fault" // a fault of the schedule; other periods show its effects
	Event  State = "event" // an annotation of a history that is not a fault
)

// Subject is what a period is about.
type Subject struct {
	State State      `json:"state"`
	Node  string     `json:"node"`  // for a Fault, the names of all affected nodes, or ""
	Peer  string     `json:"peer"`  // for a Cut, the receiving node
	Shard wire.Shard `json:"shard"` // for a Leader, the shard that Node leads
}

// Period is a state that lasts for some time.
type Period struct {
	Subject
	From  int64  `json:"from"`
	To    int64  `json:"to"`
	Text  string `json:"text"`  // for Down, what happened, such as "is killed"; for a Fault, its name
	About string `json:"about"` // what a Fault does
	Term  uint64 `json:"term"`  // for a Leader, its term, or 0 if not known
}

// Open is the end time of a period that has not ended when the run ends. JavaScript cannot
// represent all larger integers exactly.
const Open = 1 << 53

func (p Period) covers(at int64) bool { return p.From <= at && at < p.To }

// sentences describes how a period begins and ends.
func (p Period) sentences() (begins, ends string) {
	switch p.State {
	case Down:
		return p.Node + " " + p.Text, p.Node + " starts"
	case Paused:
		return p.Node + " is paused", p.Node + " is no longer paused"
	case Cut:
		link := fmt.Sprintf("The link from %s to %s", p.Node, p.Peer)
		return link + " is cut", link + " works again"
	case Event:
		event := strings.TrimSpace(p.Node + " " + p.Text)
		return event, "End of " + event
	case Leader:
		begins = fmt.Sprintf("%s leads shard %d", p.Node, p.Shard)
		if p.Term > 0 {
			begins += fmt.Sprintf(" in term %d", p.Term)
		}
		return begins, fmt.Sprintf("%s is last seen as leader of shard %d", p.Node, p.Shard)
	}
	fault := "Fault " + p.Text
	if p.Node != "" {
		fault += " at " + p.Node
	}
	if p.About != "" {
		return fault + " begins: " + p.About, fault + " ends"
	}
	return fault + " begins", fault + " ends"
}

// Recorder collects periods during a run. Its zero value is ready to use. It is safe for concurrent
// use.
type Recorder struct {
	mu      sync.Mutex
	periods []Period
	open    map[Subject]int // indexes in periods of the periods that have not ended
}

// Set records whether the state s holds from the given time on. Repeating the same call has no
// effect.
func (r *Recorder) Set(at int64, s Subject, holds bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if holds {
		r.begin(at, s, "")
	} else {
		r.end(at, s)
	}
}

// Down records that the process of a node has ended. This also ends the node's Leader and Paused
// periods.
func (r *Recorder) Down(at int64, node, how string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for s := range r.open {
		if s.Node == node && (s.State == Leader || s.State == Paused) {
			r.end(at, s)
		}
	}
	r.begin(at, Subject{State: Down, Node: node}, how)
}

// Fault records the beginning of a fault, and returns a function that records its end. If that
// function is never called, the fault has no duration.
func (r *Recorder) Fault(at int64, name, about, nodes string) (ends func(at int64)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := len(r.periods)
	r.periods = append(r.periods, Period{
		Subject: Subject{State: Fault, Node: nodes},
		From:    at,
		To:      at,
		Text:    name,
		About:   about,
	})
	return func(at int64) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.periods[i].To = at
	}
}

// Periods returns all periods so far.
func (r *Recorder) Periods() []Period {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.periods)
}

func (r *Recorder) begin(at int64, s Subject, text string) {
	if _, holds := r.open[s]; holds {
		return
	}
	if r.open == nil {
		r.open = map[Subject]int{}
	}
	r.open[s] = len(r.periods)
	r.periods = append(r.periods, Period{Subject: s, From: at, To: Open, Text: text})
}

func (r *Recorder) end(at int64, s Subject) {
	if i, holds := r.open[s]; holds {
		r.periods[i].To = at
		delete(r.open, s)
	}
}
