package traceviewer

import (
	"cmp"
	"fmt"

	lin "github.com/kvorum/kvorum/linearizability"
)

// quote shortens keys and values, which may have megabytes.
func quote(text string) string { return fmt.Sprintf("%q", clip(text, 24)) }

func isWrite(o *lin.Operation) bool { return o.Kind != lin.Get && o.Kind != lin.List }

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
