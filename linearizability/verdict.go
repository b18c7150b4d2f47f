package linearizability

import "time"

// Verdict is the result of a check. Undecided is not a pass: nobody knows whether the history is
// linearizable.
type Verdict string

const (
	Linearizable Verdict = "linearizable"
	Violation    Verdict = "violation"
	Undecided    Verdict = "undecided"
	// Disagreement: the replay found a linearization, and the search proved that there is none. One
	// of the two has a bug.
	Disagreement Verdict = "error"
)

// severity orders the verdicts: the verdict on a history is the most severe one of its keys.
func (v Verdict) severity() int {
	switch v {
	case Disagreement:
		return 3
	case Violation:
		return 2
	case Undecided:
		return 1
	}
	return 0
}

// Limit is what stopped the search of a key before it had a verdict.
type Limit string

const (
	TimeLimit   Limit = "time"
	MemoryLimit Limit = "memory"
	Canceled    Limit = "canceled" // the context ended without a deadline
)

// KeyReport is the verdict on one key.
type KeyReport struct {
	Key       string
	Verdict   Verdict
	Search    Verdict     // of the search alone
	StoppedBy Limit       // why Search is Undecided; "" otherwise
	Replay    Verdict     // of the replay alone; "" without Options.Commits
	Reasons   []string    // why the verdict is not Linearizable; may be empty if Prefix shows the reason
	History   []Operation // what was checked, in order of call
	Unknown   int         // how many of them are of unknown outcome
	// Prefix is the shortest prefix of History, by time, that is a violation, or the shortest one
	// that was found within the time limit. Its last return is the moment at which the violation
	// becomes visible. Prefix is nil unless Search is Violation.
	Prefix []Operation

	visibleAt int64 // when the violation becomes visible, or UnknownTime; used only if Prefix is nil
}

// violating returns the prefix of History that shows the violation, or all of History if no such
// prefix is known.
func (k *KeyReport) violating() []Operation {
	switch {
	case k.Prefix != nil:
		return k.Prefix
	case k.timeKnown():
		return prefixOf(k.History, k.visibleAt)
	}
	return k.History
}

// timeKnown reports whether it is known when the violation becomes visible.
func (k *KeyReport) timeKnown() bool {
	return k.Prefix != nil || (k.Verdict != Linearizable && k.visibleAt != UnknownTime)
}

// VisibleWith returns the operation whose reply makes the violation visible, or nil if that is not
// known.
func (k *KeyReport) VisibleWith() *Operation {
	if !k.timeKnown() {
		return nil
	}
	return lastReturned(k.violating())
}

// Report is the verdict on a history.
type Report struct {
	Verdict    Verdict
	Operations int // in the history
	Judged     int // of those: the operations that were checked
	// not checked because they carry no information: failed reads, and writes not applied without a
	// result
	Dropped int
	Weak    int // not checked because they asked for a weaker consistency than linearizable
	// Keys has the most severe verdicts first, and among equal verdicts the shortest history.
	Keys    []KeyReport
	Elapsed time.Duration
	Start   int64    // first call of the history, nanoseconds; times in texts and pages count from it
	Reasons []string // reasons for the verdict that do not belong to a particular key

	// The fields below are for the caller of Check: it may set them before it writes the report.

	// Advice suggests how to get a verdict for the undecided keys, with one suggestion per line.
	Advice []string
	// Headline says how the whole run ended, for example "vacuous: only 12 writes". The page begins
	// with it, so that the verdict on the history is not taken for the verdict on the run.
	Headline string
	// Findings are failures that the history does not show. The page lists them first.
	Findings []Finding
	// Details is preformatted text that the page shows below the verdict, and report.txt last.
	Details string
	// Files are other files of the run, such as logs: paths relative to the report's directory.
	Files []string
	// Viewer is the trace viewer of the run, if there is one: a path relative to the report's
	// directory.
	Viewer string
}
