package traceviewer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
)

// quote shortens and quotes a key or a value. Values can be megabytes long.
func quote(text string) string { return fmt.Sprintf("%q", clip(text, 24)) }

func isWrite(o *lin.Operation) bool { return o.Kind != lin.Get && o.Kind != lin.List }

// endOf returns the time of the reply, or of the call if the outcome is unknown.
func endOf(o *lin.Operation) int64 {
	if o.Outcome == lin.Unknown {
		return o.Call
	}
	return o.Return
}

// request describes the call of an operation.
func request(o *lin.Operation) string {
	what := "set key " + quote(o.Key) + " to " + quote(o.Input.Value)
	switch o.Kind {
	case lin.Get:
		what = "read key " + quote(o.Key)
	case lin.List:
		what = "list keys"
	case lin.Delete:
		what = "delete key " + quote(o.Key)
	case lin.Create:
		what += " if it is absent"
	case lin.Update:
		what += " if it exists"
	}
	if o.Input.Revision != 0 {
		what += fmt.Sprintf(" if it has revision %d", o.Input.Revision)
	}
	if o.Input.ByValue {
		what += " if it is " + quote(o.Input.Expected)
	}
	if o.Weak() {
		what += " (" + o.Input.Consistency + ": old data is allowed)"
	}
	return fmt.Sprintf("Client %d asks to %s", o.Client, what)
}

// reply describes the end of an operation whose outcome is known.
func reply(o *lin.Operation) string {
	what := "key " + quote(o.Key)
	switch {
	case o.Output.Result == "":
		return fmt.Sprintf("The request of client %d fails and has no effect", o.Client)
	case o.Kind == lin.List:
		what = fmt.Sprintf("%d keys", len(o.Listing.Items))
	case o.Output.Result == lin.Absent:
		what += " is absent"
	case o.Output.Result == lin.PreconditionFailed && o.Output.Revision == 0:
		what += " is absent, so the write is refused"
	case o.Output.Result == lin.PreconditionFailed:
		what += " does not meet the condition"
	case o.Kind == lin.Get:
		what += " is " + quote(o.Output.Value)
	case o.Kind == lin.Delete:
		what += " is now deleted"
	default:
		what += " is now set to " + quote(o.Input.Value)
	}
	if o.Output.Revision != 0 {
		what += fmt.Sprintf(" (revision %d)", o.Output.Revision)
	}
	return fmt.Sprintf("%s answers client %d: %s", answerer(o), o.Client, what)
}

func answerer(o *lin.Operation) string { return cmp.Or(o.Node, "A node") }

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
	leaders := r.leadersSoFar(wire.Shard(o.Receipt.Shard), o.Call)
	i := slices.IndexFunc(leaders, func(p Period) bool { return p.Node == o.Node && p.Term > 0 && p.covers(o.Call) })
	if i >= 0 {
		if newest := leaders[len(leaders)-1]; newest.Term > leaders[i].Term {
			facts = append(facts, fmt.Sprintf(
				"When the request began, %s still acted as leader of term %d, but %s had been elected in term %d.",
				o.Node, leaders[i].Term, newest.Node, newest.Term))
		}
	}
	if r.answeredAlone(o) {
		facts = append(facts,
			fmt.Sprintf("During the request, no other node confirmed that the data of %s was up to date.", o.Node))
	}
	if r.downAt(o.Node, o.Return) != nil {
		facts = append(facts, fmt.Sprintf("%s went down only after it had sent this reply.", o.Node))
	}
	return strings.Join(facts, " ")
}

// answeredAlone reports whether the recorded messages show that no other replica confirmed anything
// to the answering node during the operation. For a write, the acknowledgement of a log entry also
// counts as a confirmation.
func (r *Run) answeredAlone(o *lin.Operation) bool {
	return len(r.Messages) > 0 && !slices.ContainsFunc(r.Messages, func(m *Message) bool {
		confirms := m.Kind == Confirm || m.Kind == ReadIndex || (m.Kind == Entries && isWrite(o))
		return confirms && m.Yes && m.To == o.Node && m.Shard == wire.Shard(o.Receipt.Shard) && o.Call <= m.Arrived &&
			m.Arrived <= o.Return
	})
}
