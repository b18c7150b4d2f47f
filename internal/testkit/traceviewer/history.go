package traceviewer

import (
	"slices"

	lin "github.com/kvorum/kvorum/linearizability"
)

// FromHistory returns the run for a checked history of which nothing else is known. Its times count
// from the first call. If some keys are not linearizable, the run has only their operations.
func FromHistory(title string, h lin.History, report *lin.Report) *Run {
	run := &Run{Title: title, Verdict: string(report.Verdict)}
	if report.Verdict != lin.Linearizable && report.Verdict != lin.Violation {
		run.Warning = "The history may still have a violation. See index.html."
	}
	shifted := func(operations []lin.Operation) []lin.Operation {
		operations = slices.Clone(operations)
		for i := range operations {
			o := &operations[i]
			shift(o, report.Start)
			run.End = max(run.End, endOf(o))
			if o.Node != "" && !slices.Contains(run.Nodes, o.Node) {
				run.Nodes = append(run.Nodes, o.Node)
			}
		}
		return operations
	}
	run.Operations = shifted(h.Operations)
	slices.Sort(run.Nodes)
	var suspect []lin.Operation
	for _, key := range report.Keys {
		if key.Verdict != lin.Linearizable {
			suspect = append(suspect, key.History...)
		}
	}
	if len(suspect) > 0 {
		run.Operations = shifted(suspect)
		run.Notes = []string{"Only keys that were not found linearizable are shown."}
	}
	for _, f := range Violations(report, report.Start+run.End) {
		f.At -= report.Start
		f.Earlier, f.Latest = shifted(f.Earlier), shifted(f.Latest)
		if f.Reply != nil {
			f.Reply = &shifted([]lin.Operation{*f.Reply})[0]
		}
		run.Failures = append(run.Failures, f)
	}
	for _, a := range h.Annotations {
		p := Period{Subject: Subject{State: Fault, Node: a.Node}, Text: clip(a.Text, 200)}
		if a.Kind != "fault" {
			p.State = Event
		}
		p.From = max(0, a.Start-report.Start)
		p.To = max(p.From, max(a.Start, a.End)-report.Start)
		run.Periods = append(run.Periods, p)
	}
	return run
}

// shift makes the times of an operation count from start.
func shift(o *lin.Operation, start int64) {
	o.Call -= start
	if o.Outcome != lin.Unknown {
		o.Return -= start
	}
}
