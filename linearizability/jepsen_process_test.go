package linearizability

import (
	"strings"
	"testing"
)

func TestEventsWithoutProcess(t *testing.T) {
	const (
		write   = "{:type :invoke :f :write :value 1}\n"
		written = "{:type :ok :f :write :value 1}\n"
		lost    = "{:type :info :f :write :value 1}\n"
		absent  = "{:type :invoke :f :read} {:type :ok :f :read :value nil}\n"
		one     = "{:type :invoke :f :read} {:type :ok :f :read :value 1}\n"
		fault   = "{:process :nemesis :type :info :f :kill}\n"
		named   = "{:process 0 :type :ok :f :write :value 1}\n"
	)
	for _, c := range []struct{ name, text, want string }{
		{"one after another", write + written + one, "linearizable"},
		{"stale read", write + written + absent, "violation"},
		{"a write of unknown outcome takes effect late", write + lost + absent + one, "linearizable"},
		{"with a nemesis", write + fault + written + one, "linearizable"},
		{"overlap", write + one + written, "line 2: operations without :process overlap"},
		{"no invocation", written, "line 1: :ok without :process must follow its :invoke"},
		{"two completions", write + lost + written, "line 3: :ok without :process must follow"},
		{"mixed", write + named, "line 2: an event with :process after events without it"},
	} {
		var got string
		if h, err := ReadEDN(strings.NewReader(c.text)); err != nil {
			got = err.Error()
		} else {
			got = string(Check(t.Context(), h.Operations, Options{Model: h.Model}).Verdict)
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
