package transactions

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// defect is a way in which the store of a test is wrong.
type defect string

const (
	staleRead  defect = "a read sees the state of some transactions ago"
	lostWrite  defect = "a write is acknowledged, but has no effect"
	dirtyWrite defect = "a transaction that is refused has an effect"
	lateWrite  defect = "a write takes effect after the next transaction"
)

// execution runs transactions one after the other on a simple store, and records a history of them.
// Each one seems to take longer than it did, so they overlap.
type execution struct {
	model        Model
	draw         func(n int) int // a number below n
	transactions int
	operations   int // at most, in each transaction
	keys         int
	lost         int      // percentage of transactions without a reply
	deletes      int      // percentage of writes
	defects      []defect // each one happens in some places
	overlap      int      // how many others one overlaps, at most, before and after it

	values  int
	numbers uint64
	state   map[string]cell
	old     []map[string]cell
	late    []func()
}

// cell is the state of one key.
type cell struct {
	value    string
	list     []string
	revision uint64
	present  bool
	newest   uint64 // of the revisions before it; only the brute force needs it
}

func (e *execution) has(d defect) bool { return slices.Contains(e.defects, d) && e.draw(6) == 0 }

func (e *execution) run() History {
	h := History{Model: e.model}
	e.state = map[string]cell{}
	const step = 10
	for i := range e.transactions {
		t := Transaction{Client: i, Outcome: Applied}
		moment := int64(i+e.overlap+1) * step
		t.Call, t.Return = moment-int64(e.draw(e.overlap*step+1)), moment+int64(e.draw(e.overlap*step+1))
		executed := true
		switch lost := e.draw(100) < e.lost; {
		case lost:
			t.Outcome, t.Return = Unknown, NoReturn
			executed = e.draw(2) == 0
		case e.draw(10) == 0:
			t.Outcome, executed = NotApplied, e.has(dirtyWrite)
		}
		e.execute(&t, executed)
		h.Transactions = append(h.Transactions, t)
	}
	return h
}

func (e *execution) execute(t *Transaction, executed bool) {
	if len(e.defects) > 0 { // otherwise nobody needs the old states
		e.old = append(e.old, e.state)
		e.old = e.old[max(0, len(e.old)-50):]
		e.state = cloneState(e.state)
	}
	late := e.late
	e.late = nil
	for range 1 + e.draw(e.operations) {
		key := string(rune('a' + e.draw(e.keys)))
		o := Operation{Key: key, Kind: Read}
		if e.draw(2) == 0 {
			o = e.write(key, executed)
			if t.Outcome != Applied {
				o.Revision = 0
			}
		} else {
			from := e.state
			if e.has(staleRead) {
				from = e.old[e.draw(len(e.old))]
			}
			c := from[key]
			o.Value, o.List, o.Revision, o.Absent = c.value, c.list, c.revision, !c.present && e.model != Lists
		}
		t.Operations = append(t.Operations, o)
	}
	for _, write := range late {
		write()
	}
}

func cloneState(s map[string]cell) map[string]cell {
	c := make(map[string]cell, len(s))
	maps.Copy(c, s)
	return c
}

func (e *execution) write(key string, executed bool) Operation {
	e.values++
	o := Operation{Key: key, Kind: Write, Value: strconv.Itoa(e.values)}
	if e.model == Revisions {
		e.numbers++
		o.Revision = e.numbers
		if e.draw(100) < e.deletes {
			o.Kind, o.Value = Delete, ""
		}
	}
	if e.model == Lists {
		o.Kind = Append
	}
	write := func() {
		c := cell{value: o.Value, revision: o.Revision, present: o.Kind != Delete}
		switch o.Kind {
		case Append:
			c = cell{list: append(slices.Clone(e.state[key].list), o.Value)}
		case Delete:
			c = cell{}
		}
		e.state[key] = c
	}
	switch {
	case !executed || e.has(lostWrite):
	case e.has(lateWrite):
		e.late = append(e.late, write)
	default:
		write()
	}
	return o
}

func models() []Model { return []Model{Revisions, Lists, Registers} }

// A correct store is never accused.
func TestCorrectExecutionsAreAccepted(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		e := execution{
			model:        rapid.SampledFrom(models()).Draw(t, "model"),
			draw:         func(n int) int { return rapid.IntRange(0, n-1).Draw(t, "draw") },
			transactions: rapid.IntRange(1, 40).Draw(t, "transactions"),
			operations:   4,
			keys:         3,
			overlap:      rapid.IntRange(0, 6).Draw(t, "overlap"),
			lost:         rapid.IntRange(0, 20).Draw(t, "lost"),
			deletes:      10,
		}
		h := e.run()
		if r := Check(h); r.Verdict == Violation {
			t.Fatal(text(t, h, r))
		}
	})
}

// For histories of usual size and concurrency there is always a proof that the store is correct.
func TestCorrectExecutionsAreDecided(t *testing.T) {
	for _, e := range []execution{
		{model: Revisions, transactions: 500, operations: 4, keys: 5, overlap: 5, lost: 3, deletes: 10},
		{model: Revisions, transactions: 50, operations: 4, keys: 3, overlap: 2, lost: 10, deletes: 30},
		{model: Lists, transactions: 500, operations: 4, keys: 5, overlap: 5, lost: 3},
		{model: Registers, transactions: 500, operations: 4, keys: 5, overlap: 5, lost: 3},
		{model: Registers, transactions: 500, operations: 5, keys: 8, overlap: 40, lost: 3},
	} {
		for seed := range uint64(60) {
			e := e
			e.draw = rand.New(rand.NewPCG(seed, 0)).IntN
			if r := Check(e.run()); r.Verdict != StrictlySerializable {
				t.Errorf("%s, %d overlap, seed %d: %s: %v %+v",
					e.model, e.overlap, seed, r.Verdict, r.Reasons, r.Findings)
			}
		}
	}
}

// text gives a history and its findings, for messages.
func text(tb interface {
	Helper()
	Fatal(...any)
}, h History, r Report) string {
	tb.Helper()
	var b strings.Builder
	w := NewWriter(&b, h.Model)
	for _, t := range h.Transactions {
		if err := w.Write(t); err != nil {
			tb.Fatal(err)
		}
	}
	if err := w.Flush(); err != nil {
		tb.Fatal(err)
	}
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "%s %v %s\n", f.Anomaly, f.Transactions, f.Text)
		for _, s := range f.Steps {
			fmt.Fprintf(&b, "  %s\n", s.Text)
		}
	}
	return b.String()
}
