package commitlog

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/testkit/model"
	"github.com/kvorum/kvorum/store"
)

// CompareState compares everything that a view exposes with the model, and returns the first
// difference. It ignores index, term and members, because the model does not receive Raft's own
// entries.
func CompareState(got *store.View, want *model.Shard) error {
	identity, _ := got.Identity()
	data, requests := want.Bytes()
	return cmp.Or(
		differ("identity", &identity, cmp.Or(want.Identity, &store.Identity{})),
		compareOwnership(got, want), compareRows(got, want), compareRequests(got, want), compareTransactions(got, want),
		compareCounts(got, want), compareTable(got, want.Table), compareParts(got, want),
		differ("bytes of data", got.DataBytes(), data),
		differ("bytes of idempotency rows", got.IdempotencyBytes(), requests),
		differ("digest", got.Digest().String(), want.Digest()),
	)
}

// compareCounts is the cheap part of CompareState. Its running time does not depend on the size of
// the state.
func compareCounts(got *store.View, want *model.Shard) error {
	for slot, revision := range &want.SlotRevisions {
		if got.SlotRevision(store.Slot(slot)) != revision {
			return fmt.Errorf("slot %d: %w", slot, differ("revision", got.SlotRevision(store.Slot(slot)), revision))
		}
	}
	return cmp.Or(
		differ("elapsed time", got.Elapsed(), want.Elapsed), differ("epoch", got.Epoch(), want.Epoch),
		differ("revision", got.Revision(), want.Revision),
		differ("number of keys", int(got.Keys()), len(want.Rows)),
		differ("has locks", got.HasLocks(), len(want.Locks) > 0),
		differ("bytes of writers", got.WriterBytes(), want.WriterBytes()),
		differ("number of idempotency rows", int(got.IdempotencyBytes()/store.IdempotencyRowBytes), len(want.Requests)),
	)
}

func compareOwnership(got *store.View, want *model.Shard) error {
	if *model.BucketsIn(got.Buckets()) != *want.Owned {
		return fmt.Errorf("it owns the slots %v, and the model others", got.Buckets())
	}
	for _, shard := range slices.Sorted(maps.Keys(want.Handovers)) {
		if *model.BucketsIn(got.Ownership().HandedTo(shard)) != *want.Handovers[shard] {
			return fmt.Errorf("it has handed the slots %v to shard %d, and the model others",
				got.Ownership().HandedTo(shard), shard)
		}
	}
	return differ("epoch of its places", got.Ownership().Since(), want.OwnerSince)
}

func compareRows(got *store.View, want *model.Shard) error {
	type keyAndRow struct {
		Key string
		Row store.Row
	}
	var listed, visible []keyAndRow
	for _, key := range slices.Sorted(maps.Keys(want.Rows)) {
		row, present := got.Get([]byte(key))
		wantRow, wantPresent := want.Get(key)
		if err := cmp.Or(differ("present", present, wantPresent), differ("row", row, wantRow)); err != nil {
			return fmt.Errorf("key %q: %w", key, err)
		}
		if present {
			visible = append(visible, keyAndRow{key, row})
		}
	}
	got.Scan(store.Selection{}, func(key []byte, row store.Row) bool {
		listed = append(listed, keyAndRow{string(key), row})
		return true
	})
	return cmp.Or(differ("listing", listed, visible),
		differ("number of visible keys", int(got.Count(store.KeyRange{})), len(visible)))
}

func compareRequests(got *store.View, want *model.Shard) error {
	byKey := map[string][]store.IdempotencyRow{}
	for id := range want.Requests {
		byKey[id.Key] = append(byKey[id.Key], want.IdempotencyRow(id))
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		slices.SortFunc(byKey[key], func(a, b store.IdempotencyRow) int { return cmp.Compare(a.Slot, b.Slot) })
		if rows := got.IdempotencyRows(key); !slices.Equal(rows, byKey[key]) {
			return differ(fmt.Sprintf("idempotency key %q: rows", key), rows, byKey[key])
		}
	}
	return nil
}

func compareTransactions(got *store.View, want *model.Shard) error {
	locks := got.Locks()
	slices.SortFunc(locks, func(a, b store.Lock) int { return bytes.Compare(a.Key, b.Key) })
	var wantLocks []store.Lock
	for _, l := range sortedValues(want.Locks) {
		wantLocks = append(wantLocks, l.Lock)
	}
	var wantDecided []store.DecidedTransaction
	for _, id := range slices.SortedFunc(maps.Keys(want.Decisions), func(a, b model.DecisionID) int {
		return cmp.Or(cmp.Compare(a.Slot, b.Slot), bytes.Compare(a.ID[:], b.ID[:]))
	}) {
		if d := want.Decisions[id]; len(d.Keys) > 0 { // decisions without keys are visible only in the digest
			wantDecided = append(wantDecided, store.DecidedTransaction{
				ID:       d.ID,
				Primary:  d.Keys[0],
				Decision: d.Decision,
				Keys:     d.Keys,
				Since:    d.Since,
			})
		}
	}
	return cmp.Or(differ("locks", locks, wantLocks), differ("decisions", got.Decided(), wantDecided))
}

