package txn

import (
	"context"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// readsWithoutLocks reports whether the next attempt only reads views (rule R3).
func (t *transaction) readsWithoutLocks() bool {
	if t.request.NoLocks {
		return true
	}
	return t.request.OnlyReads() && !t.request.IsRepeatable() && !t.hadConflict
}

// readWithoutLocks makes one attempt at a transaction that only reads. It is a double collect: if
// the second reads of all shards find no change, the first reads show the moment between the two.
func (t *transaction) readWithoutLocks(ctx context.Context, participants []*participant) (kv.TransactionReply, error) {
	first, err := t.inspect(ctx, participants, nil)
	if err != nil {
		return kv.TransactionReply{}, err
	}
	for i, p := range participants {
		p.applied = kv.Applied{Result: first[i].Result, Receipt: first[i].Receipt}
	}
	decision, err := decide(participants)
	if err != nil {
		return kv.TransactionReply{}, err
	}
	if len(participants) > 1 || first[0].Locked {
		second, err := t.inspect(ctx, participants, first)
		if err != nil {
			return kv.TransactionReply{}, err
		}
		if !slices.EqualFunc(first, second, isUnchanged) {
			return kv.TransactionReply{}, errKeysChanged()
		}
	}
	return t.reply(t.merge(participants, decision, finishedKeys{})), nil
}

// inspect reads all shards at the same time. earlier is nil in the first round.
func (t *transaction) inspect(
	ctx context.Context, participants []*participant, earlier []kv.Inspected,
) ([]kv.Inspected, error) {
	found := make([]kv.Inspected, len(participants))
	memory := roundMemory{reserveTotal: t.request.Reserve, valueBytes: make([]int64, len(participants))}
	err := await.All(participants, func(i int, p *participant) error {
		var since *store.Revision
		if earlier != nil {
			since = &earlier[i].Revision
		}
		reserve := func(valueBytes int64) error { return memory.reserve(i, valueBytes) }
		return t.steps.shards.Read(ctx, p.shard, func(ctx context.Context, to kv.Target) (err error) {
			ctx, cancel := context.WithTimeout(ctx, t.steps.readAttempt)
			defer cancel()
			found[i], err = to.Replica.Inspect(ctx, &p.Transaction, since, reserve)
			return err
		})
	})
	if err != nil {
		return nil, kv.ReadError(err)
	}
	return found, nil
}

// roundMemory adds up the sizes of the values that the concurrent reads of one round return.
type roundMemory struct {
	mu           sync.Mutex
	reserveTotal kv.Reserve // may be nil
	valueBytes   []int64    // for each participant; a repeated read replaces the earlier size
}

func (m *roundMemory) reserve(participant int, valueBytes int64) error {
	if m.reserveTotal == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.valueBytes[participant] = valueBytes
	var total int64
	for _, n := range m.valueBytes {
		total += n
	}
	return m.reserveTotal(total)
}

// isUnchanged reports whether two reads of one shard found the same rows. A row that has reached
// its deadline may be hidden without being removed yet, which Changed does not report. So
// isUnchanged also compares the earliest deadline of the rows that were found, which differs in
// that case.
func isUnchanged(first, second kv.Inspected) bool {
	before, after := first.Result.Transaction, second.Result.Transaction
	return !second.Changed && after != nil && before.FirstDeadline == after.FirstDeadline
}

func errKeysChanged() error {
	return wire.Errorf(wire.CodeTransactionConflict,
		"the keys changed at each attempt to read them at one moment: try again, read fewer keys, "+
			"or use a token that may write these keys, for which they are locked")
}
