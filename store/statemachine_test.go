package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

func TestWriteIsAppliedOnlyIfItsConditionHolds(t *testing.T) {
	// The key is absent, or present with revision 2 while the shard's revision is 3.
	tests := []struct {
		command  Command
		present  bool
		code     Code
		revision Revision
	}{
		{put("a", "v"), false, Created, 1},
		{put("a", "v"), true, Replaced, 4},
		{put("a", "v").when(IfAbsent, 0), false, Created, 1},
		{put("a", "v").when(IfAbsent, 0), true, PreconditionFailed, 2},
		{put("a", "v").when(IfPresent, 0), false, PreconditionFailed, 0},
		{put("a", "v").when(IfPresent, 0), true, Replaced, 4},
		{put("a", "v").when(IfRevision, 2), true, Replaced, 4},
		{put("a", "v").when(IfRevision, 3), true, PreconditionFailed, 2},
		{put("a", "v").when(IfRevision, 0), true, PreconditionFailed, 2},
		{put("a", "v").when(IfRevision, 0), false, PreconditionFailed, 0},
		{put("a", "v").when(IfRevision, 2), false, PreconditionFailed, 0},
		{del("a"), false, NotFound, 0},
		{del("a"), true, Deleted, 4},
		{del("a").when(IfAbsent, 0), false, NotFound, 0},
		{del("a").when(IfAbsent, 0), true, PreconditionFailed, 2},
		{del("a").when(IfPresent, 0), false, PreconditionFailed, 0},
		{del("a").when(IfPresent, 0), true, Deleted, 4},
		{del("a").when(IfRevision, 2), true, Deleted, 4},
		{del("a").when(IfRevision, 3), true, PreconditionFailed, 2},
		{del("a").when(IfRevision, 0), false, PreconditionFailed, 0},
	}
	for _, test := range tests {
		name := fmt.Sprintf("kind %d condition %d revision %d present %v",
			test.command.Kind, test.command.Condition, test.command.Revision, test.present)
		t.Run(name, func(t *testing.T) {
			m := started(t, identity(LastByte))
			if test.present {
				do(t, m, 1, put("a", "0"), put("a", "1"), put("other a", "1"))
			}
			want := Result{Code: test.code, Slot: 'a', Revision: test.revision, Epoch: 1}
			if got := do(t, m, 2, test.command)[0]; got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
			_, present := m.View().Get([]byte("a"))
			if now := (test.present && test.code != Deleted) || test.code == Created; present != now {
				t.Errorf("present afterwards: %v", present)
			}
		})
	}
}

func TestShardIsInitialisedOnce(t *testing.T) {
	good := Identity{Cluster: "c", Shard: 1, ShardCount: 3, SlotFunction: LastByte}
	m := New()
	before := []Command{put("a", "v"), del("a"), {Kind: CommandTermStart, Node: "n"}, {Kind: CommandRegisterShard}}
	for i, r := range do(t, m, 5, before...) {
		if r != (Result{Code: Uninitialised}) {
			t.Errorf("command %d before init: %+v", i, r)
		}
	}
	bad := []Identity{
		{ShardCount: 1, SlotFunction: LastByte},
		{Cluster: "c", SlotFunction: LastByte},
		{Cluster: "c", ShardCount: 257, SlotFunction: LastByte},
		{Cluster: "c", Shard: 3, ShardCount: 3, SlotFunction: LastByte},
		{Cluster: "c", ShardCount: 3, SlotFunction: 9},
	}
	for _, id := range bad {
		if r := do(t, m, 5, Command{Kind: CommandInit, Identity: &id})[0]; r.Code != IdentityMismatch {
			t.Errorf("init with %+v: %v", id, r.Code)
		}
	}
	if r := do(t, m, 5, Command{Kind: CommandInit})[0]; r.Code != IdentityMismatch {
		t.Errorf("init with no identity: %v", r.Code)
	}
	if _, ok := m.View().Identity(); ok || m.View().Epoch() != 0 {
		t.Fatal("a refused init has left something")
	}
	init := Command{Kind: CommandInit, Identity: &good}
	for range 2 { // the same init again is OK
		if r := do(t, m, 5, init)[0]; r != (Result{Code: OK, Epoch: 1}) {
			t.Errorf("init: %+v", r)
		}
	}
	other := good
	other.IdempotencyBytes++
	if r := do(t, m, 5, Command{Kind: CommandInit, Identity: &other})[0]; r.Code != IdentityMismatch {
		t.Errorf("another init: %v", r.Code)
	}
	if v := m.View(); v.Buckets() != slotsOfShard(1, 3) || v.Ownership().Since() != 1 {
		t.Errorf("it owns %v since epoch %d", v.Buckets(), v.Ownership().Since())
	}
	// 97 % 3 = 1, 98 % 3 = 2
	a, b := do(t, m, 5, put("user:a", ""))[0], do(t, m, 5, put("user:b", ""))[0]
	if a.Code != Created || b.Code != NotOwner {
		t.Errorf("user:a %v, user:b %v", a.Code, b.Code)
	}
}

