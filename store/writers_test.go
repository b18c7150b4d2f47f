package store

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

func TestLifetimesAreThoseThatClientsRelyOn(t *testing.T) {
	if writerLifetime*time.Millisecond != wire.WriteIDLifetime ||
		idempotencyLifetime*time.Millisecond != wire.IdempotencyKeyLifetime {
		t.Error("package wire promises other lifetimes")
	}
}

// A row must keep every write from running twice, and must not report a lost write as executed.
func TestWritesOfAWriterRunOnce(t *testing.T) {
	m := started(t, identity(LastByte))
	for i, step := range []struct {
		number, after uint64
		nonce         uint32
		key           string
		want          Code
		replayed      bool
	}{
		{5, 3, 0, "a", WriteIDGap, false}, // 3 was not executed
		{3, 0, 0, "a", Created, false},
		{5, 3, 0, "b", Created, false}, // a writer belongs to no slot
		{5, 3, 0, "b", Created, true},
		{5, 0, 0, "b", Created, true}, // repeated as the first write of its batch
		{5, 0, 0, "c", WriteIDReused, false},
		{5, 0, 1, "b", WriteIDReused, false}, // an equal write of a clone
		{3, 0, 0, "a", WriteIDPassed, false},
		{4, 0, 0, "c", WriteIDPassed, false},
		{9, 7, 0, "a", WriteIDGap, false}, // 7 was lost
		{7, 0, 0, "a", Replaced, false},
		{9, 7, 0, "a", Replaced, false},
	} {
		write := put(step.key, "").by(1, step.number)
		write.After, write.WriteID.Nonce = step.after, step.nonce
		if r := do(t, m, 1, write)[0]; r.Code != step.want || r.Replayed != step.replayed {
			t.Errorf("step %d: %+v", i, r)
		}
		m = restored(t, snapshotOf(t, m.View()))
	}
	if v := m.View(); v.WriterBytes() != WriterRowBytes || v.Revision() != 4 {
		t.Errorf("%d bytes after %d writes", v.WriterBytes(), v.Revision())
	}
}

// A row must be kept for its whole lifetime after its last use, also in both halves of a split.
func TestWritersExpire(t *testing.T) {
	parent := started(t, identity(LastByte))
	const written = 6*period - 1
	do(t, parent, 1, put("a", "").by(1, 1), put("b", "").by(2, 1))
	do(t, parent, written, put("a", "").by(1, 2), put("b", "").by(2, 2), splitting(1, 2, 'b'))
	child := NewFromSplitSnapshot(parent.View().SplitSnapshots()[0])
	for _, shard := range []struct {
		machine   *StateMachine
		stopwatch uint64 // at the time of the write; the new shard's leader starts its own stopwatch
		write     Command
	}{{parent, written, put("a", "").by(1, 2)}, {child, 0, put("b", "").by(2, 2)}} {
		m := shard.machine
		if r := do(t, m, shard.stopwatch+writerLifetime, shard.write)[0]; !r.Replayed {
			t.Errorf("%s at the end of the lifetime: %+v", shard.write.Key, r)
		}
		if do(t, m, shard.stopwatch+writerLifetime+1); m.View().WriterBytes() != 0 {
			t.Errorf("%s after the lifetime: %d bytes", shard.write.Key, m.View().WriterBytes())
		}
	}
}

// increments returns a transaction that increments n keys.
func increments(n int) Command {
	t := new(Transaction)
	for i := range n {
		t.Then = append(t.Then, Command{Kind: CommandIncrement, Key: fmt.Append(nil, "n", i), Step: 1 << 50})
	}
	return Command{Kind: CommandTransact, Key: t.Then[0].Key, Transaction: t}
}

func TestRepeatedTransactionReturnsItsResults(t *testing.T) {
	m := started(t, identity(LastByte))
	do(t, m, 1, put("present", "v"))
	c := increments(1).by(1, 1)
	c.Transaction.Then = append(c.Transaction.Then, del("absent"), Command{Kind: CommandGet, Key: []byte("present")},
		Command{Kind: CommandGet, Key: []byte("missing")})
	do(t, m, 1, c)
	want := []KeptResult{{Incremented, 2, 1 << 50}, {Code: NotFound}, {OK, 1, 0}, {Code: NotFound}}
	r := do(t, restored(t, snapshotOf(t, m.View())), 1, c)[0]
	if r.Code != ExecutedThen || r.Kept == nil || !slices.Equal(r.Kept.Results, want) {
		t.Errorf("got %+v with %+v, want %+v", r, r.Kept, want)
	}
}

// Whatever the users of other tokens send, a modest user must get new rows, and the budgets must
// hold. A flooding user must still be able to use the writers that it has.
func TestFloodsHarmOnlyTheirOwnAccount(t *testing.T) {
	id := identity(LastByte)
	id.WriterBytes, id.IdempotencyBytes = 1<<18, 1<<17
	for name, flood := range map[string]func(n uint64) []Command{
		"idempotency keys": func(n uint64) []Command { return []Command{put(fmt.Sprint(n), "").under(fmt.Sprint(n))} },
		"false conditions": func(n uint64) []Command {
			return []Command{put("k", "").when(IfRevision, 1<<40).under(fmt.Sprint(n))}
		},
		"writers": func(n uint64) []Command { return []Command{put("k", "").by(n, 1)} },
		"rows that grow": func(n uint64) []Command {
			return []Command{put("k", "").by(n, 1), increments(20).by(n-n%1000/2, 2+n)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := started(t, id)
			for account := range Account(3) {
				var commands []Command
				for n := range uint64(3000) {
					commands = append(commands, flood(uint64(account+1)*10_000+n)...)
				}
				for i := range commands {
					commands[i].Account = account + 1
				}
				if !slices.ContainsFunc(do(t, m, 1, commands...), func(r Result) bool {
					return r.Code == WritersFull || r.Code == IdempotencyFull
				}) {
					t.Fatal("the flood was too small")
				}
			}
			for n := range uint64(40) {
				for _, r := range do(t, m, 1, put("k", "").by(1+n, 1), put("k", "").under(fmt.Sprint("modest", n))) {
					if !r.Code.Applied() {
						t.Fatalf("write %d of the modest user: %v", n, r.Code)
					}
				}
			}
			known := increments(20).by(10_000, 1<<40)
			if known.Account = 1; m.View().Remembers(&known) && do(t, m, 1, known)[0].Code == WritersFull {
				t.Error("a writer that has a row was refused")
			}
			if v := m.View(); v.WriterBytes() > id.WriterBytes || v.IdempotencyBytes() > id.IdempotencyBytes {
				t.Errorf("writers have %d bytes, and idempotency keys %d", v.WriterBytes(), v.IdempotencyBytes())
			}
		})
	}
}
