package commitlog

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/store"
)

// log makes entries of one command each, after the one that gives the state machine its identity.
func log(commands ...store.Command) []Entry {
	init := store.Command{
		Kind:     store.CommandInit,
		Identity: &store.Identity{Cluster: "c", ShardCount: 1, SlotFunction: store.LastByte, IdempotencyBytes: 1 << 20},
	}
	list := []Entry{{Index: 2, Term: 1, Type: 1, Data: []byte("raft's own")}}
	for i, c := range append([]store.Command{init}, commands...) {
		list = append(list, Entry{
			Index: uint64(3 + i),
			Term:  1,
			Data:  store.AppendEntry(nil, store.Entry{Time: 1, Commands: []store.Command{c}}),
		})
	}
	return list
}

func put(key, value string, c store.Command) store.Command {
	c.Kind, c.Key, c.Value = store.CommandPut, []byte(key), []byte(value)
	return c
}

func remove(key string, c store.Command) store.Command {
	c.Kind, c.Key = store.CommandDelete, []byte(key)
	return c
}

func TestCommitsOfEveryCommand(t *testing.T) {
	r, err := New(7, nil, log(
		put("a", "1", store.Command{}),
		put("a", "2", store.Command{Condition: store.IfAbsent}),
		put("a", "3", store.Command{Condition: store.IfPresent, IdempotencyKey: "q"}),
		put("a", "3", store.Command{Condition: store.IfPresent, IdempotencyKey: "q"}),
		put("a", "4", store.Command{Condition: store.IfPresent, IdempotencyKey: "q"}),
		put("a", "5", store.Command{Condition: store.IfRevision, Revision: 2}),
		remove("a", store.Command{Condition: store.IfRevision, Revision: 1}),
		remove("a", store.Command{}),
		remove("a", store.Command{}),
		remove("a", store.Command{Condition: store.IfPresent}),
	))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		`7/4.0 put("1")`, `7/5.0 create("2")`, `7/6.0 update("3"`, `7/7.0 update("3"`, `7/8.0 update("4"`,
		`7/9.0 cas("5" at 2)`,
		`7/10.0 delete(at 1)`, `7/11.0 delete(`, `7/12.0 delete(`, `7/13.0 delete(`,
	}
	results := []lin.Output{
		{Result: lin.OK, Revision: 1},
		{Result: lin.PreconditionFailed, Revision: 1},
		{Result: lin.OK, Revision: 2},
		{Result: lin.OK, Revision: 2},
		{},
		{Result: lin.OK, Revision: 3},
		{Result: lin.PreconditionFailed, Revision: 3},
		{Result: lin.OK, Revision: 4},
		{Result: lin.Absent},
		{Result: lin.Absent},
	}
	if len(r.Commits) != len(want) {
		t.Fatalf("%d commits: %v", len(r.Commits), r.Commits)
	}
	for i := range r.Commits {
		c := &r.Commits[i]
		if !strings.HasPrefix(strings.ReplaceAll(c.String(), "( at", "(at"), want[i]) || c.Output != results[i] ||
			c.Replayed != (i == 3) || c.Key != "a" || c.Epoch != 1 {
			t.Errorf("commit %d is %s %+v, want %s %+v", i, c, c.Output, want[i], results[i])
		}
	}
	if r.Difference != nil || r.DigestAt(2) != "" || r.DigestAt(4) == r.DigestAt(3) || r.DigestAt(5) != r.DigestAt(4) ||
		r.DigestAt(99) != r.machine.View().Digest().String() {
		t.Errorf("wrong digests, or the difference %v", r.Difference)
	}
}

