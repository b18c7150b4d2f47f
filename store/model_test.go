package store_test

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	"github.com/kvorum/kvorum/internal/testkit/model"
	"github.com/kvorum/kvorum/store"
)

// It applies the same random log to the state machine and to the reference model, with restarts and
// splits. After each step it compares all that a reader can see, also in older views.
func TestMachineAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := &modelTest{model: model.New(), commands: store.DrawCommands(t)}
		r.use(t, store.New())
		r.applyCommands(t, r.commands.Draw(t, "before init"), store.Command{
			Kind:     store.CommandInit,
			Identity: new(store.GenIdentity.Draw(t, "identity")),
		})
		t.Repeat(map[string]func(*rapid.T){
			"apply":           r.apply,
			"apply more":      r.apply,
			"apply few":       r.applyFew,
			"reach a limit":   r.reachLimit,
			"retry":           r.retry,
			"old entries":     r.oldEntries,
			"entry of Raft":   r.entryOfRaft,
			"restart":         r.restart,
			"hold":            r.hold,
			"split":           r.split,
			"prepare a split": r.prepareSplit,
			"":                r.check,
		})
	})
}

type modelTest struct {
	machine  *store.StateMachine
	model    *model.Shard
	voters   []string
	commands *rapid.Generator[store.Command]
	log      []commitlog.Step
	held     *held
	prepared store.BucketSet
}

// held is an older view, with the content that it must keep.
type held struct {
	of       *store.StateMachine
	view     *store.View
	model    *model.Shard
	snapshot []byte
	changes  []model.Change // since then
}

