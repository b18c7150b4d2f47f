package linearizability

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
	"pgregory.net/rapid"
)

func list(call, end int64, l Listing) Operation {
	return Operation{Kind: List, Call: call, Return: end, Outcome: Applied, Output: Output{Result: OK}, Listing: &l}
}

func keyed(key string, o Operation) Operation {
	o.Key = key
	return o
}

func TestListingsAreReadsOfEachKey(t *testing.T) {
	history := []Operation{
		keyed("a", at(1, 2, put("1", 1))), keyed("b", at(1, 2, put("2", 1))), keyed("ba", at(9, 10, put("3", 2))),
		keyed("c", at(1, 2, put("4", 1))),
	}
	items := func(all ...Item) []Item { return all }
	a, b, ba, c := Item{"a", "1", 1}, Item{"b", "2", 1}, Item{"ba", "3", 2}, Item{"c", "4", 1}
	for _, x := range []struct {
		name string
		want string // keys in violation
		list Operation
	}{
		{"all", "", list(11, 12, Listing{Items: items(a, b, ba, c)})},
		{"during the write of ba", "", list(5, 12, Listing{Items: items(a, b, c)})},
		{"a key is missing", "b", list(11, 12, Listing{Items: items(a, ba, c)})},
		{"a key too much", "d", list(11, 12, Listing{Items: items(a, b, ba, c, Item{"d", "5", 1})})},
		{"too early", "ba", list(3, 4, Listing{Items: items(a, b, ba, c)})},
		{"prefix", "", list(11, 12, Listing{Prefix: "b", Items: items(b, ba)})},
		{"prefix, one missing", "ba", list(11, 12, Listing{Prefix: "b", Items: items(b)})},
		{"a page", "", list(11, 12, Listing{After: "a", More: true, Items: items(b, ba)})},
		{"a page lacks its first", "b", list(11, 12, Listing{After: "a", More: true, Items: items(ba)})},
		{"the last page", "c", list(11, 12, Listing{After: "ba"})},
		{"wrong value", "c", list(11, 12, Listing{Prefix: "c", Items: items(Item{"c", "5", 1})})},
	} {
		if err := x.list.Validate(); err != nil {
			t.Errorf("%s: %v", x.name, err)
		}
		report := Check(context.Background(), append(slices.Clone(history), x.list), Options{})
		var bad []string
		for _, k := range report.Keys {
			if k.Verdict == Violation {
				bad = append(bad, k.Key)
			}
		}
		if got := strings.Join(bad, " "); got != x.want {
			t.Errorf("%s: violations at %q, want %q", x.name, got, x.want)
		}
	}
}

