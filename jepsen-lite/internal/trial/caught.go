package trial

import (
	"fmt"

	lin "github.com/kvorum/kvorum/linearizability"
)

// Caught is the first visible sign of a violation.
type Caught struct {
	Seconds float64 `json:"seconds"` // since the clients began
	By      string  `json:"by"`
}

// firstSign returns the earliest time at which an observer could have noticed a violation. judged
// is the time of the verdict. It counts for problems without a time of their own, such as replicas
// with different states.
func (r *Result) firstSign(judged int64) *Caught {
	if r.Verdict != Violation {
		return nil
	}
	at, by := judged, "the judgement at the end"
	for i := range r.Report.Keys {
		k := &r.Report.Keys[i]
		if shown := lastReturn(k.Prefix); k.Verdict == lin.Violation && len(k.Prefix) > 0 && shown < at {
			at, by = shown, fmt.Sprintf("the search of key %q", k.Key)
		}
	}
	for _, s := range r.faults {
		if s.NotHealed != "" && s.to < at {
			at, by = s.to, fmt.Sprintf("%s at %.1fs, which did not heal", s.Nemesis, s.Began)
		}
	}
	return &Caught{milli(seconds(at)), by}
}

// lastReturn returns the time at which the last operation returned. Operations that never returned
// do not count.
func lastReturn(operations []lin.Operation) (last int64) {
	for i := range operations {
		if at := operations[i].Return; at != lin.NoReturn {
			last = max(last, at)
		}
	}
	return last
}