func TestOwnershipDecidesReadsAndWrites(t *testing.T) {
	m := started(t, identity(LastByte))
	do(t, m, 1, put("ka", "1"), put("kb", "1"))
	do(t, m, 1, splitting(7, 2, 'a'))
	for range 2 {
		v, rows := m.View(), 0
		_, found := v.Get([]byte("ka"))
		v.Scan(Selection{}, func([]byte, Row) bool {
			rows++
			return true
		})
		if found || rows != 1 || v.Owns([]byte("ka")) || v.Ownership().MovedTo(BucketOf([]byte("ka"))) != 7 ||
			!v.Owns([]byte("kb")) {
			t.Errorf("found %v, %d rows, it owns %v", found, rows, v.Buckets())
		}
		want := Result{Code: NotOwner, Slot: 'a', Shard: 7, Epoch: 2}
		if r := do(t, m, 1, put("ka", "2").under("i"))[0]; r != want || m.View().IdempotencyRows("i") != nil {
			t.Errorf("put: %+v, remembered: %v", r, m.View().IdempotencyRows("i"))
		}
		m = restored(t, snapshotOf(t, m.View()))
	}
}

func TestSlotTableListsRegisteredShards(t *testing.T) {
	id := Identity{Cluster: "c", ShardCount: 3, SlotFunction: Hash}
	m := started(t, id)
	table, ok := m.View().Table()
	if !ok || table.Epoch != 1 || table.Version != 1 || len(table.Shards) != 0 {
		t.Fatalf("table after init: %v %+v", ok, table)
	}
	if got := fmt.Sprint(table.Buckets); got != "[0-255:0-85 0-255:86-170 0-255:171-255]" {
		t.Errorf("the shards have %s", got)
	}
	register := func(shard wire.Shard, version uint64, code Code, members ...Member) {
		t.Helper()
		r := do(t, m, 1, Command{Kind: CommandRegisterShard, Shard: shard, Members: members})[0]
		table, _ := m.View().Table()
		if r.Code != code || table.Version != version {
			t.Errorf("register: %v, version %d", r.Code, table.Version)
		}
	}
	first := m.View()
	register(2, 2, OK, Member{"s2n0", "a:1", "a:2"})
	register(2, 2, OK, Member{"s2n0", "a:1", "a:2"})
	register(2, 3, OK, Member{"s2n0", "b:1", "a:2"})
	register(0, 4, OK)
	register(3, 4, IdentityMismatch)
	table, _ = m.View().Table()
	if old, _ := first.Table(); len(old.Shards) != 0 {
		t.Error("S1: an old view's table has changed")
	}
	again, _ := restored(t, snapshotOf(t, m.View())).View().Table()
	if fmt.Sprint(again) != fmt.Sprint(table) || len(table.Shards) != 2 || table.Shards[2][0].PeerAddress != "b:1" {
		t.Errorf("table %+v, restored %+v", table.Shards, again.Shards)
	}

	id.Shard = 1
	m = started(t, id)
	if r := do(t, m, 1, Command{Kind: CommandRegisterShard})[0]; r.Code != NotOwner {
		t.Errorf("register at shard 1: %v", r.Code)
	}
	if _, ok := m.View().Table(); ok {
		t.Error("shard 1 has a table")
	}
}

