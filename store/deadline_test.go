package store

import (
	"fmt"
	"maps"
	"testing"
)

func (c Command) until(deadline uint64) Command {
	c.Deadline = deadline
	return c
}

func everyKey([]byte) bool { return true }

func visibleDeadlines(v *View) map[string]uint64 {
	found := map[string]uint64{}
	v.Scan(Selection{}, func(key []byte, row Row) bool {
		found[string(key)] = row.Deadline
		return true
	})
	return found
}

func TestHiddenRowsStayAbsentAfterASplit(t *testing.T) {
	parent := started(t, identity(LastByte))
	puts := []Command{put("later-a", "v").until(300)}
	for i := range 3 * MaxExpirations {
		puts = append(puts, put(fmt.Sprintf("%04d-a", i), "v").until(100))
	}
	do(t, parent, 1, puts...)
	do(t, parent, 200, splitting(1, 2, 'a'))
	m := NewFromSplitSnapshot(restored(t, snapshotOf(t, parent.View())).View().SplitSnapshots()[0])
	if m.View().Keys() != 2*MaxExpirations+1 {
		t.Fatalf("%d rows are left, want one entry to remove only %d", m.View().Keys(), MaxExpirations)
	}
	create := put("2999-a", "v").when(IfAbsent, 0)
	for _, clock := range []uint64{50, 300} {
		v := m.View()
		_, found := v.Get(create.Key)
		_, refused := v.DryRun(&create)
		if found || refused || len(visibleDeadlines(v)) != 1 || v.ShowsDueRowWhere(299, everyKey) ||
			!v.ShowsDueRowWhere(300, everyKey) {
			t.Errorf("before %d: found %v, refused %v, %d keys", clock, found, refused, v.Count(KeyRange{}))
		}
		do(t, m, clock)
	}
	if m.View().Keys() != 0 {
		t.Error("the new shard has not removed all rows")
	}
}

func TestLockedRowExpiresWhenItIsUnlocked(t *testing.T) {
	for decision, want := range map[Decision]map[string]uint64{Abort: {}, ExecuteThen: {"k": 300}, ExecuteElse: {}} {
		m, key := started(t, identity(LastByte)), []byte("k")
		txn := &Transaction{
			ID:       TransactionID{1},
			Decision: decision,
			Keys:     [][]byte{key},
			Then:     []Command{{Kind: CommandSetExpiry, Key: key, Deadline: 300}},
			Else:     []Command{put("k", "w").until(150)},
		}
		do(t, m, 1, put("k", "v").until(100), Command{Kind: CommandPrepare, Key: key, Transaction: txn})
		do(t, m, 200, del("k"))
		v := m.View()
		if !v.ShowsDueRowWhere(200, everyKey) || !v.ShowsDueRow(200, key) || v.ShowsDueRowWhere(99, everyKey) {
			t.Fatal("the locked row must stay, and be due from its deadline on")
		}
		do(t, m, 200, Command{
			Kind:        CommandFinish,
			Transaction: &Transaction{ID: txn.ID, Decision: decision, Keys: txn.Keys},
		})
		if got := visibleDeadlines(m.View()); !maps.Equal(got, want) {
			t.Errorf("decision %d: %v, want %v", decision, got, want)
		}
	}
}

func TestRestoreKeepsDeadlines(t *testing.T) {
	m := started(t, identity(LastByte))
	restore := func(key string, deadline uint64) Command {
		return Command{Kind: CommandRestore, Key: []byte(key), Revision: 3, BaseRevision: 50, Deadline: deadline}
	}
	for _, r := range do(t, m, 200, Command{Kind: CommandPrepareRestore, BaseRevision: 50}, restore("past-a", 100),
		restore("past-a", 100), restore("later-a", 300)) {
		if !r.Code.Applied() {
			t.Errorf("%+v", r)
		}
	}
	if got := visibleDeadlines(m.View()); !maps.Equal(got, map[string]uint64{"later-a": 300}) {
		t.Errorf("restored: %v", got)
	}
}

func TestDeadlineIsPartOfRequestAndDigest(t *testing.T) {
	a, b := started(t, identity(LastByte)), started(t, identity(LastByte))
	do(t, a, 1, put("k", "v").until(100))
	do(t, b, 1, put("k", "v").until(101))
	if a.View().Digest() == b.View().Digest() {
		t.Error("different deadlines give the same digest")
	}
	c := put("k", "v").under("once")
	if r := do(t, a, 1, c.until(100), c.until(100), c.until(101)); !r[1].Replayed || r[2].Code != IdempotencyMismatch {
		t.Errorf("%+v", r)
	}
}