func must(t *rapid.T, what string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

func snapshotOf(t *rapid.T, v *store.View) []byte {
	var b bytes.Buffer
	must(t, "write snapshot", v.WriteSnapshot(&b))
	return b.Bytes()
}

func (r *modelTest) use(t *rapid.T, m *store.StateMachine) {
	m.KeepChanges(rapid.SampledFrom([]uint64{1 << 20, 0, 20_000}).Draw(t, "kept changes"))
	r.machine = m
}

func (r *modelTest) apply(t *rapid.T) {
	r.applyCommands(t, rapid.SliceOfN(r.commands, 8, 40).Draw(t, "commands")...)
}

// applyFew shows what an entry leaves to the next entries, which many commands would cover up.
func (r *modelTest) applyFew(t *rapid.T) {
	r.applyCommands(t, rapid.SliceOfN(r.commands, 0, 2).Draw(t, "commands")...)
}

// retry sends earlier commands again, as clients do.
func (r *modelTest) retry(t *rapid.T) {
	r.applyCommands(t, r.log[len(r.log)-rapid.IntRange(1, len(r.log)).Draw(t, "age")].Commands...)
}

func (r *modelTest) applyCommands(t *rapid.T, commands ...store.Command) {
	pick := func(label string, values ...uint64) uint64 { return rapid.SampledFrom(values).Draw(t, label) }
	before := r.machine.View()
	step := commitlog.Step{
		Index: before.Index() + pick("gap", 1, 2),
		Term:  max(1, before.Term()+pick("new term", 0, 0, 1)),
	}
	reading := before.Elapsed() - before.ElapsedBeforeTerm() + pick("passed", 0, 1, 1000, 10_000,
		119_999, 120_000, 599_999, 600_000) // around the lifetimes of writers and of idempotency keys
	step.Entry = store.Entry{
		Commands:    commands,
		Time:        pick("wall clock", 0, 1000, 1999, 2000, 3000, math.MaxUint64),
		ExpiryLimit: pick("expiry limit", 1, 0, 2, math.MaxUint64),
		Stopwatch: store.Reading{
			Term:    step.Term - pick("old stopwatch", 0, 0, 1),
			Elapsed: reading - min(reading, pick("out of order", 0, 0, 5)),
		},
	}
	r.applyStep(t, step)
}

func (r *modelTest) applyStep(t *rapid.T, step commitlog.Step) {
	encoded := store.AppendEntry(nil, step.Entry) // the model gets the original, which tests the codec
	step.Effects = r.model.Apply(step.Index, step.Term, step.Entry)
	must(t, "apply", commitlog.CompareEntry(r.machine, encoded, &step, r.model))
	clear(encoded) // S2
	if r.log = append(r.log, step); r.held != nil {
		r.held.changes = append(r.held.changes, step.Changes...)
	}
}

// oldEntries applies entries at or below the applied index, as Raft does after a restart (S5).
func (r *modelTest) oldEntries(t *rapid.T) {
	before := r.machine.View()
	index := rapid.Uint64Range(1, before.Index()).Draw(t, "index")
	r.machine.Advance(index, 1)
	r.machine.Configure(index, 1, []string{"old"}, nil)
	results, err := r.machine.Apply(index, 1, store.AppendEntry(nil, r.log[len(r.log)-1].Entry))
	if results != nil || err != nil || r.machine.View() != before {
		t.Fatalf("entry %d again: %v, %v", index, results, err)
	}
}

func (r *modelTest) entryOfRaft(t *rapid.T) {
	index, term := r.machine.View().Index()+1, r.machine.View().Term()+1
	if rapid.Bool().Draw(t, "changes the members") {
		r.voters = []string{"n1", fmt.Sprint("n", index)}
		voters := slices.Clone(r.voters)
		r.machine.Configure(index, term, voters, nil)
		clear(voters) // S2
	} else {
		r.machine.Advance(index, term)
	}
	if r.machine.Publish(); r.machine.View().Index() != index || r.machine.View().Term() != term {
		t.Fatalf("the view is not at entry %d of term %d", index, term)
	}
}

// restart goes on from a snapshot; an older snapshot must not undo anything.
func (r *modelTest) restart(t *rapid.T) {
	snapshot := snapshotOf(t, r.machine.View())
	if rapid.Bool().Draw(t, "new machine") {
		r.use(t, store.New())
	}
	if r.held != nil {
		must(t, "an older snapshot before", r.machine.Restore(bytes.NewReader(r.held.snapshot)))
	}
	must(t, "restore", r.machine.Restore(bytes.NewReader(snapshot)))
	if r.held != nil {
		must(t, "an older snapshot afterwards", r.machine.Restore(bytes.NewReader(r.held.snapshot)))
	}
	if !bytes.Equal(snapshotOf(t, r.machine.View()), snapshot) {
		t.Fatalf("a restored machine writes another snapshot")
	}
}

func (r *modelTest) hold(t *rapid.T) {
	v := r.machine.View()
	r.held = &held{of: r.machine, view: v, model: r.model.Clone(), snapshot: snapshotOf(t, v)}
}

// prepareSplit must have no effect that anybody can see.
func (r *modelTest) prepareSplit(t *rapid.T) {
	r.prepared = r.drawBuckets(t)
	r.machine.PrepareSplit(r.prepared)
}

func (r *modelTest) drawBuckets(t *rapid.T) store.BucketSet {
	if r.prepared != "" && rapid.Bool().Draw(t, "as prepared") {
		return r.prepared
	}
	return store.GenBuckets.Draw(t, "places")
}

// split tries to hand over some places. The test goes on with either shard.
func (r *modelTest) split(t *rapid.T) {
	shard := wire.Shard(10 + len(r.log))
	r.applyCommands(t, store.Command{
		Kind:  store.CommandSplit,
		Split: &store.Split{NewShard: shard, Epoch: r.model.Epoch + 1, Buckets: r.drawBuckets(t)},
	})
	if child, isMade := r.model.SplitSnapshots[shard]; isMade && rapid.Bool().Draw(t, "new shard") {
		splitSnapshots := r.machine.View().SplitSnapshots()
		r.use(t, store.NewFromSplitSnapshot(splitSnapshots[len(splitSnapshots)-1]))
		r.model, r.held = child.First.Clone(), nil
	}
}

func (r *modelTest) check(t *rapid.T) {
	now := r.machine.View()
	must(t, "state", commitlog.CompareState(now, r.model))
	r.checkExpiryBounds(t)
	if voters := now.Configuration().Voters; !slices.Equal(voters, r.voters) {
		t.Fatalf("voters %v, want %v", voters, r.voters)
	}
	h := r.held
	if h == nil {
		return
	}
	must(t, "S1: an older view", commitlog.CompareState(h.view, h.model))
	if changes, areKept := now.ChangesAfter(h.view); areKept && h.of == r.machine {
		h.checkChanges(t, changes, store.AllBuckets())
	}
	if changes, areKept := now.ChangesSince(h.view.Revision(), store.Keys{IsPrefix: true}, now.Buckets()); areKept {
		h.checkChanges(t, changes, now.Buckets())
	}
	for _, c := range h.changes {
		changes, areKept := now.ChangesSince(h.view.Revision(), store.Keys{Start: []byte(c.Key)}, now.Buckets())
		if areKept && len(changes) == 0 && now.Owns([]byte(c.Key)) {
			t.Fatalf("the change %+v is skipped", c)
		}
	}
}

// checkExpiryBounds checks the times from which a leader learns that rows need an entry to expire.
func (r *modelTest) checkExpiryBounds(t *rapid.T) {
	expiry, deadline := uint64(math.MaxUint64), uint64(math.MaxUint64)
	for key, row := range r.model.Rows {
		switch _, isLocked := r.model.Locks[key]; {
		case isLocked:
		case row.Deadline > 0:
			deadline = min(deadline, row.Deadline)
		case row.Expires > 0:
			expiry = min(expiry, row.Expires)
		}
	}
	v := r.machine.View()
	if v.NextExpiry() != expiry || v.NextExpiryBound() > expiry {
		t.Fatalf("the next expiry is %d with the lower bound %d, want %d", v.NextExpiry(), v.NextExpiryBound(), expiry)
	}
	if v.NextDeadlineBound() > deadline {
		t.Fatalf("the lower bound of deadlines is %d, but a row has the deadline %d", v.NextDeadlineBound(), deadline)
	}
}

// checkChanges compares what a watcher of some places gets with the changes of the model.
func (h *held) checkChanges(t *rapid.T, got []*store.Change, buckets store.BucketSet) {
	want := slices.DeleteFunc(slices.Clone(h.changes), func(c model.Change) bool {
		return !buckets.Has(store.BucketOf([]byte(c.Key)))
	})
	if len(got) != len(want) {
		t.Fatalf("%d changes, want %+v", len(got), want)
	}
	rows := maps.Clone(h.model.Rows)
	for i, c := range want {
		before, _ := got[i].Before()
		if string(got[i].Key()) != c.Key || got[i].Revision != c.Revision || !reflect.DeepEqual(before, rows[c.Key]) {
			t.Fatalf("change %d is %+v, want %+v after %+v", i, got[i], c, rows[c.Key])
		}
		rows[c.Key] = c.Row
	}
}