func TestSlotFunctions(t *testing.T) {
	for _, name := range []string{"last-byte", "hash"} {
		f, err := ParseSlotFunction(name)
		if err != nil || f.String() != name {
			t.Errorf("%s is read as %v, %v", name, f, err)
		}
		for _, count := range []uint32{1, 2, 3, 100, 255, MaxShards} {
			if buckets := f.FirstBuckets(count); !CoversAllBuckets(buckets) || slices.Contains(buckets, "") {
				t.Errorf("%s gives %d shards %v", name, count, buckets)
			}
		}
	}
	if _, err := ParseSlotFunction("lastbyte"); err == nil {
		t.Error("lastbyte was understood")
	}
}

// A damaged entry changes nothing (S5).
func TestIndexAndTimeNeverGoBack(t *testing.T) {
	m := started(t, identity(LastByte))
	do(t, m, 100, put("a", "1"))
	do(t, m, 50, put("b", "1"))
	if row, _ := m.View().Get([]byte("b")); row.Modified != 50 || m.View().Elapsed() != 100 {
		t.Errorf("written at %d, %d ms have passed", row.Modified, m.View().Elapsed())
	}
	entry := AppendEntry(nil, Entry{Time: 200, Commands: []Command{put("c", "1"), put("d", "1")}})
	for _, index := range []uint64{0, 1, 3} {
		if r, err := m.Apply(index, 9, entry); r != nil || err != nil {
			t.Errorf("apply at %d: %v, %v", index, r, err)
		}
		m.Advance(index, 9)
		m.Publish()
	}
	before := m.View()
	for cut := range entry {
		if _, err := m.Apply(10, 2, entry[:cut]); !errors.Is(err, ErrEntry) {
			t.Fatalf("entry cut at %d: %v", cut, err)
		}
	}
	if m.View() != before || m.state.index != 3 {
		t.Error("something changed")
	}
	if r, err := m.Apply(10, 2, entry); len(r) != 2 || err != nil || m.View().Index() != 10 || m.View().Term() != 2 {
		t.Errorf("apply: %v, %v", r, err)
	}
	m.Advance(12, 3)
	m.Publish()
	if v := m.View(); v.Index() != 12 || v.Term() != 3 || v.Keys() != 4 {
		t.Errorf("after advance: %d %d", v.Index(), v.Term())
	}
}

// This is S2, for everything that an entry can contain.
func TestMachineKeepsNoReferenceToEntries(t *testing.T) {
	m := New()
	id := identity(LastByte)
	do(t, m, 1, Command{Kind: CommandInit, Identity: &id}) // do overwrites the buffer
	do(t, m, 1, put("key", "value").under("request"), Command{
		Kind:    CommandRegisterShard,
		Members: []Member{{"id", "peer", "api"}},
	})
	v := m.View()
	row, ok := v.Get([]byte("key"))
	if !ok || string(row.Value) != "value" || cap(row.Value) != len(row.Value) {
		t.Errorf("row: %v %q, capacity %d", ok, row.Value, cap(row.Value))
	}
	if len(v.IdempotencyRows("request")) != 1 || v.IdempotencyRows("request")[0].Result.Code != Created {
		t.Error("operation is lost")
	}
	if got, _ := v.Identity(); got != id {
		t.Errorf("identity: %+v", got)
	}
	if table, _ := v.Table(); table.Shards[0][0] != (Member{"id", "peer", "api"}) {
		t.Errorf("members: %+v", table.Shards[0])
	}
	// the caller may change the key
	v.Scan(Selection{}, func(key []byte, _ Row) bool {
		key[0] = 'X'
		return true
	})
	if _, ok := v.Get([]byte("key")); !ok {
		t.Error("Scan gave away the machine's own key")
	}
	for _, c := range m.commands[:cap(m.commands)] {
		if c.Key != nil || c.Value != nil {
			t.Fatal("the machine holds on to an entry buffer")
		}
	}
}

