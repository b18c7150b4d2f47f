package controller

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// TestWriteWithoutEffectIsNotLogged: a command that changes nothing is answered as the log would
// have it, and leaves no entry there.
func TestWriteWithoutEffectIsNotLogged(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		c := s.nodes[s.leader()]
		present := s.mustPut("present", "v").Result.Revision
		remove := func(key string) store.Command { return store.Command{Kind: store.CommandDelete, Key: []byte(key)} }
		when := func(command store.Command, condition store.Condition, revision store.Revision) store.Command {
			command.Condition, command.Revision = condition, revision
			return command
		}
		before := c.raft().LastIndex()
		for _, test := range []struct {
			command  store.Command
			code     store.Code
			revision store.Revision
		}{
			{when(put("present", "w"), store.IfAbsent, 0), store.PreconditionFailed, present},
			{when(put("present", "w"), store.IfRevision, present+1), store.PreconditionFailed, present},
			{when(put("absent", "w"), store.IfPresent, 0), store.PreconditionFailed, 0},
			{when(remove("present"), store.IfRevision, present+1), store.PreconditionFailed, present},
			{remove("absent"), store.NotFound, 0},
			{store.Command{Kind: store.CommandRegisterShard, Shard: 9}, store.IdentityMismatch, 0},
		} {
			applied, err := c.Propose(context.Background(), test.command)
			must(t, err)
			if applied.Result.Code != test.code || applied.Result.Revision != test.revision ||
				applied.Receipt.Index < before || applied.Receipt.Node != c.Node() {
				t.Errorf("%+v: %+v", test.command, applied)
			}
		}
		if after := c.raft().LastIndex(); after != before {
			t.Errorf("%d log entries were written", after-before)
		}
		under := when(put("present", "w"), store.IfAbsent, 0)
		under.IdempotencyKey = "key"
		for range 5 { // the "no" is remembered, once
			applied, err := c.Propose(context.Background(), under)
			if err != nil || applied.Result.Code != store.PreconditionFailed {
				t.Errorf("%+v, %v", applied, err)
			}
		}
		if after := c.raft().LastIndex(); after != before+1 {
			t.Errorf("%d log entries were written for one idempotency key", after-before)
		}
		if len(c.View().IdempotencyRows("key")) != 1 {
			t.Error("a refusal under an idempotency key was not remembered")
		}
	})
}

// TestOnlyTheLeaderSaysThatKeysAreLocked: another replica may not know yet that they are free. It
// must say that it does not lead, so that the router asks the leader.
func TestOnlyTheLeaderSaysThatKeysAreLocked(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		leader := s.leader()
		key := []byte("k")
		prepare := func(id byte) store.Command {
			return store.Command{
				Kind: store.CommandPrepare,
				Key:  key,
				Transaction: &store.Transaction{
					ID:   store.TransactionID{id},
					Then: []store.Command{put("k", "v")},
					Keys: [][]byte{key},
				},
			}
		}
		_, err := s.nodes[leader].Propose(t.Context(), prepare(1))
		must(t, err)
		if applied, err := s.nodes[leader].Propose(t.Context(), prepare(2)); err != nil ||
			applied.Result.Code != store.Locked {
			t.Errorf("the leader says %s, %v", applied.Result.Code, err)
		}
		other := s.nodes[(leader+1)%3]
		_, err = other.WaitView(t.Context(), (*store.View).HasLocks)
		must(t, err)
		if applied, err := other.Propose(t.Context(), prepare(2)); err == nil {
			t.Errorf("another replica says %s", applied.Result.Code)
		}
	})
}

// Once an account has no space for new rows, one write a second finds out if there is space again.
// Writes of the other kind and of other accounts go on.
func TestWritesWithoutSpaceAreRarelyLogged(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, func(_ int, cfg *Config) { cfg.IdempotencyBytes = 64 * store.WriterRowBytes })
		c := s.nodes[s.leader()]
		withKey := func(n int) store.Command {
			command := put("k", "v")
			command.IdempotencyKey = fmt.Sprint("key", n)
			return command
		}
		withID := func(n int) store.Command {
			command := put("k", "v")
			command.WriteID = wire.WriteID{Writer: uint64(n + 10), Number: 1}
			return command
		}
		ofOtherAccount := func(command store.Command) store.Command {
			command.Account = 1
			return command
		}
		for _, kind := range []struct {
			name    string
			command func(n int) store.Command
			refusal store.Code
			others  []store.Command
		}{
			{"write id", withID, store.WritersFull, []store.Command{withKey(-1), ofOtherAccount(withID(-1))}},
			{"idempotency key", withKey, store.IdempotencyFull, []store.Command{ofOtherAccount(withKey(-2))}},
		} {
			t.Log("writes of the kind", kind.name)
			write := func(command store.Command) store.Code {
				applied, err := c.Propose(context.Background(), command)
				must(t, err)
				return applied.Result.Code
			}
			rows := 0
			for write(kind.command(rows)) != kind.refusal {
				rows++
			}
			began, before := time.Now(), c.raft().LastIndex()
			for n := range 1000 {
				if code := write(kind.command(rows + n)); code != kind.refusal {
					t.Fatalf("write %d: %v", n, code)
				}
			}
			if entries := c.raft().LastIndex() - before; entries > uint64(time.Since(began)/shortageTrustedFor)+1 {
				t.Errorf("%d entries for 1000 refused writes", entries)
			}
			if code := write(kind.command(0)); code != store.Created && code != store.Replaced {
				t.Errorf("a repetition was answered by %v", code)
			}
			for _, other := range kind.others {
				if code := write(other); code != store.Replaced {
					t.Errorf("%s was answered by %v", other.IdempotencyKey, code)
				}
			}
		}
	})
}

func TestRepeatedPrepareIsRecognizedDespiteLocks(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		key := []byte("k")
		step := func(kind store.CommandKind, id byte, idempotencyKey string) store.Result {
			command := store.Command{
				Kind:           kind,
				Key:            key,
				IdempotencyKey: idempotencyKey,
				Transaction:    &store.Transaction{Then: []store.Command{put("k", "v")}},
			}
			if kind == store.CommandPrepare {
				command.Transaction.ID, command.Transaction.Keys = store.TransactionID{id}, [][]byte{key}
			}
			applied, err := s.nodes[s.leader()].Propose(t.Context(), command)
			must(t, err)
			return applied.Result
		}
		step(store.CommandTransact, 0, "first")
		step(store.CommandPrepare, 1, "")
		if result := step(store.CommandPrepare, 2, "first"); !result.Replayed {
			t.Errorf("%+v", result)
		}
	})
}
