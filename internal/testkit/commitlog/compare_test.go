package commitlog

import (
	"errors"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/store"
)

func TestDifferenceNamesKeyAndField(t *testing.T) {
	replay := func(c store.Command) *Replay {
		r, err := New(0, nil, log(c))
		wantError(t, errors.Join(err, r.Difference), "")
		return r
	}
	view := replay(put("a", "1", store.Command{})).machine.View()
	for want, c := range map[string]store.Command{
		"": put("a", "1", store.Command{}),
		`key "a": row.Value is "1", the model has "2"`: put("a", "2", store.Command{}),
		`key "a": row.Expires is 0, the model has 5`:   put("a", "1", store.Command{TTL: 5}),
		`idempotency key "q": rows[0] is nothing`:      put("a", "1", store.Command{IdempotencyKey: "q"}),
		`listing[0] is {Key: "a"`:                      remove("a", store.Command{}),
	} {
		wantError(t, CompareState(view, replay(c).Final), want)
	}
}

// The random logs in the tests of store are too small for the limits of one entry.
func TestModelAgreesOnLimitsOfOneEntry(t *testing.T) {
	var puts []store.Command
	for i := range 1100 {
		puts = append(puts, put(fmt.Sprint("t", i), "", store.Command{TTL: 1}), put(fmt.Sprint("d", i), "", store.Command{Deadline: 1}), put(fmt.Sprint("p", i), "", store.Command{}))
	}
	deletion := store.Command{Kind: store.CommandDeletePrefix, Deletion: &store.PrefixDeletion{Prefix: "p", Slots: store.AllSlots()}}
	r, err := New(0, nil, append(log(),
		Entry{Index: 4, Term: 1, Data: store.AppendEntry(nil, store.Entry{Commands: puts})},
		Entry{Index: 5, Term: 1, Data: store.AppendEntry(nil, store.Entry{Time: 1, Stopwatch: store.Reading{Term: 1, Elapsed: 1}, Commands: []store.Command{deletion}})},
	))
	if wantError(t, errors.Join(err, r.Difference), ""); len(r.Final.Rows) != 300 {
		t.Errorf("%d rows are left, want 100 of each kind", len(r.Final.Rows))
	}
}
