package trial

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/testkit/film"
	"github.com/kvorum/kvorum/jepsen-lite/cluster"
	lin "github.com/kvorum/kvorum/linearizability"
)

// film collects what was recorded, after the verdict.
func (r *Result) film(c Config, h lin.History) *film.Run {
	run := &film.Run{Title: fmt.Sprintf("jepsen-lite, seed %d, %s", r.Seed, r.Target), Verdict: string(r.Verdict),
		End: max(r.to, lastReturn(h.Operations)), Nodes: cluster.Names(c.Nodes), Operations: h.Operations,
		Periods: append(leaderPeriods(h.Operations), r.periods...),
		Notes:   []string{"jepsen-lite sees no messages between nodes. It sees a leader from the first to the last write that it acknowledges."}}
	for i := range h.Operations {
		if node := h.Operations[i].Node; node != "" && !slices.Contains(run.Nodes, node) {
			run.Nodes = append(run.Nodes, node) // it joined later
		}
	}
	if r.Verdict != Violation {
		run.Warning = strings.Join(r.Doubts, "; ")
	}
	if len(r.BeyondRaft) > 0 {
		run.Warning = "Failures are normal in this run. Raft does not tolerate its faults " + strings.Join(slices.Sorted(maps.Keys(r.BeyondRaft)), ", ") + ". " + run.Warning
	}
	run.Failures = film.Violations(&r.Report, run.End)
	for _, finding := range r.Findings {
		f := r.explained[finding]
		f.Check, f.Detail, f.At = "jepsen-lite", finding, cmp.Or(f.At, run.End)
		run.Failures = append(run.Failures, f)
	}
	return run
}

// addFindingAt adds a finding whose time is known, with a summary for the film.
func (r *Result) addFindingAt(at int64, summary, finding string) {
	if r.explained == nil {
		r.explained = map[string]film.Failure{}
	}
	r.Findings = append(r.Findings, finding)
	r.explained[finding] = film.Failure{At: at, Evidence: film.Evidence{Summary: summary}}
}

// leaderPeriods returns for each term the time in which its leader acknowledged writes.
func leaderPeriods(operations []lin.Operation) []film.Period {
	type term struct {
		leader film.Subject
		number uint64
	}
	periods := map[term]film.Period{}
	for i := range operations {
		o := &operations[i]
		if o.Receipt == nil || !acknowledgedWrite(o) {
			continue
		}
		t := term{film.Subject{State: film.Leader, Node: o.Node, Shard: o.Receipt.Shard}, o.Receipt.Term}
		p, known := periods[t]
		if !known {
			p = film.Period{Subject: t.leader, Term: t.number, From: o.Return}
		}
		p.From, p.To = min(p.From, o.Return), max(p.To, o.Return)
		periods[t] = p
	}
	return slices.SortedFunc(maps.Values(periods), func(a, b film.Period) int { return cmp.Compare(a.From, b.From) })
}