func TestIdempotencyKeysMakeOneWrite(t *testing.T) {
	for _, c := range []struct {
		name    string
		want    Verdict
		history []Operation
	}{
		{
			"repeated late",
			Linearizable,
			[]Operation{
				idempotent("q", at(1, 2, put("a", 1))), at(3, 4, put("b", 2)), idempotent("q", at(5, 6, put("a", 1))),
				at(7, 8, read("b", 2)),
			},
		},
		{
			"refusal repeated",
			Linearizable,
			[]Operation{
				idempotent("q", at(1, 2, refused(update("a", 0), 0))),
				at(3, 4, put("b", 1)),
				idempotent("q", at(5, 6, refused(update("a", 0), 0))),
			},
		},
		{
			"executed again",
			Violation,
			[]Operation{idempotent("q", at(1, 2, put("a", 1))), idempotent("q", at(3, 4, put("a", 2)))},
		},
		{
			"two requests under one key",
			Violation,
			[]Operation{idempotent("q", at(1, 2, put("a", 1))), idempotent("q", at(3, 4, put("b", 2)))},
		},
		{
			"two requests, one reply",
			Violation,
			[]Operation{idempotent("q", at(1, 2, put("a", 1))), idempotent("q", at(3, 4, put("b", 1)))},
		},
		{
			"lost attempt is the same write",
			Violation,
			[]Operation{
				idempotent("q", lost(1, put("a", 0))), at(3, 4, read("a", 1)), idempotent("q", at(5, 6, put("a", 2))),
			},
		},
		{
			"lost attempt of another request is never executed",
			Violation,
			[]Operation{
				idempotent("q", lost(1, put("a", 0))), idempotent("q", at(2, 3, put("b", 1))), at(4, 5, read("a", 2)),
			},
		},
		{
			"lost twice, executed once",
			Violation,
			[]Operation{
				idempotent("q", lost(1, put("a", 0))), idempotent("q", lost(2, put("a", 0))), at(3, 4, read("a", 1)),
				at(5, 6, read("a", 2)),
			},
		},
		{
			"effect before the answered one was called",
			Linearizable,
			[]Operation{
				idempotent("q", lost(1, put("a", 0))), at(2, 3, read("a", 1)), idempotent("q", at(5, 6, put("a", 1))),
			},
		},
		{
			"deletes with and without revision",
			Linearizable,
			[]Operation{at(1, 2, put("a", 1)), idempotent("q", at(3, 4, del(0))), idempotent("q", at(5, 6, del(2)))},
		},
	} {
		if got := Check(context.Background(), c.history, Options{}).Verdict; got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// An absent key does not have the empty value either.
func TestAbsentKeyHasNoValue(t *testing.T) {
	swap := Operation{Kind: CAS, Input: Input{Value: "b", ByValue: true}, Output: Output{Result: OK}, Outcome: Applied}
	empty := Operation{Kind: Put, Output: Output{Result: OK}, Outcome: Applied}
	for want, history := range map[Verdict][]Operation{
		Violation: {at(1, 2, swap)}, Linearizable: {at(1, 2, empty), at(3, 4, swap)},
	} {
		if got := Check(context.Background(), history, Options{Model: Register}).Verdict; got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

// hasRegisterLinearization is hasLinearization for registers without revisions.
func hasRegisterLinearization(s state, rest []Operation) bool {
	earliest, pending := int64(NoReturn), false
	for _, o := range rest {
		if o.Outcome != Unknown {
			earliest, pending = min(earliest, o.Return), true
		}
	}
	if !pending {
		return true
	}
	for i, o := range rest {
		others := append(append([]Operation{}, rest[:i]...), rest[i+1:]...)
		if o.Call > earliest {
			continue
		}
		holds, next := registerEffect(s, o)
		fits := holds
		switch {
		case o.Outcome == Unknown:
			fits = true
		case o.Kind == Get:
			fits = (o.Output.Result == Absent && !s.present) ||
				(o.Output.Result == OK && s.present && s.value == o.Output.Value)
		}
		if !holds {
			next = s
		}
		if fits && hasRegisterLinearization(next, others) {
			return true
		}
	}
	return false
}

func registerEffect(s state, o Operation) (holds bool, next state) {
	switch o.Kind {
	case Put:
		return true, state{present: true, value: o.Input.Value}
	case Create:
		return !s.present, state{present: true, value: o.Input.Value}
	case CAS:
		return s == state{present: true, value: o.Input.Expected}, state{present: true, value: o.Input.Value}
	case Delete:
		return !o.Input.ByValue || s == state{present: true, value: o.Input.Expected}, state{}
	}
	return true, s
}

// The histories have few different values, so that reads often fit.
func TestRegisterAgreesWithBruteForce(t *testing.T) {
	seen := map[Verdict]int{}
	checkBothVerdicts(t, seen, func(t *rapid.T) {
		value := rapid.SampledFrom([]string{"1", "2", "3"})
		var history []Operation
		for i := range rapid.IntRange(1, 7).Draw(t, "n") {
			o := Operation{
				Key:     "k",
				Client:  i,
				Outcome: Applied,
				Output:  Output{Result: OK},
				Kind:    rapid.SampledFrom([]Kind{Put, Create, CAS, Delete, Get, Get, Get}).Draw(t, "kind"),
			}
			o.Call = rapid.Int64Range(0, 40).Draw(t, "call")
			o.Return = o.Call + rapid.Int64Range(0, 20).Draw(t, "took")
			switch o.Kind {
			case CAS:
				o.Input = Input{Value: value.Draw(t, "new"), Expected: value.Draw(t, "old"), ByValue: true}
			case Delete:
				if rapid.Bool().Draw(t, "conditional") {
					o.Input = Input{Expected: value.Draw(t, "old"), ByValue: true}
				}
			case Get:
				o.Output.Value = value.Draw(t, "read")
				if rapid.IntRange(0, 3).Draw(t, "absent") == 0 {
					o.Output = Output{Result: Absent}
				}
			default:
				o.Input.Value = value.Draw(t, "written")
			}
			if o.Kind != Get && rapid.IntRange(0, 3).Draw(t, "lost") == 0 {
				o.Outcome, o.Output, o.Return = Unknown, Output{}, NoReturn
			}
			history = append(history, o)
		}
		got := Check(context.Background(), history, Options{Model: Register}).Verdict
		seen[got]++
		if want := hasRegisterLinearization(state{}, history); want != (got == Linearizable) {
			t.Fatalf("%s, but trying all orders says %v: %v", got, want, history)
		}
	})
}

func TestSearchStopsAtMemoryLimit(t *testing.T) {
	const limit = 16 << 20
	history := hardHistory(40)
	p := prepare(Kvorum, history, false)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	b := &budget{ctx: context.Background(), limit: limit, each: p.configurationBytes()}
	var live uint64
	m := p.porcupineModel(b)
	step := m.Step
	m.Step = func(s, in, out any) (bool, any) {
		ok, next := step(s, in, out)
		if b.stopped.Load() && live == 0 { // porcupine still keeps everything
			runtime.GC()
			runtime.ReadMemStats(&after)
			live = after.HeapAlloc - before.HeapAlloc
		}
		return ok, next
	}
	if porcupine.CheckEvents(m, p.events()) || !b.stopped.Load() {
		t.Fatal("the search ended by itself")
	}
	t.Logf("limit %d MiB, live heap at the limit %d MiB", limit>>20, live>>20)
	if live > limit*5/4 || live < limit/3 {
		t.Errorf("the live heap was %d bytes with a limit of %d", live, limit)
	}
	if got := Check(context.Background(), history, Options{MaxMemory: limit}).Verdict; got != Undecided {
		t.Error(got)
	}
}

func TestProgressCountsEveryKey(t *testing.T) {
	w := runStore(storeConfig{seed: 1, clients: 4, keys: 9, operations: 200, reads: 50})
	var seen []Progress
	report := Check(context.Background(), w.history, Options{
		Workers:  4,
		Progress: func(p Progress) { seen = append(seen, p) },
	})
	last := seen[len(seen)-1]
	want := Progress{Keys: 9, TotalKeys: 9, Operations: report.Judged, TotalOperations: report.Judged}
	if len(seen) != 9 || last != want {
		t.Errorf("%d calls, the last %s, want %s", len(seen), fmt.Sprint(last), fmt.Sprint(want))
	}
}
