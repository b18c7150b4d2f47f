package linearizability

import (
	"context"
	"slices"
	"strings"
	"testing"
)

// These functions build commits: commitAt(3, put("a", 1)) is the commit of this put at index 3 of
// shard 0.

func commitAt(index uint64, o Operation) Commit {
	return Commit{Index: index, Kind: o.Kind, Key: "k", Input: o.Input, Output: o.Output}
}

func idempotent(key string, o Operation) Operation {
	o.Input.IdempotencyKey = key
	return o
}

func replayed(c Commit) Commit {
	c.Replayed = true
	return c
}

func receipt(index uint64, o Operation) Operation {
	o.Receipt = &Receipt{Index: index}
	return o
}

// receiptOf is a receipt of a shard that may have had the key in another epoch.
func receiptOf(shard uint32, epoch, index uint64, o Operation) Operation {
	o.Receipt = &Receipt{Shard: shard, Epoch: epoch, Index: index}
	return o
}

func inEpoch(epoch uint64, c Commit) Commit {
	c.Epoch = epoch
	return c
}

var replayCases = []struct {
	name    string
	history []Operation
	commits []Commit
	search  Verdict
	replay  Verdict
	reason  string
}{
	{"nothing", nil, nil, "", "", ""},
	{
		"write and read",
		[]Operation{at(1, 2, put("a", 1)), at(3, 4, read("a", 1))},
		[]Commit{commitAt(1, put("a", 1))},
		Linearizable,
		Linearizable,
		"",
	},
	{
		"lost put committed, read",
		[]Operation{lost(1, put("a", 0)), at(3, 4, read("a", 1))},
		[]Commit{commitAt(1, put("a", 1))},
		Linearizable,
		Linearizable,
		"",
	},
	{
		"lost put not committed",
		[]Operation{lost(1, put("a", 0)), at(3, 4, getAbsent())},
		nil,
		Linearizable,
		Linearizable,
		"",
	},
	{
		"lost put committed, not read",
		[]Operation{lost(1, put("a", 0)), at(3, 4, getAbsent())},
		[]Commit{commitAt(1, put("a", 1))},
		Linearizable,
		Linearizable,
		"",
	},
	{
		"absent before and after",
		[]Operation{at(1, 2, getAbsent()), at(3, 4, put("a", 1)), at(5, 6, del(0)), at(7, 8, getAbsent())},
		[]Commit{commitAt(1, put("a", 1)), commitAt(2, del(2))},
		Linearizable,
		Linearizable,
		"",
	},
	{
		"same delete twice, told apart by time",
		[]Operation{at(1, 2, deleteAbsent()), at(3, 4, put("a", 1)), at(5, 6, del(0))},
		[]Commit{commitAt(1, deleteAbsent()), commitAt(2, put("a", 1)), commitAt(3, del(2))},
		Linearizable,
		Linearizable,
		"",
	},
	{
		"repeated under its key",
		[]Operation{idempotent("q", lost(1, put("a", 0))), idempotent("q", at(3, 4, put("a", 1)))},
		[]Commit{commitAt(1, idempotent("q", put("a", 1))), replayed(commitAt(2, idempotent("q", put("a", 1))))},
		Linearizable,
		Linearizable,
		"",
	},
	{
		"a key that only the client library knows",
		[]Operation{at(1, 2, put("a", 1))},
		[]Commit{commitAt(1, idempotent("q", put("a", 1))), replayed(commitAt(2, idempotent("q", put("a", 1))))},
		Linearizable,
		Linearizable,
		"",
	},
	{
		"executed by three replicas",
		[]Operation{at(1, 2, put("a", 1))},
		[]Commit{commitAt(1, put("a", 1)), commitAt(1, put("a", 1)), commitAt(1, put("a", 1))},
		Linearizable,
		Linearizable,
		"",
	},
	{
		"refused before the key was read",
		[]Operation{at(1, 2, put("a", 1))},
		[]Commit{{Index: 1, Kind: Put, Key: "k", Input: Input{Value: "a"}}, commitAt(2, put("a", 1))},
		Linearizable,
		Linearizable,
		"",
	},
	{
		"moved between shards",
		[]Operation{at(1, 2, put("a", 7)), at(3, 4, put("b", 8))},
		[]Commit{
			{
				Shard:  1,
				Index:  9,
				Epoch:  1,
				Kind:   Put,
				Key:    "k",
				Input:  Input{Value: "a"},
				Output: Output{Result: OK, Revision: 7},
			},
			{
				Shard:  0,
				Index:  2,
				Epoch:  2,
				Kind:   Put,
				Key:    "k",
				Input:  Input{Value: "b"},
				Output: Output{Result: OK, Revision: 8},
			},
		},
		Linearizable,
		Linearizable,
		"",
	},
	{
		"read before and after the key moved",
		[]Operation{
			receiptOf(1, 1, 99, at(1, 2, getAbsent())),
			at(3, 4, put("a", 1)),
			receiptOf(2, 3, 2, at(5, 6, read("a", 1))),
		},
		[]Commit{inEpoch(2, commitAt(9, put("a", 1)))},
		Linearizable,
		Linearizable,
		"",
	},
	{
		"right receipts",
		[]Operation{receipt(4, at(1, 2, put("a", 1))), receipt(6, at(3, 4, read("a", 1)))},
		[]Commit{commitAt(4, put("a", 1))},
		Linearizable,
		Linearizable,
		"",
	},

	{
		"stale",
		[]Operation{at(1, 2, put("a", 1)), at(3, 4, put("b", 2)), at(5, 6, read("a", 1))},
		[]Commit{commitAt(1, put("a", 1)), commitAt(2, put("b", 2))},
		Violation,
		Violation,
		"stale: get()",
	},
	{
		"stale by absence",
		[]Operation{at(1, 2, put("a", 1)), at(3, 4, getAbsent())},
		[]Commit{commitAt(1, put("a", 1))},
		Violation,
		Violation,
		"stale: get()",
	},
	{
		"reads go back",
		[]Operation{at(1, 2, put("a", 1)), at(3, 20, put("b", 2)), at(4, 5, read("b", 2)), at(6, 7, read("a", 1))},
		[]Commit{commitAt(1, put("a", 1)), commitAt(2, put("b", 2))},
		Violation,
		Violation,
		"not monotonic: get()",
	},
	{
		"read before the write",
		[]Operation{at(1, 2, read("a", 1)), at(3, 4, put("a", 1))},
		[]Commit{commitAt(1, put("a", 1))},
		Violation,
		Violation,
		"did not have at that time",
	},
	{"phantom", []Operation{at(1, 2, read("z", 9))}, nil, Violation, Violation, "a state that the key never had"},
	{
		"other value at the revision",
		[]Operation{at(1, 2, put("a", 1)), at(3, 4, read("b", 1))},
		[]Commit{commitAt(1, put("a", 1))},
		Violation,
		Violation,
		"a state that the key never had",
	},
	{
		"acknowledged, not committed", []Operation{at(1, 2, put("a", 1))}, nil, Linearizable, Violation,
		"not committed: ",
	},
	{
		"executed twice",
		[]Operation{at(1, 2, put("a", 1))},
		[]Commit{commitAt(1, put("a", 1)), commitAt(2, put("a", 2))},
		Linearizable,
		Violation,
		"more often than the history asked for it",
	},
	{
		"executed twice under its key",
		[]Operation{idempotent("q", at(1, 2, put("a", 1)))},
		[]Commit{commitAt(1, idempotent("q", put("a", 1))), commitAt(2, idempotent("q", put("a", 2)))},
		Linearizable,
		Violation,
		"executed twice under one idempotency key",
	},
	{
		"repeated but not executed before",
		[]Operation{idempotent("q", at(1, 2, put("a", 1)))},
		[]Commit{replayed(commitAt(1, idempotent("q", put("a", 1)))), commitAt(2, idempotent("q", put("a", 1)))},
		Linearizable,
		Violation,
		"never executed before",
	},
	{
		"repeated with another result",
		[]Operation{idempotent("q", at(1, 2, put("a", 1)))},
		[]Commit{commitAt(1, idempotent("q", put("a", 1))), replayed(commitAt(2, idempotent("q", put("a", 5))))},
		Linearizable,
		Violation,
		"another request or result",
	},
	{
		"not applied but committed",
		[]Operation{
			at(1, 2, Operation{Kind: Put, Input: Input{Value: "a"}, Outcome: NotApplied}),
			at(3, 4, getAbsent()),
		},
		[]Commit{commitAt(1, put("a", 1))},
		Linearizable,
		Violation,
		"more often than the history asked for it",
	},
	{
		"committed in the wrong order",
		[]Operation{at(1, 2, put("a", 0)), at(3, 4, put("b", 0))},
		[]Commit{commitAt(1, put("b", 1)), commitAt(2, put("a", 2))},
		Linearizable,
		Violation,
		"wrong order",
	},
	{
		"reply of another revision", []Operation{at(1, 2, put("a", 2))}, []Commit{commitAt(1, put("a", 1))},
		Linearizable, Violation, "the reply differs",
	},
	{
		"condition ignored",
		[]Operation{at(1, 2, put("a", 1)), at(3, 9, cas("b", 1, 2)), at(3, 9, cas("c", 1, 3))},
		[]Commit{commitAt(1, put("a", 1)), commitAt(2, cas("b", 1, 2)), commitAt(3, cas("c", 1, 3))},
		Violation,
		Violation,
		"contradicts the model",
	},
	{
		"revision used twice",
		[]Operation{at(1, 2, put("a", 2)), lost(3, put("b", 0))},
		[]Commit{commitAt(1, put("a", 2)), commitAt(2, del(3)), commitAt(3, put("b", 3))},
		Linearizable,
		Violation,
		"contradicts the model",
	},
	{
		"wrong receipt of a write",
		[]Operation{receipt(5, at(1, 2, put("a", 1)))},
		[]Commit{commitAt(4, put("a", 1))},
		Linearizable,
		Violation,
		"the receipt of put",
	},
	{
		"wrong receipt of a read",
		[]Operation{at(1, 2, put("a", 1)), receipt(3, at(3, 4, read("a", 1)))},
		[]Commit{commitAt(4, put("a", 1))},
		Linearizable,
		Violation,
		"the receipt of get",
	},
	{
		"receipt of a shard that does not have the key",
		[]Operation{at(1, 2, put("a", 1)), receiptOf(2, 2, 99, at(5, 6, read("a", 1)))},
		[]Commit{inEpoch(2, commitAt(9, put("a", 1)))},
		Linearizable,
		Violation,
		"the receipt of get",
	},
	{
		"one delete too many, whichever it was",
		[]Operation{at(1, 2, deleteAbsent()), at(3, 4, deleteAbsent())},
		[]Commit{commitAt(1, deleteAbsent()), commitAt(2, deleteAbsent()), commitAt(3, deleteAbsent())},
		Linearizable,
		Violation,
		"more often than the history asked for it",
	},
	{
		"one delete too few, whichever it was",
		[]Operation{at(1, 2, put("a", 1)), at(3, 4, del(0)), at(5, 6, put("b", 3)), at(7, 8, del(0))},
		[]Commit{commitAt(1, put("a", 1)), commitAt(2, del(2)), commitAt(3, put("b", 3))},
		Linearizable,
		Violation,
		"not committed: ",
	},
	{
		"two replicas differ",
		[]Operation{at(1, 2, put("a", 1))},
		[]Commit{commitAt(1, put("a", 1)), commitAt(1, put("b", 1))},
		Linearizable,
		Violation,
		"two replicas",
	},
	{
		"two shards in one epoch",
		[]Operation{at(1, 2, put("a", 1)), at(3, 4, put("b", 2))},
		[]Commit{
			commitAt(1, put("a", 1)),
			{
				Shard:  1,
				Index:  1,
				Kind:   Put,
				Key:    "k",
				Input:  Input{Value: "b"},
				Output: Output{Result: OK, Revision: 2},
			},
		},
		Linearizable,
		Violation,
		"two shards",
	},
}

