package commitlog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/model"
	"github.com/kvorum/kvorum/store"
)

// CheckSplits checks the splits in the logs of all shards, which must be ordered by number. Shard 0
// must have planned each split that was executed, so that no shard is created twice. The slot table
// may name a new owner only if the split was executed.
func CheckSplits(shards []*Replay) error {
	var planned map[wire.Shard]store.Split
	executed := map[wire.Shard]bool{}
	for _, r := range shards {
		if r.Final.Table != nil {
			planned = r.Final.Table.Splits
		}
		for _, part := range sortedValues(r.SplitSnapshots) {
			shard := part.First.Identity.Shard
			executed[shard] = true
			plan := planned[shard]
			if plan.Parent != r.Shard || plan.Buckets != part.Buckets || plan.Epoch != part.First.Epoch {
				return fmt.Errorf("shard %d, entry %d: slots %s go to shard %d in epoch %d; shard 0 has planned %+v",
					r.Shard, part.Index, part.Buckets, shard, part.First.Epoch, plan)
			}
		}
	}
	for _, plan := range sortedValues(planned) {
		if plan.State != store.SplitPlanned && !executed[plan.NewShard] {
			return fmt.Errorf("the slot table gives slots to shard %d, and shard %d has not handed them over",
				plan.NewShard, plan.Parent)
		}
	}
	return nil
}

// transaction is what all logs say about one attempt of a transaction across shards.
type transaction struct {
	decisions []model.Decision
	unlocks   []model.Unlock
	// held maps each key that was prepared or committed to whether the comparisons of that command
	// held.
	held map[string]bool
}

// CheckTransactions checks the transactions in the logs of all shards, which must be ordered by
// number. Only the first decision of a transaction may execute it. That decision requires that all
// keys were prepared, and must agree with the comparisons. Each key must get the write that the
// decision selects, and only once.
func CheckTransactions(shards []*Replay) error {
	all := transactions{}
	for _, r := range shards {
		for i := range r.Steps {
			all.add(&r.Steps[i])
		}
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if err := cmp.Or(all[id].checkDecision(), all[id].checkWrites()); err != nil {
			return fmt.Errorf("transaction %x: %w", id, err)
		}
	}
	return nil
}

// transactions maps transaction ids to transactions.
type transactions map[string]*transaction

func (all transactions) get(id store.TransactionID) *transaction {
	if all[string(id[:])] == nil {
		all[string(id[:])] = &transaction{held: map[string]bool{}}
	}
	return all[string(id[:])]
}

func (all transactions) add(step *Step) {
	for _, d := range step.Decided {
		t := all.get(d.ID)
		t.decisions = append(t.decisions, d)
	}
	for _, u := range step.Unlocked {
		t := all.get(u.ID)
		t.unlocks = append(t.unlocks, u)
	}
	for i, c := range step.Commands {
		found := step.Results[i].Transaction
		if (c.Kind != store.CommandPrepare && c.Kind != store.CommandCommit) || found == nil ||
			found.Decision == store.Abort {
			continue
		}
		t := all.get(c.Transaction.ID)
		for _, key := range model.UsedKeys(c.Transaction) {
			if _, isRepeated := t.held[string(key)]; !isRepeated {
				t.held[string(key)] = found.Holds
			}
		}
	}
}

// decision returns the first decision, which is the only one that counts.
func (t *transaction) decision() store.Decision {
	if len(t.decisions) == 0 {
		return store.Undecided
	}
	return t.decisions[0].Decision
}

func (t *transaction) checkDecision() error {
	for i, d := range t.decisions {
		if d.Decision == store.Abort { // a repair may also store an abort after the transaction has ended
			continue
		}
		if i > 0 {
			return fmt.Errorf("it is decided twice: %s, and later %s",
				decisionName(t.decision()), decisionName(d.Decision))
		}
		allHeld := true
		for _, key := range d.Keys {
			held, isPrepared := t.held[string(key)]
			if !isPrepared {
				return fmt.Errorf("the decision is %s, and key %q was not prepared", decisionName(d.Decision), key)
			}
			allHeld = allHeld && held
		}
		if allHeld != (d.Decision == store.ExecuteThen) {
			return fmt.Errorf("the decision is %s for the keys %q; all comparisons held: %t",
				decisionName(d.Decision), d.Keys, allHeld)
		}
	}
	return nil
}

func (t *transaction) checkWrites() error {
	finished := map[string]bool{}
	for _, u := range t.unlocks {
		switch write := u.Writes[u.Decision]; {
		case finished[string(u.Key)] && write != nil:
			return fmt.Errorf("key %q is written after it was finished", u.Key)
		case !finished[string(u.Key)] && write != u.Writes[t.decision()]:
			return fmt.Errorf("the decision is %s, and key %q is finished with %s",
				decisionName(t.decision()), u.Key, decisionName(u.Decision))
		}
		finished[string(u.Key)] = true
	}
	return nil
}

// CheckForgetting checks that a decision is kept until all its writes are in the logs. Otherwise a
// shard that asks for the decision would not find it, and would lose its write. The shards must be
// ordered by number. proposed returns the time at which an entry was first sent, on a clock that
// all shards share.
func CheckForgetting(shards []*Replay, proposed func(shard wire.Shard, index uint64) int64) error {
	decided, forgotten := map[store.TransactionID]bool{}, map[store.TransactionID]int64{}
	for _, r := range shards {
		for _, step := range r.Steps {
			for i, c := range step.Commands {
				if c.Kind == store.CommandForget && step.Results[i].Code == store.OK && decided[c.Transaction.ID] {
					forgotten[c.Transaction.ID], decided[c.Transaction.ID] = proposed(r.Shard, step.Index), false
				}
			}
			for _, d := range step.Decided {
				decided[d.ID] = d.Decision != store.Abort
			}
		}
	}
	for _, r := range shards {
		for _, step := range r.Steps {
			for _, u := range step.Unlocked {
				if at, is := forgotten[u.ID]; is && u.Writes[u.Decision] != nil && at < proposed(r.Shard, step.Index) {
					return fmt.Errorf(
						"transaction %x: its decision was removed before shard %d wrote key %q in entry %d",
						u.ID, r.Shard, u.Key, step.Index)
				}
			}
		}
	}
	return nil
}

func decisionName(d store.Decision) string {
	return map[store.Decision]string{
		store.Undecided:   "none",
		store.ExecuteThen: `"then"`,
		store.ExecuteElse: `"else"`,
		store.Abort:       `"abort"`,
	}[d]
}
