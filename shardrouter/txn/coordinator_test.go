package txn

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

const before, after = true, false

func incrementBoth() kv.Transaction { return all(kv.Increment, "k0", "k1") }

func lose(store.TransactionID) error { return errLost }

// The primary shard needs a second entry only if the transaction is refused or repeated.
func TestCommitGivesTheResultsOfOtherTransactions(t *testing.T) {
	falseAt := func(key string) kv.Transaction { // and true at all other keys
		txn := all(kv.Delete, "k0", "k1")
		txn.Else = append(all(kv.Get, "k0").Then, all(kv.Increment, "k1").Then...)
		txn.Compare = []store.Comparison{
			{Kind: store.IsPresent, Key: []byte("k0")},
			{Kind: store.IsAbsent, Key: []byte(key)},
			{Kind: store.IsAbsent, Key: []byte("k2")},
		}
		return txn
	}
	run(t, "in order", func(t *testing.T, c *cluster) {
		c.learnDeadlines()
		for _, test := range []struct {
			name                 string
			txn                  kv.Transaction
			idempotencyKey, want string
			isOneEntry           bool
		}{
			{"then", incrementBoth(), "i", "1@2 1@2", true},
			{"repeated", incrementBoth(), "i", "replayed", false},
			{
				"another one under the same key", all(kv.Delete, "k0", "k1"), "i",
				string(wire.CodeIdempotencyMismatch), false,
			},
			{"false at the primary", falseAt("k0"), "", "1@2 2@3", true},
			{"false elsewhere", falseAt("k1"), "", "1@2 3@4", true},
			{"no number at the primary", all(kv.Increment, "x0", "k1"), "j", string(wire.CodeNotANumber), false},
			{"no number elsewhere", all(kv.Increment, "k0", "x1"), "", string(wire.CodeNotANumber), false},
			{"a refusal is not stored", incrementBoth(), "j", "2@3 4@5", true},
		} {
			isOneEntry := true
			c.once(store.CommandPrepare, 0, before, func(store.TransactionID) error {
				isOneEntry = false
				return nil
			})
			if got := c.transact(test.idempotencyKey, test.txn); got != test.want || isOneEntry != test.isOneEntry {
				t.Errorf("%s: %s, want %s; in one entry: %t", test.name, got, test.want, isOneEntry)
			}
			c.wantValue(t, "x", "x0", "x1")
		}
	})
}

func TestCommitCountsTheComparisonsOfAllShards(t *testing.T) {
	for holds, want := range map[[2]bool]store.Decision{
		{true, true}: store.ExecuteThen, {false, true}: store.ExecuteElse, {true, false}: store.ExecuteElse,
	} {
		others := []*participant{{}, {}}
		for i, p := range others {
			p.applied.Result.Transaction = &store.TransactionResult{Holds: holds[i]}
		}
		if commit, isPossible := commitOf(new(participant), others, 1); !isPossible || commit.Decision != want {
			t.Errorf("the comparisons of two other shards are %v: decision %d (%t), want %d",
				holds, commit.Decision, isPossible, want)
		}
	}
}

func TestCommitCarriesTheFirstDeadlineOfAllShards(t *testing.T) {
	for _, deadlines := range [][2]uint64{{5, 9}, {9, 5}, {5, 0}, {0, 5}} {
		others := []*participant{{}, {}}
		for i, p := range others {
			p.applied.Result.Transaction = &store.TransactionResult{FirstDeadline: deadlines[i]}
		}
		if commit, _ := commitOf(new(participant), others, 1); commit.FirstDeadlineElsewhere != 5 {
			t.Errorf("two other shards have the deadlines %v: got %d, want 5", deadlines, commit.FirstDeadlineElsewhere)
		}
	}
}

func TestCommitCountsTheReadsOfAllShards(t *testing.T) {
	run(t, "one byte too many", func(t *testing.T, c *cluster) {
		c.learnDeadlines()
		c.shards[0].apply(store.Command{
			Kind:  store.CommandPut,
			Key:   []byte("k0"),
			Value: make([]byte, store.MaxTransactionReads),
		})
		equal(t, fmt.Sprintf("%.40s", c.transact("", all(kv.Get, "k0", "x1"))), wire.CodeValueTooLarge)
	})
}

// Others abort a transaction before its coordinator has sent the commit. The coordinator must begin
// again, also if the primary shard has forgotten the abort since.
func TestLateCommitIsRefused(t *testing.T) {
	for name, late := range map[string]time.Duration{
		"the abort is known":     0,
		"the abort is forgotten": 10 * time.Minute,
	} {
		run(t, name, func(t *testing.T, c *cluster) {
			c.learnDeadlines()
			c.once(store.CommandPrepare, 1, after, func(id store.TransactionID) error {
				c.end(id)
				c.shards[0].started = c.shards[0].started.Add(-late)
				c.learnDeadlines() // later ones; this also removes old aborts
				return nil
			})
			equal(t, c.transact("", incrementBoth()), "1@3 1@3")
			c.wantValue(t, "1", "k0", "k1")
		})
	}
}

