package linearizability

import (
	"cmp"
	"math"
	"slices"

	"github.com/anishathalye/porcupine"
)

// The search takes time that is exponential in the number of operations whose order it has to
// guess. To reduce that number, prepare first derives these facts:
//
//   - A write without a reply took effect if a read returned a value that only this write wrote.
//     The write took effect before that read returned.
//   - Operations whose reply has a revision take effect in the order of the revisions. This narrows
//     their intervals; see narrowIntervals.
//   - A value that was read but never written is a violation.
//   - Equivalent writes with an unknown outcome are interchangeable, so the search only needs to
//     try them in order of call.

// problem is the history of one key, ready for the search.
type problem struct {
	model      Model
	ops        []preparedOp
	groups     int  // number of groups of interchangeable writes
	incomplete bool // some writes were omitted, so finding no linearization does not prove a violation
	impossible bool // there is no linearization; no search is needed
}

// preparedOp is one operation as the search sees it.
type preparedOp struct {
	*Operation
	index    int   // in the history
	earliest int64 // it takes effect in the interval [earliest, latest], nanoseconds
	latest   int64
	order    int64  // position in the order of the revisions, from 1; 0: the reply has none
	after    uint64 // revision of the last write that has to come before it; 0: none is known
	group    int    // of interchangeable unknown writes, or noGroup
	rank     int    // within the group, in order of call
}

const noGroup = -1

// prepare turns a history, in order of call, into a search problem. If omitUnobserved is set, it
// omits the writes for which it is not known whether they took effect. If the rest is linearizable,
// then so is the whole history, because the omitted writes can take effect after everything else.
func prepare(m Model, history []Operation, omitUnobserved bool) *problem {
	p := &problem{model: m}
	values := valuesOf(history)
	groups := grouper{indexes: map[writeID]int{}}
	for i := range history {
		o := preparedOp{
			Operation: &history[i],
			index:     i,
			earliest:  history[i].Call,
			latest:    history[i].Return,
			group:     noGroup,
		}
		switch knowledge := classify(o.Operation, values); {
		case knowledge == observed:
			o.observedBy(values[o.Input.Value])
		case knowledge == unobserved && omitUnobserved:
			p.incomplete = true
			continue
		case knowledge == unobserved:
			o.latest = NoReturn
			o.group, o.rank = groups.add(o.Operation, values[o.Input.Value])
		}
		p.ops = append(p.ops, o)
	}
	p.groups = len(groups.sizes)
	if m != Register {
		p.narrowIntervals()
	}
	p.impossible = slices.ContainsFunc(p.ops, func(o preparedOp) bool {
		neverWritten := o.Kind == Get && o.Output.Result == OK && values[o.Output.Value].writes == 0
		return neverWritten || o.earliest > o.latest
	})
	return p
}

// knowledge says how a history shows whether an operation took effect.
type knowledge int

const (
	replied    knowledge = iota // the reply says whether it took effect
	observed                    // the reply was lost, but a read returned a value that only this write wrote
	unobserved                  // it may take effect at any time after its call, or never
)

func classify(o *Operation, values map[string]valueUse) knowledge {
	if o.Outcome != Unknown {
		return replied
	}
	if use := values[o.Input.Value]; o.Kind != Delete && use.writes == 1 && use.reads > 0 {
		return observed
	}
	return unobserved
}

// observedBy marks a write without a reply as applied, and ends its interval when the first read of
// its value returned.
func (o *preparedOp) observedBy(use valueUse) {
	applied := *o.Operation
	applied.Outcome, applied.Output = Applied, Output{Result: OK, Revision: use.revision}
	o.Operation, o.latest = &applied, use.firstReturn
}

// valueUse says how a history uses one value.
type valueUse struct {
	writes, reads int
	firstReturn   int64  // earliest return of a read of the value, in nanoseconds
	revision      uint64 // the revision that this earliest read returned
	compared      bool   // it is the expected value of some write
}

func valuesOf(history []Operation) map[string]valueUse {
	values := map[string]valueUse{}
	for i := range history {
		o := &history[i]
		switch {
		case o.Kind == Get && o.Output.Result == OK:
			use := values[o.Output.Value]
			if use.reads == 0 || o.Return < use.firstReturn {
				use.firstReturn, use.revision = o.Return, o.Output.Revision
			}
			use.reads++
			values[o.Output.Value] = use
		case o.Kind != Get && o.Kind != Delete:
			use := values[o.Input.Value]
			use.writes++
			values[o.Input.Value] = use
		}
		if o.Input.ByValue {
			use := values[o.Input.Expected]
			use.compared = true
			values[o.Input.Expected] = use
		}
	}
	return values
}

// writeID is what interchangeable writes have in common.
type writeID struct {
	kind  Kind
	input Input
}

// grouper numbers the groups of interchangeable unknown writes.
type grouper struct {
	indexes map[writeID]int
	sizes   []int
}

func (g *grouper) add(o *Operation, use valueUse) (group, rank int) {
	id := writeID{o.Kind, o.Input}
	id.input.IdempotencyKey = ""
	if o.Kind == Delete || (use.reads == 0 && !use.compared) {
		id.input.Value = "" // no other operation depends on the value
	}
	group, known := g.indexes[id]
	if !known {
		group = len(g.sizes)
		g.indexes[id], g.sizes = group, append(g.sizes, 0)
	}
	rank = g.sizes[group]
	g.sizes[group]++
	return group, rank
}

// events converts the history into porcupine's events. At equal times, calls come before returns,
// because intervals include their ends. Calls with equal times are in the order in which the search
// should try them: first by revision, then the operations without a revision, and then the unknown
// writes.
func (p *problem) events() []porcupine.Event {
	type event struct {
		time     int64
		isReturn int // 0 or 1
		order    int64
		op       int
	}
	events := make([]event, 0, 2*len(p.ops))
	for i := range p.ops {
		o := &p.ops[i]
		order := o.order
		switch {
		case o.group != noGroup:
			order = math.MaxInt64
		case order == 0:
			order = math.MaxInt64 - 1
		}
		events = append(events, event{o.earliest, 0, order, i}, event{o.latest, 1, order, i})
	}
	slices.SortFunc(events, func(a, b event) int {
		return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.isReturn, b.isReturn), cmp.Compare(a.order, b.order),
			cmp.Compare(a.op, b.op))
	})
	history := make([]porcupine.Event, len(events))
	for i, e := range events {
		o := &p.ops[e.op]
		history[i] = porcupine.Event{ClientId: o.Client, Kind: porcupine.EventKind(e.isReturn == 1), Value: o, Id: e.op}
	}
	return history
}
