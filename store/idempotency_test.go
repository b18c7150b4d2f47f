package store

import (
	"fmt"
	"testing"
)

func TestRepeatsAreReplayed(t *testing.T) {
	m := started(t, identity(LastByte))
	commands := []Command{
		put("a", "1").under("created"),
		put("a", "2").under("replaced"),
		put("a", "3").when(IfAbsent, 0).under("refused"),
		del("x/a").under("not found"),
		put("b/a", "").under("other"),
		del("b/a").under("deleted"),
	}
	first := do(t, m, 10_999, commands...)
	codes := []Code{Created, Replaced, PreconditionFailed, NotFound, Created, Deleted}
	do(t, m, 20_000, del("a"))
	m = restored(t, snapshotOf(t, m.View()))
	digest := m.View().Digest()
	for i, r := range do(t, m, 30_000, commands...) {
		want := first[i]
		if want.Code != codes[i] || want.Replayed {
			t.Errorf("first %d: %+v", i, want)
		}
		want.Replayed, want.ReplayIndex, want.ReplayTerm = true, 2, 1
		if r != want {
			t.Errorf("repeat %d: got %+v, want %+v", i, r, want)
		}
	}
	if m.View().Digest() != digest {
		t.Error("repeats have changed the state")
	}
	row := m.View().IdempotencyRows("replaced")
	first[1].Epoch = 0
	want := (IdempotencyRow{Slot: 'a', Result: first[1], Index: 2, Term: 1, Time: 10_000})
	if len(row) != 1 || row[0] != want {
		t.Errorf("operation: %+v, want %+v", row, want)
	}
	if m.View().IdempotencyRows("never seen") != nil {
		t.Error("an operation out of nowhere")
	}
}

func TestIdempotencyKeyOfAnotherWriteIsRefused(t *testing.T) {
	base := put("a", "1").when(IfRevision, 3).under("i")
	variants := []Command{
		put("xa", "1").when(IfRevision, 3).under("i"), put("a", "2").when(IfRevision, 3).under("i"),
		put("a", "1").when(IfRevision, 4).under("i"), put("a", "1").when(IfPresent, 0).under("i"),
		del("a").when(IfRevision, 3).under("i"), put("a", "").when(IfRevision, 3).under("i"),
	}
	m := started(t, identity(LastByte))
	do(t, m, 1, base)
	for i, c := range variants {
		if r := do(t, m, 1, c)[0]; r.Code != IdempotencyMismatch || r.Replayed || r.Code.Applied() {
			t.Errorf("variant %d: %+v", i, r)
		}
	}
	// Another slot is another scope.
	if r := do(t, m, 1, put("b", "1").under("i"))[0]; r.Code != Created {
		t.Errorf("other slot: %v", r.Code)
	}
	if rows := m.View().IdempotencyRows("i"); len(rows) != 2 || rows[0].Slot != 'a' || rows[1].Slot != 'b' {
		t.Errorf("operations: %+v", rows)
	}
}

func TestIdempotencyKeyRunsOncePerEntry(t *testing.T) {
	m := started(t, identity(LastByte))
	r := do(t, m, 1, put("a", "1").under("i"), put("a", "1").under("i"), put("a", "2").under("i"))
	if r[0].Code != Created || r[1].Code != Created || !r[1].Replayed || r[1].ReplayIndex != 2 ||
		r[2].Code != IdempotencyMismatch {
		t.Errorf("%+v", r)
	}
	if m.View().SlotRevision('a') != 1 {
		t.Errorf("done %d times", m.View().SlotRevision('a'))
	}
}

// A row must keep every write from running twice, and must not report a lost write as executed.
func TestSequencedWritesRunOnce(t *testing.T) {
	m := started(t, identity(LastByte))
	steps := []struct {
		number, after uint64
		value         string
		want          Code
		replayed      bool
	}{
		{5, 3, "early", IdempotencyGap, false}, // 3 was not executed
		{3, 0, "three", Created, false},
		{5, 3, "five", Replaced, false},
		{5, 3, "five", Replaced, true}, // repeated
		{5, 0, "five", Replaced, true}, // repeated, as the first of its request
		{5, 0, "else", IdempotencyMismatch, false},
		{3, 0, "three", IdempotencyPassed, false},
		{4, 0, "four", IdempotencyPassed, false},
		{9, 7, "nine", IdempotencyGap, false}, // 7 was lost
		{7, 0, "seven", Replaced, false},
		{9, 7, "nine", Replaced, false},
		{0, 0, "none", IdempotencyMismatch, false},
		{MaxNumber + 1, 0, "far", IdempotencyMismatch, false},
		{MaxNumber, 0, "last", Replaced, false},
	}
	for i, step := range steps {
		r := do(t, m, 1, put("a", step.value).under("i").in(step.number, step.after))[0]
		if r.Code != step.want || r.Replayed != step.replayed {
			t.Errorf("step %d: %+v", i, r)
		}
		m = restored(t, snapshotOf(t, m.View()))
	}
	rows := m.View().IdempotencyRows("i")
	if len(rows) != 1 || rows[0].Number != MaxNumber || m.View().IdempotencyBytes() != IdempotencyRowBytes ||
		m.View().SlotRevision('a') != 5 {
		t.Errorf("%+v, %d writes", rows, m.View().SlotRevision('a'))
	}
	do(t, m, 1, put("b", "").under("alone"))
	if r := do(t, m, 1, put("b", "").under("alone").in(1, 0))[0]; r.Code != IdempotencyMismatch {
		t.Errorf("a write with a sequence number under a key that was another's own: %v", r.Code)
	}
}

