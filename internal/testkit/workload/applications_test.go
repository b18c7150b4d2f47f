package workload

import (
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/linearizability/transactions"
)

// TestWrongCountIsNoticed: an increment that counted twice or not at all is noticed, one of unknown
// outcome may count later.
func TestWrongCountIsNoticed(t *testing.T) {
	c := counter{key: "k"}
	for _, step := range []struct {
		missed wire.Outcome // "": the increment shows a number
		shows  string
		good   bool
	}{
		{shows: "1", good: true},
		{shows: "2", good: true},
		{missed: wire.NotApplied},
		{shows: "3", good: true},
		{missed: wire.Unknown},
		{missed: wire.Unknown},
		{shows: "4", good: true},
		{shows: "6", good: true},
		{shows: "8", good: true},
		{shows: "10"},
		{shows: "10"},
		{shows: ""},
	} {
		if step.missed != "" {
			c.missed(step.missed)
		} else if err := c.shows([]byte(step.shows)); (err == nil) != step.good {
			t.Errorf("%q: %v", step.shows, err)
		}
	}
}

// TestUndecidedTransactionsAreNoPass: a check without a verdict says why, and a history in which
// nothing was applied has no successes.
func TestUndecidedTransactionsAreNoPass(t *testing.T) {
	write := func(outcome transactions.Outcome, end int64) transactions.Transaction {
		return transactions.Transaction{
			Outcome:    outcome,
			Call:       5,
			Return:     end,
			Operations: []transactions.Operation{{Kind: transactions.Write, Key: "k", Value: "v", Revision: 1}},
		}
	}
	for name, test := range map[string]struct {
		only        transactions.Transaction
		judged      int
		isUndecided bool
	}{
		"good":                  {write(transactions.Applied, 6), 1, false},
		"nothing applied":       {write(transactions.NotApplied, 6), 0, false},
		"ends before it begins": {write(transactions.Applied, 4), 0, true},
	} {
		r := registers{
			history: transactions.History{
				Model:        transactions.Revisions,
				Transactions: []transactions.Transaction{test.only},
			},
		}
		judged, undecided := r.check(func(err error) { t.Errorf("%s: %v", name, err) })
		if judged != test.judged || (undecided != "") != test.isUndecided {
			t.Errorf("%s: %d judged, undecided: %q", name, judged, undecided)
		}
	}
}

// TestUnconfirmedWriteLeavesAValidHistory: one invalid transaction would leave all others
// unchecked.
func TestUnconfirmedWriteLeavesAValidHistory(t *testing.T) {
	recorded := transactions.Transaction{Call: 1, Return: 2, Operations: []transactions.Operation{
		{Kind: transactions.Write, Key: "a", Value: "v"},
		{Kind: transactions.Read, Key: "b"},
		{Kind: transactions.Write, Key: "c", Value: "v"},
	}}
	record(&recorded, wire.TransactionReply{
		Succeeded: true,
		Results:   []wire.BatchResult{{Revision: 15}, {Revision: 3, HasValue: true, Value: []byte("w")}, {}},
	}, nil)
	if err := recorded.Validate(transactions.Revisions); err != nil || recorded.Outcome != transactions.Unknown {
		t.Errorf("%+v: %v", recorded, err)
	}
}

// TestOldFencingTokenIsNoticed: holders with a token that is not new, and writes after those of a
// later holder, are noticed.
func TestOldFencingTokenIsNoticed(t *testing.T) {
	f := fencing{tokens: map[uint64]bool{}, writes: map[uint64]uint64{}}
	for _, step := range []struct {
		token, before uint64
		good          bool
	}{{3, 0, true}, {7, 3, true}, {5, 3, true}, {5, 3, false}, {6, 7, false}} {
		if err := f.got(step.token, step.before); (err == nil) != step.good {
			t.Errorf("token %d after %d: %v", step.token, step.before, err)
		}
	}
	for name, test := range map[string]struct {
		writes map[uint64]uint64
		broken int
	}{
		"in order": {map[uint64]uint64{1: 3, 2: 3, 5: 7}, 0},
		"late":     {map[uint64]uint64{1: 3, 4: 7, 5: 3}, 1},
	} {
		f.writes = test.writes
		broken := 0
		f.check(func(error) { broken++ })
		if broken != test.broken {
			t.Errorf("%s: noticed %d times, want %d", name, broken, test.broken)
		}
	}
}
