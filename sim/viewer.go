package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/oracles"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// Nothing in this file generates a random number, schedules an event or writes to the trace, so
// collecting data for the trace viewer does not change the run.

// viewer assembles the data for the trace viewer. It is called after the verdict is known.
func (w *simulation) viewer(r *Result) *traceviewer.Run {
	run := &traceviewer.Run{
		Title:      fmt.Sprintf("Simulated run, seed %d", w.Schedule.Seed),
		Verdict:    string(r.Verdict),
		End:        int64(w.Timeline.Elapsed()),
		Periods:    w.Journal.Recorder.Periods(),
		Messages:   w.Tap.Messages(),
		Operations: r.History,
	}
	for _, n := range w.Topology.Nodes {
		run.Nodes = append(run.Nodes, n.Name)
	}
	if w.Schedule.Router {
		run.Nodes = append(run.Nodes, cluster.RouterName)
	}
	switch {
	case len(r.Beyond) > 0:
		run.Warning = "Failures are normal in this run. Raft does not tolerate its faults " +
			strings.Join(r.Beyond, ", ") + "."
	case r.Verdict == Vacuous:
		run.Warning = r.Reason()
	}
	addTerms(run.Periods, run.Messages)
	run.Failures = w.explainFailures(r)
	return run
}

// addTerms sets the term of each leadership period from the leader's Raft messages, because the log
// line that begins the period has no term.
func addTerms(periods []traceviewer.Period, messages []*traceviewer.Message) {
	leaders := map[traceviewer.Subject][]*traceviewer.Period{}
	for i := range periods {
		leaders[periods[i].Subject] = append(leaders[periods[i].Subject], &periods[i])
	}
	for _, m := range messages {
		if !m.OfLeader() {
			continue
		}
		for _, p := range leaders[traceviewer.Subject{State: traceviewer.Leader, Node: m.From, Shard: m.Shard}] {
			if p.From <= m.Sent && m.Sent < p.To {
				p.Term = max(p.Term, m.Term)
			}
		}
	}
}

func (w *simulation) explainFailures(r *Result) []traceviewer.Failure {
	rules := map[string]string{}
	for _, o := range oracles.All() {
		rules[o.ID] = o.Line
	}
	list := slices.Clone(w.Journal.ViewerFailures)
	for i := range list {
		list[i].Rule = rules[list[i].Check]
		if who, _, ok := strings.Cut(list[i].Detail, " at index "); ok && list[i].Check == "digest" {
			list[i].Summary = "The data of " + who + " differs from what the committed log gives"
		}
		w.addWrongRead(&list[i])
	}
	// These three oracles fail only at the end of the run. Replace their failures with the
	// violations from the report, which say which reply was wrong.
	ofHistory := func(f traceviewer.Failure) bool {
		return slices.Contains([]string{"linearizability", "porcupine", "replay"}, f.Check)
	}
	violations := traceviewer.Violations(r.Report, int64(w.Timeline.Elapsed()))
	if len(violations) > 0 && slices.ContainsFunc(list, ofHistory) {
		return append(slices.DeleteFunc(list, ofHistory), violations...)
	}
	return list
}

// addWrongRead attaches the offending read to failure f, and writes a summary. It does nothing
// unless f occurred at the time of a reply and quotes that operation.
func (w *simulation) addWrongRead(f *traceviewer.Failure) {
	i := slices.IndexFunc(w.History.Ops, func(o lin.Operation) bool {
		return o.Return == f.At && strings.Contains(f.Detail, o.String())
	})
	if i < 0 {
		return
	}
	read := &w.History.Ops[i]
	f.Reply = read
	switch f.Check {
	case "read index":
		committed := w.Tap.CommittedBefore(wire.Shard(read.Receipt.Shard), timeline.Time(read.Call))
		f.Summary = fmt.Sprintf("%s answered a read from old data: it had applied the log up to entry %d, "+
			"but entry %d was already committed", read.Node, read.Receipt.Index, committed)
		f.Messages = w.Tap.Acknowledgement(wire.Shard(read.Receipt.Shard), committed)
	case "bounded reads":
		f.Summary = read.Node + " answered a read with a value that is older than its limit allows"
	case "stale reads":
		f.Summary = read.Node + " answered a read with a value that does not match the committed log"
	}
}