// It keeps views of trees with several levels while all their rows are replaced or deleted (S1).
func TestOldViewsNeverChange(t *testing.T) {
	const rows = 20_000
	random := rand.New(rand.NewPCG(1, 2))
	m := started(t, identity(LastByte))
	type snapshot struct {
		view  *View
		bytes []byte
	}
	var held []snapshot
	for round := range 60 {
		var commands []Command
		for range rows / 20 {
			c := put(fmt.Sprintf("%d%c", random.IntN(rows), 'a'+random.IntN(2)), fmt.Sprint(round))
			if random.IntN(10) < round/10*2 { // more and more deletes, so that trees grow and then shrink
				c = del(string(c.Key))
			}
			commands = append(commands, c)
		}
		do(t, m, uint64(round), commands...)
		held = append(held, snapshot{m.View(), snapshotOf(t, m.View())})
	}
	for i, h := range held {
		if !bytes.Equal(snapshotOf(t, h.view), h.bytes) {
			t.Fatalf("view %d has changed", i)
		}
		if got := restored(t, h.bytes).View(); got.Digest() != h.view.Digest() {
			t.Fatalf("view %d: digest %v is not that of its rows", i, h.view.Digest())
		}
	}
}

// A reader must never see a part of an entry (S1).
func TestViewsShowWholeEntries(t *testing.T) {
	const keys, entries = 200, 400
	m := started(t, identity(LastByte))
	write := func(i int) {
		var commands []Command
		for k := range keys {
			commands = append(commands, put(fmt.Sprintf("key%d%c", k, k), fmt.Sprint(i)))
		}
		do(t, m, uint64(i), commands...)
	}
	write(0)
	var readers sync.WaitGroup
	done := make(chan struct{})
	for range 2 {
		readers.Go(func() {
			for {
				v := m.View()
				want := fmt.Sprint(v.Index() - 2)
				n := 0
				v.Scan(Selection{}, func(key []byte, row Row) bool {
					n++
					if string(row.Value) != want || fmt.Sprint(row.Modified) != want {
						t.Errorf("index %d shows %s of entry %s", v.Index(), key, row.Value)
						return false
					}
					return true
				})
				if n != keys {
					t.Errorf("%d rows at index %d", n, v.Index())
				}
				select {
				case <-done:
					return
				default:
				}
			}
		})
	}
	for i := 1; i < entries; i++ {
		write(i)
	}
	close(done)
	readers.Wait()
}

func TestStepsAreVisibleAfterPublish(t *testing.T) {
	m := started(t, identity(LastByte))
	before := m.View()
	for n, key := range []string{"a", "b"} {
		entry := AppendEntry(nil, Entry{Time: 1, Commands: []Command{put(key, "v")}})
		if _, err := m.Step(before.Index()+1+uint64(n), 1, entry); err != nil {
			t.Fatal(err)
		}
	}
	if v := m.View(); v != before {
		t.Fatalf("a view at index %d shows before Publish", v.Index())
	}
	m.Publish()
	v := m.View()
	_, a := v.Get([]byte("a"))
	_, b := v.Get([]byte("b"))
	if v.Index() != before.Index()+2 || !a || !b {
		t.Fatalf("index %d, a %v, b %v", v.Index(), a, b)
	}
	m.Publish()
	if m.View() != v {
		t.Fatal("a view without anything new was published")
	}
}