func TestReplyThatContradictsTheLogIsAViolation(t *testing.T) {
	r, err := New(0, nil, log(put("a", "1", store.Command{}), put("a", "2", store.Command{Condition: store.IfAbsent})))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		second lin.Output
		want   lin.Verdict
	}{
		{lin.Output{Result: lin.PreconditionFailed, Revision: 1}, lin.Linearizable},
		{lin.Output{Result: lin.OK, Revision: 2}, lin.Violation},
	} {
		o := lin.Operation{
			Kind:    lin.Create,
			Key:     "a",
			Input:   lin.Input{Value: "2"},
			Output:  c.second,
			Outcome: lin.NotApplied,
			Call:    3,
			Return:  4,
		}
		if c.second.Result == lin.OK {
			o.Outcome = lin.Applied
		}
		history := []lin.Operation{
			{
				Kind:    lin.Put,
				Key:     "a",
				Input:   lin.Input{Value: "1"},
				Output:  lin.Output{Result: lin.OK, Revision: 1},
				Outcome: lin.Applied,
				Call:    1,
				Return:  2,
			},
			o,
		}
		if got := lin.Check(context.Background(), history, lin.Options{Commits: r.Commits}).Verdict; got != c.want {
			t.Errorf("%v: %s, want %s", c.second, got, c.want)
		}
	}
}

func TestDamagedOrUnorderedEntriesAreRefused(t *testing.T) {
	entries := log(put("a", "1", store.Command{}))
	entries[2].Data = entries[2].Data[:5]
	if _, err := New(0, nil, entries); err == nil {
		t.Error("a damaged entry was applied")
	}
	entries = log(put("a", "1", store.Command{}))
	entries[2].Index = 1
	if _, err := New(0, nil, entries); err == nil {
		t.Error("entries out of order were applied")
	}
}

// TestLogOfNewShardGoesOn: a shard that a split has made begins with the part of its parent, so
// revisions go on, and the checker can put the writes of both shards in one order.
func TestLogOfNewShardGoesOn(t *testing.T) {
	slots := store.WholeSlots('a')
	parent, err := New(0, nil, log(put("a", "1", store.Command{}),
		store.Command{Kind: store.CommandSplit, Split: &store.Split{NewShard: 1, Buckets: slots, Epoch: 2}},
		put("a", "lost", store.Command{})))
	if err != nil || parent.SplitSnapshots[1] == nil {
		t.Fatalf("parts %v, %v", parent.SplitSnapshots, err)
	}
	entry := store.AppendEntry(nil, store.Entry{Commands: []store.Command{put("a", "2", store.Command{})}})
	child, err := New(1, parent.SplitSnapshots[1], []Entry{{Index: 2, Term: 2, Data: entry}})
	if err != nil || len(child.Commits) != 1 || child.DigestAt(1) == "" {
		t.Fatalf("commits %v, first digest %q, %v", child.Commits, child.DigestAt(1), err)
	}
	c := child.Commits[0]
	if c.Shard != 1 || c.Epoch != 2 || c.Output.Revision != 2 {
		t.Errorf("%s in epoch %d, want revision 2 in epoch 2", &c, c.Epoch)
	}
	if late := parent.Commits[1]; late.Output.Result != "" {
		t.Errorf("the old shard executed %s", &late)
	}
}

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
		puts = append(puts, put(fmt.Sprint("t", i), "", store.Command{TTL: 1}),
			put(fmt.Sprint("d", i), "", store.Command{Deadline: 1}), put(fmt.Sprint("p", i), "", store.Command{}))
	}
	deletion := store.Command{
		Kind:     store.CommandDeletePrefix,
		Deletion: &store.PrefixDeletion{Prefix: "p", Buckets: store.AllBuckets()},
	}
	r, err := New(0, nil, append(log(),
		Entry{Index: 4, Term: 1, Data: store.AppendEntry(nil, store.Entry{Commands: puts})},
		Entry{
			Index: 5,
			Term:  1,
			Data: store.AppendEntry(nil, store.Entry{
				Time:      1,
				Stopwatch: store.Reading{Term: 1, Elapsed: 1},
				Commands:  []store.Command{deletion},
			}),
		},
	))
	if wantError(t, errors.Join(err, r.Difference), ""); len(r.Final.Rows) != 300 {
		t.Errorf("%d rows are left, want 100 of each kind", len(r.Final.Rows))
	}
}
