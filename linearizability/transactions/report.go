package transactions

import (
	"io"
	"strings"
	"time"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// Verdict is the result of a check. Undecided is not a pass: it is not known whether the history is
// strictly serializable.
type Verdict string

const (
	StrictlySerializable Verdict = "strictly serializable"
	Violation            Verdict = "violation"
	Undecided            Verdict = "undecided"
)

// Dependency says why a first transaction must come before a second one.
type Dependency uint8

const (
	// WriteWrite: the second one replaced what the first one wrote.
	WriteWrite Dependency = iota
	// WriteRead: the second one read what the first one wrote.
	WriteRead
	// ReadWrite: the second one replaced what the first one read.
	ReadWrite
	// RealTime: the first one ended before the second one began.
	RealTime
)

// Step is one edge of a dependency cycle.
type Step struct {
	From, To int // transactions: indexes in Finding.Transactions
	Kind     Dependency
	Key      string // "" for RealTime
	Text     string // for example "T1 wrote x=5 (revision 7), which T2 read"
	Label    string // the same in a few words, for an arrow from From: "T2 read its x=5"
}

// Finding is one proof that the history is not strictly serializable.
type Finding struct {
	Anomaly Anomaly
	// Transactions holds the indexes in History.Transactions of the transactions involved, in order
	// of call. Texts refer to them as T1, T2, ... in this order.
	Transactions []int
	// Steps form a cycle in which each transaction must come before the next one. Steps is nil if
	// the finding is not a cycle.
	Steps []Step
	// Text says what is wrong, for a finding without Steps.
	Text string
}

// Report is the verdict on a history.
type Report struct {
	Verdict      Verdict
	Transactions int // in the history
	// transactions checked; the others were not applied, or have an unknown outcome and were never
	// seen
	Judged  int
	Elapsed time.Duration
	Start   int64 // first call of the history, nanoseconds; times in texts and pages count from it

	// Findings has the most basic anomalies first, and at most MaxFindings of each kind.
	Findings []Finding
	Counts   map[Anomaly]int // number of findings of each kind, including those beyond MaxFindings
	Reasons  []string        // why the verdict is Undecided
}

// MaxFindings limits how many findings of one kind a Report has.
const MaxFindings = 10

// WriteSummary writes the verdict as text. It is one line for a history that is strictly
// serializable. Otherwise the findings follow, with their transactions. h must be the history that
// was checked. Times count from its first call.
func (r Report) WriteSummary(w io.Writer, h History) error {
	p := format.NewPrinter(w)
	p.Printf("%s: %d of %s checked", r.Verdict, r.Judged, format.Count(r.Transactions, "transaction"))
	if r.Judged < r.Transactions {
		p.Printf(" (the others had no effect that anybody saw)")
	}
	p.Printf(" in %s\n", format.RoundTo3(r.Elapsed))
	for _, reason := range r.Reasons {
		p.Printf("%s\n", reason)
	}
	for i := range r.Findings {
		r.writeFinding(p, h, &r.Findings[i])
	}
	for _, a := range Anomalies() {
		if more := r.Counts[a] - MaxFindings; more > 0 {
			p.Printf("\n... and %d more of %s\n", more, a)
		}
	}
	return p.Err
}

func (r Report) writeFinding(p *format.Printer, h History, f *Finding) {
	p.Printf("\n%s: %s\n", f.Anomaly, f.Anomaly.Explain())
	for _, line := range f.lines() {
		p.Printf("  %s\n", line)
	}
	if f.Steps != nil {
		p.Printf("  %s\n", Conclusion)
	}
	p.Printf("  times count from the first call of the history:\n")
	u := f.unit(h, r.Start)
	for i, number := range f.Transactions {
		t := &h.Transactions[number]
		p.Printf("  T%d %15s .. %15s  client %-4d %-8s %s\n", i+1, u.Time(t.Call-r.Start), t.returnText(u, r.Start),
			t.Client, format.Clip(t.Node, format.MaxShown), strings.Join(t.did(h.Model), ", "))
	}
}

// Conclusion is the sentence that follows the steps of a cycle in a report.
const Conclusion = "So each of these transactions would have to come before itself: no order is possible."

// lines returns the proof of the finding, with one sentence per line.
func (f *Finding) lines() []string {
	if f.Steps == nil {
		return []string{f.Text + "."}
	}
	lines := make([]string, len(f.Steps))
	for i, s := range f.Steps {
		lines[i] = s.Text + "."
	}
	return lines
}

// unit gives the unit for the times of a finding.
func (f *Finding) unit(h History, start int64) format.Unit {
	var span int64
	for _, t := range f.Transactions {
		span = max(span, h.Transactions[t].Call-start)
	}
	return format.UnitOf(span)
}

// returnText is the return time of a transaction.
func (t *Transaction) returnText(u format.Unit, start int64) string {
	if t.Outcome == Unknown {
		return "no reply"
	}
	return u.Time(t.Return - start)
}

// did says what the operations of a transaction did.
func (t *Transaction) did(m Model) []string {
	var texts []string
	for i := range t.Operations {
		if o := &t.Operations[i]; o.Kind != Read || t.Outcome == Applied {
			texts = append(texts, o.did(m))
		}
	}
	if t.Outcome == NotApplied {
		texts = append(texts, "but was not applied")
	}
	return texts
}
