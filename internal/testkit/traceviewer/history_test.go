package traceviewer

import (
	"fmt"
	"testing"

	lin "github.com/kvorum/kvorum/linearizability"
)

// registerRun has a history without revisions and nodes. Its last read returns a value that was
// never written. The read before it is right, although its value had once been replaced.
func registerRun(t *testing.T) *Run {
	const start = 1e18
	h := lin.History{Model: lin.Register}
	add := func(kind lin.Kind, key, written, read string) {
		call := start + 20*int64(len(h.Operations))
		h.Operations = append(h.Operations, lin.Operation{
			Kind: kind, Key: key, Call: call, Return: call + 10, Outcome: lin.Applied,
			Input: lin.Input{Value: written}, Output: lin.Output{Result: lin.OK, Value: read},
		})
	}
	add(lin.Put, "other", "a", "")
	for i := range 2*mostLatest + 1 {
		add(lin.Put, "x", fmt.Sprint(i%2), "")
	}
	add(lin.Get, "x", "", "0")
	add(lin.Get, "x", "", "<b>")
	h.Annotations = []lin.Annotation{{Kind: "fault", Text: "kill", Start: start + 400, End: start + 500}}
	report := lin.Check(t.Context(), h.Operations, lin.Options{Model: h.Model})
	return FromHistory("registers", h, &report)
}

func TestHistoryIsShownAroundItsViolation(t *testing.T) {
	run := registerRun(t)
	stories := run.stories()
	if len(stories) != 1 || len(stories[0].Latest) != mostLatest {
		t.Fatalf("stories: %+v", stories)
	}
	want := keyOperation{From: 540, To: 550, Kind: "violation", Text: `client 0: get() -> "<b>"`}
	if got := stories[0].Latest[mostLatest-1]; got != want || stories[0].At != want.To {
		t.Errorf("the violation is %+v at %d, want %+v", got, stories[0].At, want)
	}
	if run.End != 550 || run.Periods[0].From != 400 || run.Periods[0].To != 500 {
		t.Errorf("times do not count from the first call: end %d, %+v", run.End, run.Periods)
	}
	if len(run.Operations) != 2*mostLatest+3 {
		t.Errorf("%d operations, want only those of the key in violation", len(run.Operations))
	}
}
