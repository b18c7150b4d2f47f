package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

func profileKey(n int) string { return fmt.Sprintf("user:%d:profile", n) }

// withProfiles returns a state machine whose rows are all in slot e. Each third one expires.
func withProfiles(tb testingT, rows int) *StateMachine {
	m := started(tb, identity(LastByte))
	var commands []Command
	for n := range rows {
		c := put(profileKey(n), "value").under(fmt.Sprint(n))
		if n%3 == 0 {
			c.TTL = 1 << 30
		}
		if commands = append(commands, c); len(commands) == 512 || n == rows-1 {
			do(tb, m, 1, commands...)
			commands = commands[:0]
		}
	}
	return m
}

// randomWrites replace, delete and add rows of withProfiles.
func randomWrites(random *rand.Rand, rows, count int) (commands []Command) {
	for range count {
		c := put(profileKey(random.IntN(rows+rows/4)), "new")
		switch random.IntN(3) {
		case 0:
			c = del(string(c.Key))
		case 1:
			c.TTL = 1 << 29
		}
		commands = append(commands, c)
	}
	return commands
}

// Replicas prepare at different moments, or not at all.
func TestPreparationDoesNotChangeASplit(t *testing.T) {
	const rows = 3000
	random, leaving := rand.New(rand.NewPCG(1, 1)), bucketRange('e', 100, 255)
	early, often, never := withProfiles(t, rows), withProfiles(t, rows), withProfiles(t, rows)
	all := []*StateMachine{early, often, never}
	early.PrepareSplit(leaving)
	never.PrepareSplit(bucketRange('e', 0, 9))
	for _, count := range []int{1, 2000, 30, 5} {
		often.PrepareSplit(leaving)
		commands := randomWrites(random, rows, count)
		for _, m := range all {
			do(t, m, 1, commands...)
		}
	}
	var states [][]byte
	for _, m := range all {
		do(t, m, 1, dividing(1, 2, leaving))
		child := NewFromSplitSnapshot(m.View().SplitSnapshots()[0])
		state := snapshotOf(t, m.View())
		restored(t, state) // compares the digests with the rows
		for _, part := range []*StateMachine{m, child} {
			do(t, part, 1<<29+1) // no snapshot shows which rows are scheduled for expiry
			state = append(state, snapshotOf(t, part.View())...)
		}
		if states = append(states, state); !bytes.Equal(state, states[0]) || m.prepared.Load() != nil {
			t.Errorf("replica %d differs from the first one, or keeps what it has prepared", len(states))
		}
	}
}

// Allocations show the work as well as time does, and do not depend on the machine.
func TestPreparedSplitDoesNotReadAllRows(t *testing.T) {
	const rows = 20_000
	allocations := func(isPrepared bool) uint64 {
		m, leaving := withProfiles(t, rows), bucketRange('e', 128, 255)
		if isPrepared {
			m.PrepareSplit(leaving)
		}
		do(t, m, 1, randomWrites(rand.New(rand.NewPCG(1, 1)), rows, 10)...)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		do(t, m, 1, dividing(1, 2, leaving))
		runtime.ReadMemStats(&after)
		return after.Mallocs - before.Mallocs
	}
	if prepared, unprepared := allocations(true), allocations(false); prepared > unprepared/10 {
		t.Errorf("%d allocations after a preparation, and %d without", prepared, unprepared)
	}
}

func TestAllOfAKeyGoesWithIt(t *testing.T) {
	stays, leaves := []byte("1a"), []byte("2a")
	m := started(t, identity(LastByte))
	write := put(string(leaves), "1").under("once")
	write.TTL = 1000
	prepare := func(id byte, key []byte) Command {
		return Command{
			Kind: CommandPrepare,
			Key:  key,
			Transaction: &Transaction{
				ID:   TransactionID{id},
				Then: []Command{put(string(key), "2")},
				Keys: [][]byte{key},
			},
		}
	}
	decide := func(id byte) Command {
		return Command{
			Kind:        CommandDecide,
			Key:         leaves,
			Transaction: &Transaction{ID: TransactionID{id}, Decision: ExecuteThen},
		}
	}
	do(t, m, 1, write, put(string(leaves), "1").by(1, 5), write, put(string(stays), "1"), decide(9),
		prepare(1, leaves), decide(1))
	do(t, m, 1, dividing(1, 2, BucketRange(BucketOf(leaves), BucketOf(leaves))))
	child := NewFromSplitSnapshot(m.View().SplitSnapshots()[0])
	if v := m.View(); v.Keys() != 1 || v.HasLocks() || len(v.Decided()) > 0 {
		t.Errorf("the parent keeps %d keys, the locks %v and the decisions %v", v.Keys(), v.Locks(), v.Decided())
	}
	if changes, ok := child.View().ChangesSince(0, allKeys(), child.View().Buckets()); !ok || len(changes) != 2 {
		t.Errorf("the new shard has %d changes, %v", len(changes), ok)
	}
	finish := Command{
		Kind:        CommandFinish,
		Transaction: &Transaction{ID: TransactionID{1}, Decision: Abort, Keys: [][]byte{leaves}},
	}
	var codes []Code
	for _, r := range do(t, child, 1, del(string(leaves)), decide(1), finish, prepare(9, leaves), write,
		put(string(leaves), "0").by(1, 4), put(string(stays), "")) {
		codes = append(codes, r.Code)
	}
	want := []Code{Locked, ExecutedThen, OK, Aborted, Created, WriteIDPassed, NotOwner}
	if !slices.Equal(codes, want) {
		t.Errorf("the new shard answers %v, want %v", codes, want)
	}
}

func TestExpiryGoesWithAKeyOfADividedSlot(t *testing.T) {
	m := started(t, identity(LastByte))
	write := put("2a", "1")
	write.TTL = 1000
	do(t, m, 1, write, put("1a", "1"))
	due, bucket := m.View().NextExpiry(), BucketOf(write.Key)
	do(t, m, 1, dividing(1, 2, BucketRange(bucket, bucket)))
	child := NewFromSplitSnapshot(m.View().SplitSnapshots()[0])
	if stays, leaves := m.View().NextExpiry(), child.View().NextExpiry(); stays == due || leaves != due {
		t.Errorf("the next expiry is at %d in the parent and at %d in the new shard, want %d in the new shard only",
			stays, leaves, due)
	}
}

// Each operation divides a slot of 1,000,000 rows, and makes the state machine of the new shard.
// Compare BenchmarkSplit. Between the preparation and the split, 200 keys are written.
func BenchmarkSplitThatDividesASlot(b *testing.B) {
	const rows = 1_000_000
	before, leaving := newSplitSnapshot(0, 0, withProfiles(b, rows).state), bucketRange('e', 128, 255)
	source := NewFromSplitSnapshot(before)
	source.PrepareSplit(leaving)
	for name, prepared := range map[string]*divisions{"prepared": source.prepared.Load(), "unprepared": nil} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				m := NewFromSplitSnapshot(before)
				m.prepared.Store(prepared)
				do(b, m, 1, randomWrites(rand.New(rand.NewPCG(1, 1)), rows, 200)...)
				b.StartTimer()
				do(b, m, 1, dividing(1, 2, leaving))
				NewFromSplitSnapshot(m.View().SplitSnapshots()[0])
			}
		})
	}
}
