package growth

import (
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
)

// at is a number of milliseconds on the clock of a history.
func at(milliseconds int64) int64 { return milliseconds * int64(time.Millisecond) }

func write(key string, call, back int64) lin.Operation {
	return lin.Operation{
		Kind:    lin.Put,
		Key:     key,
		Call:    at(call),
		Return:  at(back),
		Outcome: lin.Applied,
		Output:  lin.Output{Result: lin.OK},
	}
}

func TestLongestPauseIsOfOneSlot(t *testing.T) {
	read := write("k:b", 0, 450)
	read.Kind = lin.Get
	refused := write("k:b", 0, 460)
	refused.Outcome, refused.Output = lin.NotApplied, lin.Output{}
	history := []lin.Operation{
		write("k:a", 0, 100), write("other:a", 50, 300), write("k:a", 100, 500), write("k:a", 800, 900),
		write("k:b", 0, 200), write("k:c", 0, 1), read, refused, write("k:b", 100, 700), write("k:b", 750, 950),
	}
	for _, test := range []struct {
		in   span
		want time.Duration
		slot byte
	}{
		{span{0, at(1000)}, 500 * time.Millisecond, 'b'},         // from 200 to 700
		{span{at(400), at(1000)}, 400 * time.Millisecond, 'a'},   // from 500 to 900
		{span{at(1000), at(4000)}, 3000 * time.Millisecond, 'a'}, // the whole span
	} {
		if got, slot := longestPause(history, []byte("ab"), test.in); got != test.want || slot != test.slot {
			t.Errorf("in %+v: %s in slot %c, want %s in slot %c", test.in, got, slot, test.want, test.slot)
		}
	}
}

func TestHandoverEndsWithTheFirstWriteOfANewShard(t *testing.T) {
	in := func(shard wire.Shard, key string, back int64) lin.Operation {
		o := write(key, 0, back)
		o.Receipt = &lin.Receipt{Shard: uint32(shard)}
		return o
	}
	history := []lin.Operation{
		in(3, "k:a", 1100), in(0, "k:a", 100), in(0, "k:a", 1000),
		in(0, "late:a", 1110), in(3, "k:a", 1900), in(9, "k:a", 1930),
		in(1, "k:b", 100), in(1, "k:b", 2000), in(2, "k:c", 100), in(5, "k:c", 2000),
	}
	want := []time.Duration{30 * time.Millisecond, 100 * time.Millisecond}
	if got := handovers(history, []byte("ab")); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestSlowestOperationOverlapsTheSpan(t *testing.T) {
	lost := write("k", 0, 0)
	lost.Outcome, lost.Return = lin.Unknown, lin.NoReturn
	history := []lin.Operation{
		write("early", 0, 90), write("first", 80, 150), write("last", 190, 220), write("late", 210, 900), lost,
	}
	if took, which := slowest(history, span{at(100), at(200)}); took != 70*time.Millisecond || which.Key != "first" {
		t.Errorf("%s: %v", took, which)
	}
	if took, which := slowest(nil, span{0, 1}); took != 0 || which != nil {
		t.Errorf("of no operations: %s, %v", took, which)
	}
}

func TestFailedOperationsHaveNoResult(t *testing.T) {
	condition, refused, lost := write("a", 0, 1), write("b", 0, 1), write("c", 0, 1)
	condition.Outcome, condition.Output.Result = lin.NotApplied, lin.PreconditionFailed
	refused.Outcome, refused.Output = lin.NotApplied, lin.Output{}
	lost.Outcome, lost.Output = lin.Unknown, lin.Output{}
	all := failed([]lin.Operation{write("d", 0, 1), condition, refused, lost})
	if len(all) != 2 || all[0].Key != "b" || all[1].Key != "c" {
		t.Errorf("%v", all)
	}
}

func TestWorstOfRunsIsKept(t *testing.T) {
	first := []Figure{{Value: 1, Bar: 2}, {Value: 90, Bar: 80, AtLeast: true}}
	second := []Figure{{Value: 3, Bar: 2}, {Value: 95, Bar: 80, AtLeast: true}}
	worst := worstOf(worstOf(nil, first), second)
	if worst[0].Value != 3 || worst[1].Value != 90 || worst[0].Reached() || !worst[1].Reached() {
		t.Errorf("%+v", worst)
	}
}

// TestFailedOperationFailsARollingRestart: only figures of correctness change the exit code.
func TestFailedOperationFailsARollingRestart(t *testing.T) {
	unknown := lin.Operation{Kind: lin.Put, Key: "k:a", Return: lin.NoReturn, Outcome: lin.Unknown}
	for name, want := range map[string]bool{"restart": true, Upgrade: true, "split": false} {
		all := Measurements()
		m := all[slices.IndexFunc(all, func(m Measurement) bool { return m.Name == name })]
		r := &run{Config: Config{Program: "no-such-program"}, directory: t.TempDir()}
		if m.run(t.Context(), r) == nil { // it has only prepared r
			t.Fatal("a cluster has started")
		}
		r.addWaits(changeUnderLoad{operations: []lin.Operation{unknown}})
		got := slices.ContainsFunc(r.figures, func(f Figure) bool { return f.Correctness && !f.Reached() })
		if got != want {
			t.Errorf("%s: a failed operation is an error: %t", name, got)
		}
	}
}
