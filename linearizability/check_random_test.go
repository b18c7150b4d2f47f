package linearizability

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// drawHistory runs a sequential register and gives each operation an interval around the time at
// which it took effect. Some writes lose their reply, whether they took effect or not.
func drawHistory(t *rapid.T, maximum int) []Operation {
	var s concrete
	var history []Operation
	n := rapid.IntRange(1, maximum).Draw(t, "n")
	for i := range n {
		moment := int64(i) * 10
		o := Operation{
			Key:    "k",
			Client: i,
			Node:   "n0",
			Kind:   rapid.SampledFrom([]Kind{Put, Create, Update, CAS, Delete, Get}).Draw(t, "kind"),
			Call:   moment - rapid.Int64Range(0, 30).Draw(t, "before"),
			Return: moment + rapid.Int64Range(0, 30).Draw(t, "after"),
		}
		if o.Kind != Get && o.Kind != Delete {
			o.Input.Value = fmt.Sprint("v", i)
		}
		if o.Kind == CAS || (o.Kind == Delete && rapid.Bool().Draw(t, "conditional")) {
			// mostly right
			o.Input.Revision = max(1, s.revision+rapid.Uint64Range(0, 3).Draw(t, "off")/3)
		}
		lostBefore := o.Kind != Get && rapid.IntRange(0, 9).Draw(t, "lost before") == 0
		lostAfter := o.Kind != Get && rapid.IntRange(0, 9).Draw(t, "lost after") == 0
		if !lostBefore {
			s = s.run(&o, rapid.Uint64Range(1, 2).Draw(t, "gap"))
		}
		if lostBefore || lostAfter {
			o.Outcome, o.Output, o.Return = Unknown, Output{}, NoReturn
		}
		if o.Kind == Delete && rapid.Bool().Draw(t, "no revision") {
			o.Output.Revision = 0
			if o.Output.Result == PreconditionFailed && s.present {
				o.Output.Revision = s.revision
			}
		}
		history = append(history, o)
	}
	return history
}

// run executes o and fills in the reply.
func (s concrete) run(o *Operation, gap uint64) concrete {
	refusal := Output{Result: PreconditionFailed}
	if s.present {
		refusal.Revision = s.revision
	}
	o.Outcome = NotApplied
	conditional := o.Input.Revision != 0
	switch {
	case o.Kind == Get && s.present:
		o.Outcome, o.Output = Applied, Output{Result: OK, Value: s.value, Revision: s.revision}
		return s
	case o.Kind == Get:
		o.Outcome, o.Output = Applied, Output{Result: Absent}
		return s
	case o.Kind == Delete && !s.present && !conditional:
		o.Output = Output{Result: Absent}
		return s
	case o.Kind == Create && s.present, o.Kind == Update && !s.present,
		conditional && (!s.present || s.revision != o.Input.Revision):
		o.Output = refusal
		return s
	}
	next := concrete{present: o.Kind != Delete, revision: s.revision + gap}
	if next.present {
		next.value = o.Input.Value
	}
	o.Outcome, o.Output = Applied, Output{Result: OK, Revision: next.revision}
	return next
}

func TestGeneratedHistoriesAreLinearizable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		history := drawHistory(t, 40)
		for _, o := range history {
			if err := o.Validate(); err != nil {
				t.Fatalf("%s: %v", &o, err)
			}
		}
		order := rapid.Permutation(history).Draw(t, "order")
		if report := Check(context.Background(), order, Options{}); report.Verdict != Linearizable {
			t.Fatalf("%s: %v", report.Verdict, history)
		}
	})
}

// mutate changes one part of one reply, or moves one operation in time.
func mutate(t *rapid.T, history []Operation) {
	o := &history[rapid.IntRange(0, len(history)-1).Draw(t, "victim")]
	switch rapid.IntRange(0, 4).Draw(t, "how") {
	case 0:
		o.Output.Revision = rapid.Uint64Range(0, 14).Draw(t, "revision")
	case 1:
		o.Output.Value = fmt.Sprint("v", rapid.IntRange(0, 8).Draw(t, "value"))
	case 2:
		shift := rapid.Int64Range(-60, 60).Draw(t, "shift")
		o.Call += shift
		if o.Return != NoReturn {
			o.Return += shift
		}
	case 3:
		other := history[rapid.IntRange(0, len(history)-1).Draw(t, "other")]
		o.Output, o.Outcome = other.Output, other.Outcome
	case 4:
		o.Input.Value = "another"
	}
}

func TestMutatedHistoriesAgreeWithBruteForce(t *testing.T) {
	seen := map[Verdict]int{}
	checkBothVerdicts(t, seen, func(t *rapid.T) {
		history := drawHistory(t, 6)
		for range rapid.IntRange(1, 2).Draw(t, "mutations") {
			mutate(t, history)
		}
		if slices.ContainsFunc(history, func(o Operation) bool { return o.Validate() != nil }) {
			t.Skip("no reply can look like this")
		}
		report := Check(context.Background(), history, Options{})
		seen[report.Verdict]++
		var checked []Operation
		if len(report.Keys) > 0 {
			checked = report.Keys[0].History
		}
		if report.Judged == 0 {
			t.Skip("nothing to be explained")
		}
		if want := hasLinearization(checked); want != (report.Verdict == Linearizable) {
			t.Fatalf("%s, but trying all orders says %v:\n%v", report.Verdict, want, history)
		}
		if report.Verdict != Violation {
			return
		}
		if prefix := report.Keys[0].Prefix; hasLinearization(prefix) {
			t.Fatalf("the prefix is no violation: %v", prefix)
		}
	})
}

// leastSeen is how often each verdict must have come up for a test with drawn histories to prove
// something. With -short, rapid draws only a fifth of the histories.
func leastSeen() int {
	if testing.Short() {
		return 1
	}
	return 10
}

// checkBothVerdicts checks a property that counts its verdicts in seen. By chance one round may
// have too few of a verdict to prove much: then another round follows.
func checkBothVerdicts(t *testing.T, seen map[Verdict]int, property func(*rapid.T)) {
	t.Helper()
	for range 10 {
		rapid.Check(t, property)
		if min(seen[Violation], seen[Linearizable]) >= leastSeen() {
			return
		}
	}
	t.Errorf("too one-sided to prove much: %v", seen)
}
