package store

import (
	"bytes"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// testingT has the methods that these tests use of both testing.TB and *rapid.T.
type testingT interface {
	Helper()
	Fatalf(format string, args ...any)
}

// identity is of a cluster with one shard: the state machine owns every slot and has the table.
func identity(f SlotFunction) Identity {
	return Identity{Cluster: "test", ShardCount: 1, SlotFunction: f, WriterBytes: 1 << 30, IdempotencyBytes: 1 << 30}
}

// started returns a state machine after its init, at index 1.
func started(tb testingT, id Identity) *StateMachine {
	tb.Helper()
	m := New()
	if r := mustApply(tb, m, Entry{Commands: []Command{{Kind: CommandInit, Identity: &id}}}); r[0].Code != OK {
		tb.Fatalf("init: %v", r[0].Code)
	}
	return m
}

// mustApply applies an entry at the next index, in term 1. Then it overwrites the buffer, so that
// tests notice a state machine that keeps a reference to it.
func mustApply(tb testingT, m *StateMachine, e Entry) []Result {
	tb.Helper()
	encoded := AppendEntry(nil, e)
	results, err := m.Apply(m.View().Index()+1, 1, encoded)
	if err != nil {
		tb.Fatalf("apply: %v", err)
	}
	for i := range encoded {
		encoded[i] = 0xa5
	}
	return results
}

// do applies commands in one entry. The wall clock and the stopwatch of the leader both show now.
func do(tb testingT, m *StateMachine, now uint64, commands ...Command) []Result {
	tb.Helper()
	return mustApply(tb, m, Entry{Time: now, Stopwatch: Reading{Term: 1, Elapsed: now}, Commands: commands})
}

func put(key, value string) Command {
	return Command{Kind: CommandPut, Key: []byte(key), Value: []byte(value)}
}

func del(key string) Command { return Command{Kind: CommandDelete, Key: []byte(key)} }

// splitting hands slots to a new shard.
func splitting(newShard wire.Shard, epoch Epoch, slots ...Slot) Command {
	return dividing(newShard, epoch, WholeSlots(slots...))
}

func bucketRange(s Slot, first, last uint8) BucketSet {
	return BucketRange(s.Bucket(first), s.Bucket(last))
}

// dividing hands any places to a new shard.
func dividing(newShard wire.Shard, epoch Epoch, buckets BucketSet) Command {
	return Command{Kind: CommandSplit, Split: &Split{NewShard: newShard, Epoch: epoch, Buckets: buckets}}
}

func (c Command) when(condition Condition, revision Revision) Command {
	c.Condition, c.Revision = condition, revision
	return c
}

func (c Command) under(idempotencyKey string) Command {
	c.IdempotencyKey = idempotencyKey
	return c
}

// by gives a write an id.
func (c Command) by(writer, number uint64) Command {
	c.WriteID = wire.WriteID{Writer: writer, Number: number}
	return c
}

// configure applies a change of the Raft members at the next index.
func configure(m *StateMachine, members ...string) {
	m.Configure(m.View().Index()+1, 1, members, nil)
	m.Publish()
}

func snapshotOf(tb testingT, v *View) []byte {
	tb.Helper()
	var b bytes.Buffer
	if err := v.WriteSnapshot(&b); err != nil {
		tb.Fatalf("write snapshot: %v", err)
	}
	return b.Bytes()
}

func restored(tb testingT, snapshot []byte) *StateMachine {
	tb.Helper()
	m := New()
	if err := m.Restore(bytes.NewReader(snapshot)); err != nil {
		tb.Fatalf("restore: %v", err)
	}
	return m
}

func sorted(set map[string]bool) []string { return slices.Sorted(maps.Keys(set)) }
