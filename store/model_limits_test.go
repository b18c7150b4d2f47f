package store_test

import (
	"bytes"
	"fmt"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	"github.com/kvorum/kvorum/internal/testkit/randomtest"
	"github.com/kvorum/kvorum/store"
)

// This file has the steps of TestMachineAgainstModel that give an entry as much work as a limit
// allows, or slightly less or more. Random commands on a few keys never reach these limits.

// bulkPrefix begins the keys of these steps. No other step uses such keys.
const bulkPrefix = "bulk"

// oneOf draws each of the values with the same probability.
func oneOf[T any](t *rapid.T, label string, values ...T) T {
	return values[int(randomtest.Fraction().Draw(t, label)*float64(len(values)))]
}

// amountNear draws an amount of work that ends at the limit of an entry, or next to that limit.
func amountNear(t *rapid.T, limit int) int {
	return oneOf(t, "amount", limit-1, limit, limit, limit+1, limit+1, 2*limit)
}

// reachLimit works on a copy of the shard, so that its many rows do not slow down later steps.
func (r *modelTest) reachLimit(t *rapid.T) {
	c := &modelTest{model: r.model.Clone(), voters: r.voters}
	c.use(t, store.New())
	must(t, "restore", c.machine.Restore(bytes.NewReader(snapshotOf(t, r.machine.View()))))
	// The fixed limits are large, so reaching them takes much more time.
	switch kind := randomtest.Fraction().Draw(t, "limit"); {
	case kind < 0.06:
		c.reachExpiryLimit(t, store.MaxExpirations, oneOf[uint64](t, "expiry limit", 0, store.MaxExpirations+1))
	case kind < 0.12:
		c.reachDeletionLimit(t)
	case kind < 0.15:
		c.reachReadLimit(t)
	default:
		limit := rapid.IntRange(1, 5).Draw(t, "expiry limit")
		c.reachExpiryLimit(t, limit, uint64(limit))
	}
	c.check(t)
}

// applyAfter applies an entry in the current term, after some milliseconds have passed.
func (r *modelTest) applyAfter(t *rapid.T, passed uint64, e store.Entry) {
	before := r.machine.View()
	e.Stopwatch = store.Reading{Term: before.Term(), Elapsed: before.Elapsed() - before.ElapsedBeforeTerm() + passed}
	r.applyStep(t, commitlog.Step{Index: before.Index() + 1, Term: before.Term(), Entry: e})
	r.checkExpiryBounds(t)
}

// bulkPuts returns puts of new keys in several slots. It skips the step if the shard owns too few.
func (r *modelTest) bulkPuts(t *rapid.T, count int) (puts []store.Command) {
	slots := rapid.SliceOfN(rapid.SampledFrom([]byte{'a', 'b', 'c', 0, 0xff}), 3, 7).Draw(t, "slots")
	for n := 0; len(puts) < count; n++ {
		if n > 10*count {
			t.Skip()
		}
		key := append(fmt.Appendf(nil, "%s%05d", bulkPrefix, n), slots[n%len(slots)])
		if r.model.Owned.Has(string(key)) {
			puts = append(puts, store.Command{Kind: store.CommandPut, Key: key})
		}
	}
	return puts
}

// reachExpiryLimit lets about limit rows expire at once, and a few more a second later.
func (r *modelTest) reachExpiryLimit(t *rapid.T, limit int, limitInEntry uint64) {
	due, hasDeadlines := amountNear(t, limit), rapid.Bool().Draw(t, "deadlines")
	puts := r.bulkPuts(t, due+rapid.IntRange(0, 3).Draw(t, "later rows"))
	for i := range puts {
		end := uint64(1000)
		if i >= due {
			end = 2000
		}
		if hasDeadlines {
			puts[i].Deadline = end
		} else {
			puts[i].TTL = end
		}
	}
	r.applyAfter(t, 0, store.Entry{Commands: puts})
	for _, wallClock := range []uint64{1000, oneOf[uint64](t, "wall clock", 999, 1000, 2000), 2000, 2000} {
		passed := oneOf[uint64](t, "passed", 1000, 1000, 0)
		r.applyAfter(t, passed, store.Entry{Time: wallClock, ExpiryLimit: limitInEntry})
	}
}

// reachDeletionLimit deletes a prefix piece by piece, as a router does.
func (r *modelTest) reachDeletionLimit(t *rapid.T) {
	r.applyAfter(t, 0, store.Entry{Commands: r.bulkPuts(t, amountNear(t, store.MaxPrefixDeletions))})
	for above, isComplete := "", false; !isComplete; isComplete = above == "" {
		deletion := &store.PrefixDeletion{Prefix: bulkPrefix, Above: above, Buckets: r.machine.View().Buckets()}
		command := store.Command{Kind: store.CommandDeletePrefix, Deletion: deletion}
		r.applyAfter(t, 0, store.Entry{Commands: []store.Command{command}})
		above = r.log[len(r.log)-1].Results[0].LastKey
	}
}

// reachReadLimit reads two large values in transactions.
func (r *modelTest) reachReadLimit(t *rapid.T) {
	const half = store.MaxTransactionReads / 2
	commands := r.bulkPuts(t, 2)
	var gets []store.Command
	for i, size := range []int{half, half + oneOf(t, "excess", 0, 1)} {
		commands[i].Value = make([]byte, size)
		gets = append(gets, store.Command{Kind: store.CommandGet, Key: commands[i].Key})
	}
	for _, kind := range []store.CommandKind{store.CommandTransact, store.CommandPrepare} {
		transaction := &store.Transaction{ID: store.TransactionID{9}, Then: gets}
		commands = append(commands, store.Command{Kind: kind, Key: gets[0].Key, Transaction: transaction})
	}
	r.applyAfter(t, 0, store.Entry{Commands: commands})
}
