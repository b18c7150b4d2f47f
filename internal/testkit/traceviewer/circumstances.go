package traceviewer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
)

// A story lists at most mostTroubles faults as circumstances, and normally looks back only by
// recently. The time axis of the page shows all other events.
const (
	mostTroubles = 2
	recently     = int64(2 * time.Second)
)

// circumstances returns steps for other things that happened around a failure: faults at the node
// where the failure showed, and the latest election in its shard. They are context for the reader,
// and not proven causes.
func (r *Run) circumstances(s story, reply *lin.Operation) []step {
	node := s.Steps[len(s.Steps)-1].From
	since, until := s.At-recently, s.At
	if len(s.Steps) == 1 { // without evidence, the bug may have occurred long before the check failed
		since = 0
	}
	if down := r.downAt(node, s.At); down != nil && reply != nil {
		until = down.From - 1 // the node sent the reply before it went down
	}
	for _, e := range s.Steps {
		since = min(since, e.At)
	}
	steps := r.troubles(node, since, until, Down, Paused, Cut)
	if len(steps) == 0 {
		steps = r.troubles(node, since, until, Fault)
	}
	if reply != nil && s.Shard != nil {
		if leaders := r.leadersSoFar(*s.Shard, reply.Call); len(leaders) > 0 {
			newest := leaders[len(leaders)-1]
			text, _ := newest.sentences()
			steps = append(steps, step{At: newest.From, Role: circumstance, Text: text, From: newest.Node})
		}
	}
	return steps
}

// troubles returns a step for each of the last mostTroubles periods that have one of the states,
// overlap the time from since to until, and concern the node. If node is "", periods of all nodes
// count.
func (r *Run) troubles(node string, since, until int64, states ...State) (steps []step) {
	for _, p := range r.Periods {
		beforeFirstStart := p.State == Down && p.From == 0
		concerns := node == "" || p.Node == "" || p.Peer == node || slices.Contains(r.nodesIn(p.Node), node)
		if !slices.Contains(states, p.State) || !concerns || p.From > until || p.To < since || beforeFirstStart {
			continue
		}
		text, _ := p.sentences()
		if p.State == Cut {
			text = r.cutsLike(p, node)
		}
		if p.From < p.To && p.To <= until {
			text += fmt.Sprintf(" (until %.3f s)", time.Duration(p.To).Seconds())
		}
		if !slices.ContainsFunc(steps, func(s step) bool { return s.At == p.From && s.Text == text }) {
			steps = append(steps, step{At: p.From, Role: circumstance, Text: text, From: cmp.Or(node, p.Node)})
		}
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.At, b.At) })
	return steps[max(0, len(steps)-mostTroubles):]
}

// cutsLike describes, in one sentence, all links of the node that are cut during exactly the same
// period as cut.
func (r *Run) cutsLike(cut Period, node string) string {
	var links []string
	for _, p := range r.Periods {
		if p.State != Cut || p.From != cut.From || p.To != cut.To || (node != "" && p.Node != node && p.Peer != node) {
			continue
		}
		if back := slices.Index(links, "from "+p.Peer+" to "+p.Node); back >= 0 {
			links[back] = "between " + p.Peer + " and " + p.Node
		} else {
			links = append(links, "from "+p.Node+" to "+p.Peer)
		}
	}
	return "The network is cut " + strings.Join(links, ", ")
}

// downAt returns the Down period of the node that covers the given time, or nil if the node is
// running then.
func (r *Run) downAt(node string, at int64) *Period {
	for i, p := range r.Periods {
		if p.State == Down && p.Node == node && p.covers(at) {
			return &r.Periods[i]
		}
	}
	return nil
}

// leadersSoFar returns the Leader periods of a shard that began by the given time, sorted by term.
func (r *Run) leadersSoFar(shard wire.Shard, at int64) (list []Period) {
	for _, p := range r.Periods {
		if p.State == Leader && p.Shard == shard && p.From <= at {
			list = append(list, p)
		}
	}
	slices.SortStableFunc(list, func(a, b Period) int { return cmp.Compare(a.Term, b.Term) })
	return list
}