func TestReplaySmallHistories(t *testing.T) {
	for _, c := range replayCases {
		t.Run(c.name, func(t *testing.T) {
			report := Check(context.Background(), c.history, Options{Commits: append([]Commit{}, c.commits...)})
			if len(c.history)+len(c.commits) == 0 {
				if report.Verdict != Undecided || len(report.Keys) != 0 {
					t.Errorf("nothing is %s", report.Verdict)
				}
				return
			}
			k := report.Keys[0]
			if k.Search != c.search || k.Replay != c.replay {
				t.Errorf("search %s, want %s; replay %s, want %s: %v",
					k.Search, c.search, k.Replay, c.replay, k.Reasons)
			}
			if c.reason != "" &&
				!slices.ContainsFunc(k.Reasons, func(r string) bool { return strings.Contains(r, c.reason) }) {
				t.Errorf("reasons %q lack %q", k.Reasons, c.reason)
			}
			if want := combine(c.search, c.replay); report.Verdict != want {
				t.Errorf("verdict %s, want %s", report.Verdict, want)
			}
		})
	}
}

// Two correct methods never disagree, so this tests the rule and the text alone.
func TestDisagreementIsAnError(t *testing.T) {
	for _, c := range []struct{ search, replay, want Verdict }{
		{Linearizable, "", Linearizable},
		{Undecided, "", Undecided},
		{Violation, "", Violation},
		{Linearizable, Linearizable, Linearizable},
		{Linearizable, Violation, Violation},
		{Linearizable, Undecided, Linearizable},
		{Violation, Linearizable, Disagreement},
		{Violation, Violation, Violation},
		{Violation, Undecided, Violation},
		{Undecided, Linearizable, Linearizable},
		{Undecided, Violation, Violation},
		{Undecided, Undecided, Undecided},
	} {
		if got := combine(c.search, c.replay); got != c.want {
			t.Errorf("search %s and replay %s: %s, want %s", c.search, c.replay, got, c.want)
		}
	}
	var text strings.Builder
	r := Report{
		Verdict: Disagreement,
		Keys:    []KeyReport{{Key: "k", Verdict: Disagreement, Search: Violation, Replay: Linearizable}},
	}
	if err := r.WriteSummary(&text); err != nil || !strings.Contains(text.String(), "CONTRADICT EACH OTHER ON 1") {
		t.Errorf("%v\n%s", err, &text)
	}
}