// keys returns n puts to keys that end in last, each with its own idempotency key.
func keys(prefix string, last byte, n int, batched bool) []Command {
	commands := make([]Command, n)
	for i := range commands {
		commands[i] = put(string(last), "").under(fmt.Sprint(prefix, i))
		commands[i].Batched = batched
	}
	return commands
}

func count(results []Result, code Code) (n int) {
	for _, r := range results {
		if r.Code == code && !r.Replayed {
			n++
		}
	}
	return n
}

// A removed row must be older than the lifetime, or than the floor if its own slot uses too much.
// Without need, none is removed.
func TestOldIdempotencyRowsMakeSpace(t *testing.T) {
	id := identity(LastByte)
	id.IdempotencyBytes = 1600 * IdempotencyRowBytes // 1000 for single writes
	m := started(t, id)
	const start = 5 * period
	known := func(key string, want bool) {
		t.Helper()
		if got := len(m.View().IdempotencyRows(key)) > 0; got != want {
			t.Errorf("%s known: %v", key, got)
		}
	}
	do(t, m, start, keys("other", 'b', 10, false)...)
	if full := count(do(t, m, start, keys("old", 'a', 1000, false)...), IdempotencyFull); full != 120 {
		t.Errorf("%d refused: an eighth of the rest is to stay free", full)
	}
	if r := do(t, m, start+IdempotencyFloor, put("a", "").under("new"))[0]; r.Code != IdempotencyFull {
		t.Errorf("a row younger than the floor: %v", r.Code)
	}
	m = restored(t, snapshotOf(t, m.View()))
	known("old0", true)
	if r := do(t, m, start+IdempotencyFloor+period, put("a", "").under("new"))[0]; r.Code != Replaced {
		t.Errorf("beyond the floor: %v", r.Code)
	}
	known("old0", false)
	known("other0", true)
	do(t, m, start+IdempotencyLifetime+period, put("a", "").under("newer"))
	known("other0", true) // there was enough space
	do(t, m, start+IdempotencyLifetime+period, keys("more", 'a', 1000, false)...)
	known("other0", false)
	known("new", false) // its slot needed more space, and it was older than the floor
	known("newer", true)
}

// Whatever other clients send, a write with an idempotency key must be accepted and run once.
func TestFloodsLeaveSpace(t *testing.T) {
	id := identity(LastByte)
	id.IdempotencyBytes = 1 << 20
	floods := map[string]func(prefix string) []Command{
		"batches to all slots": func(prefix string) (all []Command) {
			for last := range SlotCount {
				all = append(all, keys(prefix, byte(last), 12, true)...)
			}
			return all
		},
		"one key": func(prefix string) []Command { return keys(prefix, 'k', 3000, false) },
		"many keys": func(prefix string) (all []Command) {
			for last := byte('0'); last <= '9'; last++ {
				all = append(all, keys(prefix, last, 300, false)...)
			}
			return all
		},
		"conditions that fail": func(prefix string) []Command {
			all := keys(prefix, 'k', 3000, false)
			for i := range all {
				all[i] = all[i].when(IfRevision, 1<<40)
			}
			return all
		},
		"sequenced": func(prefix string) []Command {
			all := keys(prefix, '7', 3000, true)
			for i := range all {
				all[i].Number = 1
			}
			return all
		},
	}
	for name, flood := range floods {
		t.Run(name, func(t *testing.T) {
			m := started(t, id)
			honest := func(n int) Command { return put("order", fmt.Sprint(n)).under(fmt.Sprint("pay", n)) }
			for n := range 10 {
				if r := do(t, m, uint64(n), honest(n))[0]; !r.Code.Applied() || r.Replayed {
					t.Fatalf("write %d: %+v", n, r)
				}
				do(t, m, uint64(n), flood(fmt.Sprint("flood ", n, " "))...)
			}
			for n := range 10 {
				if r := do(t, m, 100, honest(n))[0]; !r.Replayed {
					t.Fatalf("write %d ran again: %+v", n, r)
				}
			}
			if m.View().IdempotencyBytes() > id.IdempotencyBytes {
				t.Errorf("%d bytes", m.View().IdempotencyBytes())
			}
		})
	}
}

// The bytes of a time to live must not be taken for the start of a value.
func TestFingerprintSeparatesTimeToLiveFromValue(t *testing.T) {
	expiring := Command{Kind: CommandPut, Key: []byte("k"), Value: []byte("v"), TTL: 1}
	lasting := Command{Kind: CommandPut, Key: []byte("k"), Value: append([]byte{7: 1, 15: 0}, 'v')}
	if h := newHasher(); h.fingerprint(&expiring) == h.fingerprint(&lasting) {
		t.Error("two different requests have the same fingerprint")
	}
}
