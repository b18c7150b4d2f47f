package trial

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	lin "github.com/kvorum/kvorum/linearizability"
)

// viewer returns the input for the trace viewer. It must be called after the verdict is set.
func (r *Result) viewer(c Config, h lin.History) *traceviewer.Run {
	run := &traceviewer.Run{
		Title:      fmt.Sprintf("jepsen-lite, seed %d, %s", r.Seed, r.Target),
		Verdict:    string(r.Verdict),
		End:        max(r.to, lastReturn(h.Operations)),
		Nodes:      cluster.Names(c.Nodes),
		Operations: h.Operations,
		Periods:    append(leaderPeriods(h.Operations), r.periods...),
		Notes: []string{
			"jepsen-lite sees no messages between nodes. It sees a leader from the first to the last write that " +
				"it acknowledges.",
		},
	}
	for i := range h.Operations {
		if node := h.Operations[i].Node; node != "" && !slices.Contains(run.Nodes, node) {
			run.Nodes = append(run.Nodes, node) // it joined later
		}
	}
	if r.Verdict != Violation {
		run.Warning = strings.Join(r.Doubts, "; ")
	}
	if len(r.BeyondRaft) > 0 {
		run.Warning = "Failures are normal in this run. Raft does not tolerate its faults " +
			strings.Join(slices.Sorted(maps.Keys(r.BeyondRaft)), ", ") + ". " + run.Warning
	}
	run.Failures = traceviewer.Violations(&r.Report, run.End)
	for _, finding := range r.Findings {
		f := r.explained[finding]
		f.Check, f.Detail, f.At = "jepsen-lite", finding, cmp.Or(f.At, run.End)
		run.Failures = append(run.Failures, f)
	}
	return run
}

// addFindingAt adds a finding whose time is known, with a summary for the trace viewer.
func (r *Result) addFindingAt(at int64, summary, finding string) {
	if r.explained == nil {
		r.explained = map[string]traceviewer.Failure{}
	}
	r.Findings = append(r.Findings, finding)
	r.explained[finding] = traceviewer.Failure{At: at, Evidence: traceviewer.Evidence{Summary: summary}}
}

// leaderPeriods returns for each term the time in which its leader acknowledged writes.
func leaderPeriods(operations []lin.Operation) []traceviewer.Period {
	type term struct {
		leader traceviewer.Subject
		number uint64
	}
	periods := map[term]traceviewer.Period{}
	for i := range operations {
		o := &operations[i]
		if o.Receipt == nil || !acknowledgedWrite(o) {
			continue
		}
		t := term{
			traceviewer.Subject{State: traceviewer.Leader, Node: o.Node, Shard: wire.Shard(o.Receipt.Shard)},
			o.Receipt.Term,
		}
		p, known := periods[t]
		if !known {
			p = traceviewer.Period{Subject: t.leader, Term: t.number, From: o.Return}
		}
		p.From, p.To = min(p.From, o.Return), max(p.To, o.Return)
		periods[t] = p
	}
	return slices.SortedFunc(maps.Values(periods), func(a, b traceviewer.Period) int {
		return cmp.Compare(a.From, b.From)
	})
}