func TestReplayDecidesWhatTheSearchCanNot(t *testing.T) {
	config := storeConfig{
		seed:       9,
		clients:    32,
		keys:       1,
		operations: 4000,
		reads:      40,
		loss:       5,
		idempotent: 50,
		receipts:   true,
	}
	opt := Options{MaxMemory: 8 << 20}
	w := runStore(config)
	if got := Check(context.Background(), w.history, opt).Verdict; got != Undecided {
		t.Errorf("the search alone says %s: too easy to show anything", got)
	}
	opt.Commits = w.commits
	if k := Check(context.Background(), w.history, opt).Keys[0]; k.Verdict != Linearizable {
		t.Errorf("%s: search %s, replay %s %v", k.Verdict, k.Search, k.Replay, k.Reasons)
	}
	config.defect, config.nth = staleRead, 900
	w = runStore(config)
	opt.Commits = w.commits
	if k := Check(context.Background(), w.history, opt).Keys[0]; !w.fired || k.Replay != Violation {
		t.Errorf("injected %v: search %s, replay %s %v", w.fired, k.Search, k.Replay, k.Reasons)
	}
}

// A shard that was split off knows the writes of its parent as its first state, at index 1.
func TestReceiptOfAWriteBeforeASplit(t *testing.T) {
	commits := []Commit{
		{
			Shard:  0,
			Index:  5,
			Epoch:  1,
			Kind:   Put,
			Key:    "k",
			Input:  Input{Value: "a", IdempotencyKey: "q"},
			Output: Output{Result: OK, Revision: 1},
		},
	}
	for receipt, want := range map[Receipt]Verdict{
		{Shard: 0, Index: 5}: Linearizable,
		{Shard: 1, Index: 1}: Linearizable,
		{Shard: 1, Index: 5}: Violation,
		{Shard: 0, Index: 1}: Violation,
	} {
		o := Operation{
			Kind:    Put,
			Key:     "k",
			Input:   commits[0].Input,
			Output:  commits[0].Output,
			Outcome: Applied,
			Call:    1,
			Return:  2,
			Receipt: &receipt,
		}
		if got := Check(t.Context(), []Operation{o}, Options{Commits: commits}).Verdict; got != want {
			t.Errorf("shard %d, index %d: %s, want %s", receipt.Shard, receipt.Index, got, want)
		}
	}
}

