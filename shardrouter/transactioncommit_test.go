package shardrouter_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

const putOthers = `{"then":[{"op":"put","key":"other-b","value":"x"},{"op":"put","key":"other-a","value":"x"}]}`

// runCommittingShards is runMachineShards with a router that knows that the first shard takes
// commits. hook is called before and after each further step, in both shards.
func runCommittingShards(t *testing.T, hook func(shards [2]*machineShard, base string, isBefore bool, step store.Command)) ([2]*machineShard, string) {
	shards, base := runMachineShards(t)
	var isReady atomic.Bool
	call := func(isBefore bool) func(store.Command) {
		return func(step store.Command) {
			if isReady.Load() {
				hook(shards, base, isBefore, step)
			}
		}
	}
	for _, s := range shards {
		s.before, s.after = call(true), call(false)
	}
	shards[0].takesCommit.Store(true)
	(&cluster{}).transact(t, base, putOthers)
	isReady.Store(true)
	return shards, base
}

// TestCommitGivesTheResultsOfOtherTransactions: the home shard needs a second entry only if the
// transaction is refused or repeated.
func TestCommitGivesTheResultsOfOtherTransactions(t *testing.T) {
	memnet.Test(t, testCommitGivesTheResultsOfOtherTransactions)
}

func testCommitGivesTheResultsOfOtherTransactions(t *testing.T) {
	var decisions atomic.Int32
	shards, base := runCommittingShards(t, func(_ [2]*machineShard, _ string, isBefore bool, step store.Command) {
		if isBefore && (step.Kind == store.CommandDecide || step.Kind == store.CommandPrepare && len(step.Transaction.Keys) > 0) {
			decisions.Add(1)
		}
	})
	const orElse = `"then":[{"op":"delete","key":"b"},{"op":"delete","key":"a"}],"else":[{"op":"get","key":"b"},{"op":"increment","key":"a"}]}`
	for _, c := range []struct {
		name, body, idempotencyKey string
		want                       string // status; value and revision of each result
		isOneEntry                 bool
	}{
		{"then", incrementBoth, "i", "200 1@2 1@2", true},
		{"repeated", incrementBoth, "i", "200", false},
		{"another one under the same key", `{"then":[{"op":"delete","key":"b"},{"op":"delete","key":"a"}]}`, "i", "422", false},
		{"false at home", `{"compare":[{"key":"b","value":"7"},{"key":"a","present":true}],` + orElse, "", "200 1@2 2@3", true},
		{"false elsewhere", `{"compare":[{"key":"b","present":true},{"key":"a","value":"7"}],` + orElse, "", "200 1@2 3@4", true},
		{"no number at home", `{"then":[{"op":"increment","key":"other-b"},{"op":"increment","key":"a"}]}`, "j", "409", false},
		{"no number elsewhere", `{"then":[{"op":"increment","key":"b"},{"op":"increment","key":"other-a"}]}`, "", "409", false},
		{"a refusal is not stored", incrementBoth, "j", "200 2@3 4@5", true},
	} {
		decisions.Store(0)
		var header []string
		if c.idempotencyKey != "" {
			header = []string{"Idempotency-Key", c.idempotencyKey}
		}
		r, done := (&cluster{}).transact(t, base, c.body, header...)
		got := fmt.Sprint(r.status)
		for _, o := range done.Results {
			got += fmt.Sprintf(" %s@%d", o.Value, o.Revision)
		}
		if isOneEntry := decisions.Load() == 0; got != c.want || isOneEntry != c.isOneEntry {
			t.Errorf("%s: %s, want %s; in one entry: %t; %s", c.name, got, c.want, isOneEntry, r.body)
		}
		if shards[0].machine.View().HasLocks() || shards[1].machine.View().HasLocks() {
			t.Fatalf("%s: locks are left", c.name)
		}
	}
	shards[0].takesCommit.Store(false)
	if r, _ := (&cluster{}).transact(t, base, incrementBoth); r.status != http.StatusOK || shards[0].value("b") != "3" {
		t.Errorf("with a leader of an older release: %d %s", r.status, r.body)
	}
}

// TestCommitCountsTheReadsOfAllShards against the limit.
func TestCommitCountsTheReadsOfAllShards(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		shards, base := runCommittingShards(t, func([2]*machineShard, string, bool, store.Command) {})
		shards[0].apply(store.Command{Kind: store.CommandPut, Key: []byte("b"), Value: make([]byte, store.MaxTransactionReads)})
		r, _ := (&cluster{}).transact(t, base, `{"then":[{"op":"get","key":"b"},{"op":"get","key":"other-a"}]}`)
		if r.status != http.StatusRequestEntityTooLarge {
			t.Errorf("status %d", r.status)
		}
	})
}

