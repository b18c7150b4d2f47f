package linearizability

import (
	"cmp"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// Limits of a summary in text.
const (
	maxShownKeys       = 5
	maxShownOperations = 40 // of a key
)

// WriteSummary writes the verdict as text. It is one line for a linearizable history. Otherwise the
// keys that are not linearizable follow, with their operations. Times count from the first call of
// the history.
func (r Report) WriteSummary(w io.Writer) error {
	p := format.NewPrinter(w)
	if r.Headline != "" {
		p.Printf("%s\nThe history is ", r.Headline)
	}
	p.Printf("%s: %d of %d operations checked", r.Verdict, r.Judged, r.Operations)
	if r.Judged < r.Operations {
		p.Printf(" (%d say nothing, %d weak reads)", r.Dropped, r.Weak)
	}
	p.Printf(" on %s in %s\n", format.Count(len(r.Keys), "key"), r.Elapsed.Round(time.Millisecond))
	if r.Verdict == Linearizable {
		return p.Err
	}
	for _, reason := range r.Reasons {
		p.Printf("%s\n", reason)
	}
	r.writeKeys(p)
	if len(r.Advice) > 0 {
		p.Printf("\n")
	}
	for _, line := range r.Advice {
		p.Printf("%s\n", line)
	}
	return p.Err
}

func (r Report) writeKeys(p *format.Printer) {
	counts := map[Verdict]int{}
	for _, k := range r.Keys {
		counts[k.Verdict]++
	}
	if n := counts[Disagreement]; n > 0 {
		p.Printf("ERROR: THE TWO METHODS CONTRADICT EACH OTHER ON %s. One of them has a bug, so neither verdict "+
			"can be trusted.\n", strings.ToUpper(format.Count(n, "key")))
	}
	if len(r.Keys) > 0 {
		p.Printf("%s in violation, %d undecided, %d linearizable\n",
			format.Count(counts[Violation], "key"), counts[Undecided], counts[Linearizable])
	}
	for i, k := range r.Keys {
		if k.Verdict == Linearizable {
			break
		}
		if i == maxShownKeys {
			p.Printf("... and %d more keys\n", counts[Disagreement]+counts[Violation]+counts[Undecided]-maxShownKeys)
			break
		}
		k.writeSummary(p, r.Start)
	}
}

// writeSummary writes the part of one key. Times count from start.
func (k KeyReport) writeSummary(p *format.Printer, start int64) {
	var span int64
	for i := range k.History {
		span = max(span, k.History[i].Call-start)
	}
	u := format.UnitOf(span)
	p.Printf("\nkey %s: %s, %s, %d of unknown outcome\n",
		format.Quote(k.Key), k.Verdict, format.Count(len(k.History), "operation"), k.Unknown)
	if k.Replay != "" {
		p.Printf("  search: %s, replay of the commits: %s\n", k.Search, k.Replay)
	}
	for _, reason := range k.Reasons {
		p.Printf("  %s\n", reason)
	}
	if k.Search != Violation || len(k.History) == 0 {
		return
	}
	shown := k.violating()
	if k.Prefix != nil {
		p.Printf("  the first %d operations are not linearizable; operations pending at that time count as unknown\n",
			len(shown))
		if o := lastReturned(shown); o != nil {
			p.Printf("  the violation becomes visible when %s of client %d returns, at %s\n",
				o, o.Client, u.Time(o.Return-start))
		}
	}
	if len(shown) > maxShownOperations {
		p.Printf("  (the last %d of them)\n", maxShownOperations)
		shown = latest(shown, maxShownOperations)
	}
	if value, found := k.neverWritten(); found {
		p.Printf("  %s was read but never written: every key starts absent, so if the key had this value before, "+
			"the history must start with a write of it\n", format.Quote(value))
	}
	p.Printf("  times count from the first call of the history:\n")
	for i := range shown {
		shown[i].writeSummary(p, start, u)
	}
}

func (o *Operation) writeSummary(p *format.Printer, start int64, u format.Unit) {
	p.Printf("  %15s .. %15s  client %-4d %-8s %s",
		u.Time(o.Call-start), returnText(o, u, start), o.Client, format.Clip(o.Node, format.MaxShown), o)
	if o.Receipt != nil && o.Outcome != Unknown {
		p.Printf("   term %d index %d %s",
			o.Receipt.Term, o.Receipt.Index, format.Clip(o.Receipt.Consistency, format.MaxShown))
	}
	p.Printf("\n")
}

// returnText is the return time of an operation.
func returnText(o *Operation, u format.Unit, start int64) string {
	if o.Outcome == Unknown {
		return "pending"
	}
	return u.Time(o.Return - start)
}

// neverWritten gives a value that was read but never written.
func (k KeyReport) neverWritten() (value string, found bool) {
	written := map[string]bool{}
	for i := range k.History {
		if o := &k.History[i]; !o.Kind.reads() {
			written[o.Input.Value] = true
		}
	}
	for i := range k.History {
		o := &k.History[i]
		if o.Kind == Get && o.Outcome == Applied && o.Output.Result == OK && !written[o.Output.Value] {
			return o.Output.Value, true
		}
	}
	return "", false
}

// lastReturned is the operation with the last return, nil if none has returned.
func lastReturned(history []Operation) *Operation {
	var last *Operation
	for i := range history {
		if o := &history[i]; o.Outcome != Unknown && (last == nil || o.Return > last.Return) {
			last = o
		}
	}
	return last
}

// latest returns the n operations of a history that returned last, in order of call. For an
// operation with an unknown outcome, the call time is used as its return time.
func latest(history []Operation, n int) []Operation {
	order := make([]int, len(history))
	for i := range order {
		order[i] = i
	}
	end := func(i int) int64 {
		if history[i].Outcome == Unknown {
			return history[i].Call
		}
		return history[i].Return
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(end(a), end(b)) })
	order = order[max(0, len(order)-n):]
	slices.Sort(order)
	shown := make([]Operation, len(order))
	for k, i := range order {
		shown[k] = history[i]
	}
	return shown
}