// It is then executed in all shards or in none, also if they repair it one after the other.
func TestCommitWithoutReplyIsUnknown(t *testing.T) {
	for want, isRequestLost := range map[string]bool{"": true, "1": false} {
		for _, idempotencyKey := range []string{"", "i"} {
			run(t, fmt.Sprintf("request lost: %t, key %q",
				isRequestLost, idempotencyKey), func(t *testing.T, c *cluster) {
				c.learnDeadlines()
				c.once(store.CommandCommit, 0, isRequestLost, lose)
				equal(t, c.transact(idempotencyKey, all(kv.Increment, "k0", "k1", "k2")), wire.CodeUnknownOutcome)
				for _, leader := range []wire.Shard{1, 2, 0} {
					c.locals = []kv.Target{{Shard: leader, Local: c.shards[leader]}}
					c.runFor(2 * abandonedAge)
				}
				c.wantValue(t, want, "k0", "k1", "k2")
				if left := c.shards[0].View().Decided(); len(left) > 0 {
					t.Errorf("decisions are left: %v", left)
				}
			})
		}
	}
}

// Others end a transaction whose locks are old, while its coordinator still works on it.
func TestTransactionRunsOnceWhateverOthersDo(t *testing.T) {
	const executed = "1@1 1@1"
	for name, test := range map[string]struct {
		step        store.CommandKind // at the primary shard, whose reply is lost
		isLate      bool              // it is not lost, but the others come first
		ends        bool              // others end the transaction
		isForgotten bool              // and forget it
		want        string
	}{
		"late lock, aborted":     {store.CommandPrepare, true, true, false, executed},
		"locked":                 {store.CommandPrepare, false, false, false, executed},
		"locked, aborted":        {store.CommandPrepare, false, true, false, executed},
		"locked, forgotten":      {store.CommandPrepare, false, true, true, executed},
		"late decision, aborted": {store.CommandDecide, true, true, false, executed},
		"late, forgotten":        {store.CommandDecide, true, true, true, executed},
		"decided":                {store.CommandDecide, false, false, false, executed},
		"decided, finished":      {store.CommandDecide, false, true, false, "1@0 1@0"},
		"decided, forgotten":     {store.CommandDecide, false, true, true, string(wire.CodeUnknownOutcome)},
	} {
		run(t, name, func(t *testing.T, c *cluster) {
			c.once(test.step, 0, test.isLate, func(id store.TransactionID) error {
				synctest.Wait() // until the other shard has locked its key
				if test.ends {
					c.end(id)
				}
				if test.isForgotten {
					c.coordinator.steps.forget(t.Context(), id, []byte("k0"))
				}
				if test.isLate {
					return nil
				}
				return errLost
			})
			equal(t, c.transact("", incrementBoth()), test.want)
			c.wantValue(t, "1", "k0", "k1")
		})
	}
}

// One shard does not finish its key. Whoever meets the lock must be able to get the decision.
func TestDecisionIsKeptWhileKeysAreLocked(t *testing.T) {
	run(t, "and no longer", func(t *testing.T, c *cluster) {
		c.once(store.CommandFinish, 1, before, lose)
		for _, txn := range []kv.Transaction{incrementBoth(), all(kv.Put, "x0", "x1")} {
			if _, err := c.coordinator.Transact(t.Context(), &txn); err != nil {
				t.Error(err)
			}
		}
		c.runFor(2 * forgetDelay)
		if left := c.shards[0].View().Decided(); len(left) != 1 || string(left[0].Primary) != "k0" {
			t.Errorf("decisions: %v", left)
		}
	})
}

// Later attempts lock the shards in the order of their numbers, and may never reach the primary.
func TestRepeatedTransactionIsRecognizedDespiteLocks(t *testing.T) {
	for name, txn := range map[string]kv.Transaction{
		"two shards": all(kv.Increment, "k1", "k0"),
		"one shard":  all(kv.Increment, "k0"),
	} {
		run(t, name, func(t *testing.T, c *cluster) {
			c.transact("i", txn)
			other := store.Transaction{
				ID:   store.TransactionID{7},
				Then: []store.Command{{Kind: store.CommandGet, Key: []byte("k0")}},
			}
			c.shards[0].apply(store.Command{Kind: store.CommandPrepare, Key: []byte("x1"), Transaction: &other})
			equal(t, c.transact("i", txn), "replayed")
		})
	}
}

// The primary shard's first reply is lost. The next attempt begins at the other one, which refuses.
func TestRepeatedTransactionAlwaysCallsItsPrimaryShard(t *testing.T) {
	for _, code := range []wire.Code{wire.CodeMemoryQuota, wire.CodeOverloaded, wire.CodeTransactionConflict} {
		run(t, string(code), func(t *testing.T, c *cluster) {
			c.transact("i", all(kv.Increment, "k1", "k0"))
			c.once(store.CommandPrepare, 1, after, lose)
			atPrimary := c.hook
			c.hook = func(s step) error {
				if s.shard == 0 {
					return wire.Errorf(code, "refused")
				}
				return atPrimary(s)
			}
			equal(t, c.transact("i", all(kv.Increment, "k1", "k0")), "replayed")
		})
	}
}

// A leader that has no memory for a new writer or idempotency key refuses already the prepare. That
// is no conflict, so further attempts are useless, and the client must learn the reason.
func TestPrepareWithoutMemoryForRetriesIsNoConflict(t *testing.T) {
	for _, code := range []store.Code{store.WritersFull, store.IdempotencyFull} {
		refused := new(participant)
		refused.applied.Result.Code = code
		_, err := decide([]*participant{refused})
		if ended, ok := errors.AsType[*replayedError](err); !ok || ended.result.Code != code {
			t.Errorf("a prepare with the result %v ends the attempt with: %v", code, err)
		}
	}
}
