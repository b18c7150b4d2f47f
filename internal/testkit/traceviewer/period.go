package traceviewer

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/kvorum/kvorum/client/wire"
)

// State says what is the case during a period.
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
	Node  string     `json:"node"`  // of a Fault: the names of all its nodes, or ""
	Peer  string     `json:"peer"`  // of a Cut
	Shard wire.Shard `json:"shard"` // of a Leader
}

// Period is a state that lasts for some time.
type Period struct {
	Subject
	From  int64  `json:"from"`
	To    int64  `json:"to"`
	Text  string `json:"text"`  // Down: what the node does, such as "is killed"; Fault: its name
	About string `json:"about"` // what a Fault does
	Term  uint64 `json:"term"`  // of a Leader; 0: not known
}

// Open is the end of a period that outlasts its run. JavaScript has no larger exact number.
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

// Recorder collects periods during a run. Its zero value is ready, and safe for concurrent use.
type Recorder struct {
	mu      sync.Mutex
	periods []Period
	open    map[Subject]int // positions in periods
}

// Set says whether a state holds from now on. To say the same again changes nothing.
func (r *Recorder) Set(at int64, s Subject, holds bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if holds {
		r.begin(at, s, "")
	} else {
		r.end(at, s)
	}
}

// Down says that the process of a node has ended. It then neither leads nor is paused.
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

// Fault records a fault. It takes no time unless ends is called.
func (r *Recorder) Fault(at int64, name, about, nodes string) (ends func(at int64)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := len(r.periods)
	r.periods = append(r.periods, Period{Subject: Subject{State: Fault, Node: nodes}, From: at, To: at, Text: name, About: about})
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
