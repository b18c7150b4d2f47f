package traceviewer

import (
	"fmt"
	"slices"
	"strings"

	lin "github.com/kvorum/kvorum/linearizability"
)

// aboutReply says what is recorded about the node that gave a wrong reply.
func (r *Run) aboutReply(e Evidence) string {
	if e.Unsure {
		return "The error becomes visible with this reply. The wrong reply may be an earlier one."
	}
	o := e.Reply
	if o.Weak() || o.Receipt == nil {
		return ""
	}
	var facts []string
	leaders := r.leadersSoFar(o.Receipt.Shard, o.Call)
	if i := slices.IndexFunc(leaders, func(p Period) bool { return p.Node == o.Node && p.Term > 0 && p.covers(o.Call) }); i >= 0 {
		if newest := leaders[len(leaders)-1]; newest.Term > leaders[i].Term {
			facts = append(facts, fmt.Sprintf("When the request began, %s still acted as leader of term %d, but %s had been elected in term %d.", o.Node, leaders[i].Term, newest.Node, newest.Term))
		}
	}
	if r.answeredAlone(o) {
		facts = append(facts, fmt.Sprintf("During the request, no other node confirmed that the data of %s was up to date.", o.Node))
	}
	if r.downAt(o.Node, o.Return) != nil {
		facts = append(facts, fmt.Sprintf("%s went down only after it had sent this reply.", o.Node))
	}
	return strings.Join(facts, " ")
}

// answeredAlone reports whether it is known that a node got no confirmation during an operation.
// For a write, the acknowledgement of a log entry may be one.
func (r *Run) answeredAlone(o *lin.Operation) bool {
	return len(r.Messages) > 0 && !slices.ContainsFunc(r.Messages, func(m *Message) bool {
		confirms := m.Kind == Confirm || m.Kind == ReadIndex || m.Kind == Entries && isWrite(o)
		return confirms && m.Yes && m.To == o.Node && m.Shard == o.Receipt.Shard && o.Call <= m.Arrived && m.Arrived <= o.Return
	})
}