func compareTable(view *store.View, want *model.Table) error {
	got, hasTable := view.Table()
	if !hasTable || want == nil {
		return differ("has the slot table", hasTable, want != nil)
	}
	owners := make([]uint8, store.BucketCount)
	for shard, buckets := range got.Buckets {
		for first, last := range buckets.Ranges {
			copy(owners[first:], bytes.Repeat([]byte{uint8(shard)}, int(last-first)+1))
		}
	}
	if !bytes.Equal(owners, want.Owners) || !store.CoversAllBuckets(got.Buckets) {
		return fmt.Errorf("the shards have the slots %v in the table, and others in the model", got.Buckets)
	}
	return differ("table", got, store.Table{
		Epoch:        want.Epoch,
		Version:      want.Version,
		Buckets:      got.Buckets,
		Shards:       want.Members,
		ReadReplicas: want.ReadReplicas,
		Settings:     want.Settings,
		Nodes:        sortedValues(want.Nodes),
		Removed:      want.Removed,
		Tokens:       sortedValues(want.Tokens),
		Splits: slices.DeleteFunc(sortedValues(want.Splits), func(s store.Split) bool {
			return s.State == store.SplitDone
		}),
	})
}

func compareParts(got *store.View, want *model.Shard) error {
	if err := differ("number of parts", len(got.SplitSnapshots()), len(want.SplitSnapshots)); err != nil {
		return err
	}
	for i, w := range sortedValues(want.SplitSnapshots) {
		p, shard := got.SplitSnapshots()[i], w.First.Identity.Shard
		data, requests := w.First.Bytes()
		err := cmp.Or(
			differ("part", p, &store.SplitSnapshot{
				NewShard: shard,
				Buckets:  w.Buckets,
				Index:    w.Index,
				Term:     w.Term,
				Members:  p.Members,
			}),
			CompareState(store.NewFromSplitSnapshot(p).View(), w.First),
			differ("bytes", p.Bytes(), data+requests+w.First.WriterBytes()),
		)
		if err != nil {
			return fmt.Errorf("first state of shard %d: %w", shard, err)
		}
	}
	return nil
}

// sortedValues returns the values of a map in the order of their keys.
func sortedValues[K cmp.Ordered, V any](all map[K]V) (values []V) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		values = append(values, all[key])
	}
	return values
}

// CompareEntry applies an encoded entry to a state machine, and compares the results, the changes
// that watchers get, and the counts with what the model did in this step. It returns the first
// difference. want is the model after the step.
func CompareEntry(machine *store.StateMachine, encoded []byte, step *Step, want *model.Shard) error {
	before := machine.View()
	results, err := machine.Apply(step.Index, step.Term, encoded)
	if err := cmp.Or(err, differ("number of results", len(results), len(step.Results))); err != nil {
		return err
	}
	for i, c := range step.Commands {
		if err := differ("result", results[i], step.Results[i]); err != nil {
			return fmt.Errorf("command %d (kind %d, key %q): %w", i, c.Kind, c.Key, err)
		}
	}
	if changes, areKept := machine.View().ChangesAfter(before); areKept {
		if err := compareChanges(changes, step.Changes); err != nil {
			return err
		}
	}
	if compareCounts(machine.View(), want) != nil {
		return CompareState(machine.View(), want) // CompareState gives a more precise error, which names the key
	}
	return nil
}

func compareChanges(changes []*store.Change, want []model.Change) error {
	got := make([]model.Change, len(changes))
	for i, c := range changes {
		row, _ := c.Row()
		got[i] = model.Change{Kind: c.Kind, Key: string(c.Key()), Revision: c.Revision, Row: row}
	}
	for i := range min(len(got), len(want)) {
		if err := differ("change", got[i], want[i]); err != nil {
			return fmt.Errorf("key %q: %w", want[i].Key, err)
		}
	}
	return differ("changes", got, want)
}

// differ returns an error that names the first exported field or element in which a value of the
// store differs from that of the model. Nil and empty lists are equal.
func differ[T any](what string, got, want T) error {
	if reflect.DeepEqual(got, want) {
		return nil
	}
	return firstDifference(what, reflect.ValueOf(got), reflect.ValueOf(want))
}

func firstDifference(path string, got, want reflect.Value) (err error) {
	got, want = reflect.Indirect(got), reflect.Indirect(want)
	switch areValid := got.IsValid() && want.IsValid(); {
	case areValid && reflect.DeepEqual(got.Interface(), want.Interface()):
	case areValid && got.Kind() == reflect.Struct:
		for i := 0; i < got.NumField() && err == nil; i++ {
			if field := got.Type().Field(i); field.IsExported() {
				err = firstDifference(path+"."+field.Name, got.Field(i), want.Field(i))
			}
		}
	case areValid && isList(got) && got.Type().Elem().Kind() != reflect.Uint8:
		for i := 0; i < max(got.Len(), want.Len()) && err == nil; i++ {
			err = firstDifference(fmt.Sprintf("%s[%d]", path, i), element(got, i), element(want, i))
		}
	case describe(got) != describe(want):
		err = fmt.Errorf("%s is %.200s, the model has %.200s", path, describe(got), describe(want))
	}
	return err
}

func isList(v reflect.Value) bool { return v.Kind() == reflect.Slice || v.Kind() == reflect.Array }

func element(list reflect.Value, i int) reflect.Value {
	if i >= list.Len() {
		return reflect.Value{}
	}
	return list.Index(i)
}

// describe prints keys and values as text, and leaves out fields that are zero.
func describe(v reflect.Value) string {
	switch v = reflect.Indirect(v); {
	case !v.IsValid():
		return "nothing"
	case v.Kind() == reflect.Struct:
		var fields []string
		for field, value := range v.Fields() {
			if field.IsExported() && !value.IsZero() {
				fields = append(fields, field.Name+": "+describe(value))
			}
		}
		return "{" + strings.Join(fields, ", ") + "}"
	}
	switch value := v.Interface().(type) {
	case string, []byte, [][]byte:
		return fmt.Sprintf("%q", value)
	case store.TransactionID:
		return fmt.Sprintf("%x", value)
	}
	return fmt.Sprintf("%+v", v)
}
