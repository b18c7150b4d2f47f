package transactions

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// bruteForce tries all orders of the transactions that respect real time, with and without each one
// of unknown outcome. It reports whether one of them explains all reads.
func bruteForce(h History) bool {
	var rest []*Transaction
	for i := range h.Transactions {
		if t := &h.Transactions[i]; t.Outcome != NotApplied {
			rest = append(rest, t)
		}
	}
	return tryOrders(h.Model, map[string]cell{}, rest)
}

func tryOrders(m Model, state map[string]cell, rest []*Transaction) bool {
	if !slices.ContainsFunc(rest, func(t *Transaction) bool { return t.Outcome == Applied }) {
		return true
	}
	for i, t := range rest {
		if slices.ContainsFunc(rest, func(other *Transaction) bool { return other.Return < t.Call }) {
			continue
		}
		after, ok := replay(m, state, t)
		if ok && tryOrders(m, after, slices.Delete(slices.Clone(rest), i, i+1)) {
			return true
		}
	}
	return false
}

// replay executes one transaction. It reports false if it saw something else.
func replay(m Model, before map[string]cell, t *Transaction) (map[string]cell, bool) {
	state := cloneState(before)
	for _, o := range t.Operations {
		c := state[o.Key]
		switch {
		case o.Kind == Read && t.Outcome != Applied:
		case o.Kind == Read && m == Lists:
			if !slices.Equal(o.List, c.list) {
				return nil, false
			}
		case o.Kind == Read:
			if o.Absent == c.present || o.Value != c.value {
				return nil, false
			}
			if c.present && m == Revisions && !c.learn(o.Revision) {
				return nil, false
			}
		case o.Kind == Append:
			c.list = append(slices.Clone(c.list), o.Value)
		default:
			newest := max(c.newest, c.revision)
			if o.Revision != 0 && o.Revision <= newest {
				return nil, false
			}
			c = cell{value: o.Value, revision: o.Revision, newest: newest, present: o.Kind == Write}
		}
		state[o.Key] = c
	}
	return state, true
}

// learn compares the revision that was read with that of the version. It is not known yet if the
// writer got no reply.
func (c *cell) learn(revision uint64) bool {
	if c.revision == 0 && revision > c.newest {
		c.revision = revision
	}
	return c.revision == revision
}

// The checker and the brute force agree on small histories of stores that are wrong.
func TestAgainstBruteForce(t *testing.T) {
	const runs = 20_000
	for _, m := range models() {
		verdicts := map[Verdict]int{}
		for seed := range uint64(runs) {
			draw := rand.New(rand.NewPCG(seed, 1)).IntN
			e := execution{
				model:        m,
				draw:         draw,
				transactions: 2 + draw(5),
				operations:   3,
				keys:         2,
				overlap:      draw(4),
				lost:         10,
				deletes:      10 * draw(2),
			}
			e.defects = []defect{[]defect{staleRead, lostWrite, dirtyWrite, lateWrite}[draw(4)]}
			h := e.run()
			r := Check(h)
			verdicts[r.Verdict]++
			correct := bruteForce(h)
			if (correct && r.Verdict == Violation) || (!correct && r.Verdict == StrictlySerializable) {
				t.Fatalf("%s, seed %d, %s: the verdict is %s, but an order exists: %v\n%s",
					m, seed, e.defects, r.Verdict, correct, text(t, h, r))
			}
		}
		t.Logf("%s: %v", m, verdicts)
	}
}

// A store that forgets everything is found out without an edge for each pair of a read and a write.
func TestStoreThatForgetsEverything(t *testing.T) {
	const writes = 2000
	for _, m := range models() {
		h := History{Model: m}
		for i := range writes {
			o := Operation{Kind: Write, Key: "x", Value: strconv.Itoa(i)}
			switch m {
			case Lists:
				o.Kind = Append
			case Revisions:
				o.Revision = uint64(i + 1)
			}
			at := int64(2 * i)
			h.Transactions = append(h.Transactions,
				Transaction{Call: at, Return: at + 1, Outcome: Applied, Operations: []Operation{o}},
				Transaction{
					Call:       at,
					Return:     at + 1,
					Outcome:    Applied,
					Operations: []Operation{{Kind: Read, Key: "x", Absent: true}},
				})
		}
		if r := Check(h); r.Verdict != Violation || r.Counts[SingleAnti+realTimeSuffix] == 0 {
			t.Errorf("%s: %s: %v", m, r.Verdict, r.Counts)
		}
		if n := len(newChecker(h).graph().edges); n > (maxFollowers+2)*writes {
			t.Errorf("%s: %d edges for %d writes", m, n, writes)
		}
	}
}

// A group in which the search for the smallest circle takes too long is a violation, too.
func TestUnexplainedCircles(t *testing.T) {
	for file, want := range map[string]Anomaly{
		"testdata/G2-item.jsonl":           UnexplainedCycle,
		"testdata/G-single-realtime.jsonl": UnexplainedCycle + realTimeSuffix,
	} {
		c := newChecker(readFile(t, file))
		if c.searchCycles(c.graph(), 0) {
			t.Errorf("%s: no circle", file)
		}
		if r := c.report(); r.Verdict != Violation || len(r.Findings) != 1 || r.Findings[0].Anomaly != want {
			t.Errorf("%s: %+v", file, r)
		}
	}
}