// A write that is refused without a log entry gets the index of its read. That entry may hold an
// equal write of a batch, which has no receipt. Found by seed 10800.
func TestReceiptOfARefusalDoesNotIdentifyItsCommit(t *testing.T) {
	refused := Output{Result: PreconditionFailed, Revision: 1}
	commits := []Commit{
		{Index: 1, Kind: Put, Key: "k", Input: Input{Value: "a"}, Output: Output{Result: OK, Revision: 1}},
		{Index: 2, Kind: Delete, Key: "k", Input: Input{Revision: 7}, Output: refused},
		{Index: 2, Position: 1, Kind: Delete, Key: "k", Input: Input{Revision: 8}, Output: refused},
	}
	write := func(c Commit, outcome Outcome, call int64, receipt *Receipt) Operation {
		return Operation{
			Kind:    c.Kind,
			Key:     c.Key,
			Input:   c.Input,
			Output:  c.Output,
			Outcome: outcome,
			Call:    call,
			Return:  call + 1,
			Receipt: receipt,
		}
	}
	history := []Operation{
		write(commits[0], Applied, 1, nil),
		write(commits[2], NotApplied, 3, nil),
		write(commits[1], NotApplied, 5, &Receipt{Index: 2}),
	}
	if got := Check(t.Context(), history, Options{Commits: commits}).Verdict; got != Violation {
		t.Errorf("no write was early enough for the commit: %s", got)
	}
	history = append(history, write(commits[1], NotApplied, 3, nil))
	if got := Check(t.Context(), history, Options{Commits: commits}).Verdict; got != Linearizable {
		t.Errorf("with the write of the batch: %s", got)
	}
}
