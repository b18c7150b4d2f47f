package store

import "testing"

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

// A row must be kept for its whole lifetime, and must be gone one period later.
func TestIdempotencyRowsExpire(t *testing.T) {
	m := started(t, identity(LastByte))
	const written = 6*period - 1
	write := put("a", "").under("old")
	do(t, m, written, write)
	do(t, m, written+period, put("a", "").under("younger"))
	m = restored(t, snapshotOf(t, m.View()))
	if r := do(t, m, written+idempotencyLifetime, write)[0]; !r.Replayed {
		t.Errorf("at the end of the lifetime: %+v", r)
	}
	do(t, m, written+idempotencyLifetime+1)
	if v := m.View(); v.IdempotencyRows("old") != nil || v.IdempotencyBytes() != IdempotencyRowBytes {
		t.Errorf("after the lifetime there are %d bytes, and %+v", v.IdempotencyBytes(), v.IdempotencyRows("old"))
	}
}

// The bytes of a time to live must not be taken for the start of a value.
func TestFingerprintSeparatesTimeToLiveFromValue(t *testing.T) {
	expiring := Command{Kind: CommandPut, Key: []byte("k"), Value: []byte("v"), TTL: 1}
	lasting := Command{Kind: CommandPut, Key: []byte("k"), Value: append([]byte{7: 1, 15: 0}, 'v')}
	if fingerprint(&expiring) == fingerprint(&lasting) {
		t.Error("two different requests have the same fingerprint")
	}
}