// TestLateCommitIsRefused: others abort a transaction before its router has sent the commit. The
// router must begin again, also if the home shard has forgotten the abort since.
func TestLateCommitIsRefused(t *testing.T) {
	for name, late := range map[string]time.Duration{"the abort is known": 0, "the abort is forgotten": 10 * time.Minute} {
		memnet.Run(t, name, func(t *testing.T) {
			var isAborted atomic.Bool
			shards, base := runCommittingShards(t, func(shards [2]*machineShard, base string, isBefore bool, step store.Command) {
				if isBefore || step.Kind != store.CommandPrepare || isAborted.Swap(true) {
					return
				}
				end(shards, step.Transaction.ID)
				shards[0].mu.Lock()
				shards[0].now += uint64(late.Milliseconds())
				shards[0].mu.Unlock()
				// This one removes old aborts, and tells the router a later deadline.
				(&cluster{}).transact(t, base, putOthers)
			})
			r, _ := (&cluster{}).transact(t, base, incrementBoth)
			if b, a := shards[0].value("b"), shards[1].value("a"); r.status != http.StatusOK || b != "1" || a != "1" {
				t.Errorf("%d %s; the keys are %q and %q, want 1", r.status, r.body, b, a)
			}
		})
	}
}

// TestCommitWithoutReplyIsUnknown, and is executed in all shards or in none.
func TestCommitWithoutReplyIsUnknown(t *testing.T) {
	for want, isRequestLost := range map[string]bool{"": true, "1": false} {
		memnet.Run(t, fmt.Sprint("request lost: ", isRequestLost), func(t *testing.T) {
			lost := make(chan store.TransactionID, 1)
			shards, base := runCommittingShards(t, func(_ [2]*machineShard, _ string, isBefore bool, step store.Command) {
				if step.Kind == store.CommandCommit && isBefore == isRequestLost && len(lost) == 0 {
					lost <- step.Transaction.ID
					panic(http.ErrAbortHandler)
				}
			})
			r, _ := (&cluster{}).transact(t, base, incrementBoth)
			end(shards, <-lost)
			if b, a := shards[0].value("b"), shards[1].value("a"); r.header.Get(wire.HeaderOutcome) != "unknown" || b != want || a != want {
				t.Errorf("%d %s; the keys are %q and %q, want %q", r.status, r.body, b, a, want)
			}
		})
	}
}

// TestCommitNeedsAllMembers: a shard takes commits only while all its members are known to read
// them.
func TestCommitNeedsAllMembers(t *testing.T) { memnet.Test(t, testCommitNeedsAllMembers) }

func testCommitNeedsAllMembers(t *testing.T) {
	c := memoryCluster(t, 2, 3)
	home := c.leader(t, 'b'%2).Replicas().All()[0]
	eventually(t, "a transaction to take one entry in its home shard", func() error {
		before := home.Controller().View().Index()
		if r, _ := c.transact(t, c.front(), incrementBoth); r.status != http.StatusOK {
			t.Fatalf("%d %s", r.status, r.body)
		}
		if entries := home.Controller().View().Index() - before; entries != 1 {
			return fmt.Errorf("it took %d", entries)
		}
		return nil
	})
	if err := home.Controller().ChangeMember(t.Context(), controller.AddLearner, "unknown~a", home.Controller().View().Configuration().Index); err != nil {
		t.Fatal(err)
	}
	commit := store.Transaction{ID: store.TransactionID{1}, Deadline: home.Controller().View().CommitDeadline()}
	if _, err := home.Transact(t.Context(), store.Command{Kind: store.CommandCommit, Key: []byte("b"), Transaction: &commit}, false); err == nil || !strings.Contains(err.Error(), "not all members") {
		t.Errorf("with a member that has not answered: %v", err)
	}
}

// Later attempts lock the shards in the order of their numbers, and may never reach the home shard.
func TestRepeatedTransactionIsRecognizedDespiteLocks(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const homeInSecondShard = `{"then":[{"op":"increment","key":"a"},{"op":"increment","key":"b"}]}`
		shards, base := runMachineShards(t)
		shards[1].takesCommit.Store(true)
		(&cluster{}).transact(t, base, homeInSecondShard, "Idempotency-Key", "i")
		other := store.Transaction{ID: store.TransactionID{7}, Then: []store.Command{{Kind: store.CommandGet, Key: []byte("b")}}}
		shards[0].apply(store.Command{Kind: store.CommandPrepare, Key: []byte("other-a"), Transaction: &other})
		if r, done := (&cluster{}).transact(t, base, homeInSecondShard, "Idempotency-Key", "i"); !done.Replayed {
			t.Errorf("%d %s", r.status, r.body)
		}
	})
}

func TestRepeatedTransactionInOneShardIsRecognizedDespiteLocks(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const incrementOne = `{"then":[{"op":"increment","key":"b"}]}`
		shards, base := runMachineShards(t)
		(&cluster{}).transact(t, base, incrementOne, "Idempotency-Key", "i")
		other := store.Transaction{ID: store.TransactionID{7}, Then: []store.Command{{Kind: store.CommandGet, Key: []byte("b")}}}
		shards[0].apply(store.Command{Kind: store.CommandPrepare, Key: []byte("other-a"), Transaction: &other})
		if r, done := (&cluster{}).transact(t, base, incrementOne, "Idempotency-Key", "i"); !done.Replayed {
			t.Errorf("%d %s", r.status, r.body)
		}
	})
}
