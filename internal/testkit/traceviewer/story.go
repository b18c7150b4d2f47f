package traceviewer

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
)

// story is a failure with the few events that lead up to it.
type story struct {
	Check    string         `json:"check"`
	Headline string         `json:"headline"`
	Rule     string         `json:"rule"`
	Detail   string         `json:"detail"`
	At       int64          `json:"at"`
	Shard    *wire.Shard    `json:"shard"`
	Steps    []step         `json:"steps"` // by time; the last one is the failure
	Latest   []keyOperation `json:"latest,omitempty"`
}

// keyOperation is an operation on the key of a violation. It has its own row on the time axis.
type keyOperation struct {
	From int64  `json:"from"`
	To   int64  `json:"to"`
	Kind string `json:"kind"` // the outcome, or "violation"
	Text string `json:"text"`
}

// step is one event of a story.
type step struct {
	At   int64  `json:"at"`
	Role role   `json:"role"`
	Text string `json:"text"`
	Note string `json:"note,omitempty"`
	From string `json:"from"`         // the node at which the event happens, or Clients
	To   string `json:"to,omitempty"` // the receiver, if something is sent
}

// role distinguishes the steps that prove a failure from those that merely happened at about the
// same time.
type role string

const (
	circumstance role = "circumstance"
	evidence     role = "evidence"
	violation    role = "violation"
)

// Clients stands for all clients together, as the sender or receiver of a step.
const Clients = "clients"

// storiesOfCheck limits the stories of one check, because one bug can fail it hundreds of times.
const storiesOfCheck = 3

// particulars matches the details that differ between failures of the same kind: keys, values,
// numbers and hashes.
var particulars = regexp.MustCompile(`"[^"]*"|\w*\d\w*`)

// stories returns a story for the first failure of each kind, sorted by time.
func (r *Run) stories() (list []story) {
	// Of two checks that fail at the same time, the one with more evidence comes first.
	failures := slices.SortedStableFunc(slices.Values(r.Failures), func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(b.size(), a.size()))
	})
	told := map[string][]string{}
	for _, f := range failures {
		kind := particulars.ReplaceAllString(cmp.Or(f.Summary, f.Detail), "")
		if kinds := told[f.Check]; len(kinds) < storiesOfCheck && !slices.Contains(kinds, kind) {
			told[f.Check] = append(kinds, kind)
			list = append(list, r.story(f))
		}
	}
	return list
}

func (r *Run) story(f Failure) story {
	firstLine, _, _ := strings.Cut(f.Detail, "\n")
	s := story{
		Check:    f.Check,
		Headline: cmp.Or(f.Summary, clip(firstLine, 160)),
		Rule:     f.Rule,
		Detail:   clip(f.Detail, 2000),
		At:       f.At,
		Shard:    f.Shard,
	}
	named := r.nodesIn(s.Headline)
	last := step{Role: violation, Text: "The check fails: " + s.Headline}
	if len(named) > 0 {
		last.From = named[0]
	}
	for _, m := range f.Messages {
		s.Steps = append(s.Steps, step{At: m.Sent, Role: evidence, Text: m.String(), From: m.From, To: m.To})
		s.At = max(s.At, m.Sent) // a simulated node's time can be slightly ahead of the checks' time
	}
	if o := f.Reply; o != nil {
		if o.Receipt != nil {
			s.Shard = new(wire.Shard(o.Receipt.Shard))
		}
		s.Steps = append(s.Steps, r.stepsBeforeReply(f.Evidence)...)
		last = replyStep(o, violation)
		last.Note = r.aboutReply(f.Evidence)
	}
	for _, o := range f.Latest {
		shown := keyOperation{o.Call, o.Return, string(o.Outcome), fmt.Sprintf("client %d: %s", o.Client, &o)}
		if o.Outcome == lin.Unknown {
			shown.To = Open
		} else if f.Reply != nil && o.Client == f.Reply.Client && o.Call == f.Reply.Call {
			shown.Kind = string(violation)
		}
		s.Latest = append(s.Latest, shown)
	}
	last.At = s.At
	s.Steps = append(s.Steps, last)
	s.Steps = append(r.circumstances(s, f.Reply), s.Steps...)
	slices.SortStableFunc(s.Steps, func(a, b step) int { return cmp.Compare(a.At, b.At) })
	return s
}

func (e Evidence) size() int { return len(e.Earlier) + len(e.Messages) }

func (r *Run) stepsBeforeReply(e Evidence) (steps []step) {
	wrong := e.Reply
	for i := range e.Earlier {
		steps = append(steps, replyStep(&e.Earlier[i], evidence))
	}
	if e.size() == 0 {
		for _, o := range lastReplies(r.Operations, 3, func(o *lin.Operation) bool {
			return o.Key == wrong.Key && !o.Weak() && o.Return < wrong.Return
		}) {
			steps = append(steps, replyStep(o, circumstance))
		}
	}
	return append(steps, step{At: wrong.Call, Role: evidence, Text: request(wrong), From: Clients, To: wrong.Node})
}

func replyStep(o *lin.Operation, r role) step {
	if o.Node == "" {
		return step{At: o.Return, Role: r, Text: reply(o), From: Clients}
	}
	return step{At: o.Return, Role: r, Text: reply(o), From: o.Node, To: Clients}
}

// nodesIn returns the nodes that a text names, in its order.
func (r *Run) nodesIn(text string) []string {
	words := strings.FieldsFunc(text, func(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsDigit(c) })
	return slices.DeleteFunc(words, func(word string) bool { return !slices.Contains(r.Nodes, word) })
}

func clip(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "…"
}
