package txn

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// commitLastAgent makes an attempt that needs only one log entry in the primary shard: the other
// shards lock their keys, and then the primary shard commits in a single step. A refused commit has
// changed nothing. Unless the refusal ends the attempt, the primary shard then locks its keys too,
// and the attempt continues as an ordinary two-phase commit.
func (t *transaction) commitLastAgent(
	ctx context.Context, participants []*participant, deadline uint64,
) (kv.TransactionReply, error) {
	primary, others := participants[0], participants[1:]
	t.lockAtOnce(ctx, others)
	// With a write id or an idempotency key, this request may repeat a transaction that was already
	// executed. If keys are locked, only a prepare at the primary shard can find that out, so a
	// conflict must not end the attempt early.
	mayBeRepeated := t.request.IsRepeatable()
	if !mayBeRepeated &&
		slices.ContainsFunc(others, func(p *participant) bool { return p.applied.Result.Code == store.Locked }) {
		return t.decideAndFinish(ctx, participants, others)
	}
	if commit, isPossible := commitOf(primary, others, deadline); isPossible {
		commit = t.withKnownResults(commit, others)
		primary.applied, primary.err = t.steps.propose(ctx, primary.shard, t.command(store.CommandCommit, commit),
			kv.FailAtLocks)
		switch result := primary.applied.Result; {
		case result.Code.Applied() && result.Transaction != nil:
			primary.hasCommitted = true
			return t.finish(ctx, participants, result.Transaction.Decision), nil
		case primary.err != nil && wire.AsError(primary.err).Outcome() != wire.NotApplied:
			return kv.TransactionReply{}, primary.err // the outcome is unknown; repairLoop will resolve the locks
		case primary.endsAttempt(mayBeRepeated):
			return t.decideAndFinish(ctx, participants, participants)
		}
	}
	t.lockAtOnce(ctx, participants[:1])
	return t.decideAndFinish(ctx, participants, participants)
}

// endsAttempt reports whether a refused commit ends the attempt, rather than falling back to two
// phases. Aborted must end it, because the other shards may already have released their locks.
func (p *participant) endsAttempt(mayBeRepeated bool) bool {
	return p.err != nil || p.applied.Result.Code == store.Aborted ||
		(p.applied.Result.Code == store.Locked && !mayBeRepeated)
}

// commitOf builds the CommandCommit fields for the primary shard. A commit is possible only if all
// other shards have locked their keys, could execute both Then and Else, and together stay within
// the limit on reads.
func commitOf(
	primary *participant, others []*participant, deadline uint64,
) (commit store.Transaction, isPossible bool) {
	commit = primary.Transaction
	commit.Decision, commit.Deadline = store.ExecuteThen, deadline
	read := 0
	for _, p := range others {
		found := p.applied.Result.Transaction
		if found == nil || refusedOperation(nil, found.Then) != nil || refusedOperation(nil, found.Else) != nil {
			return commit, false
		}
		if !found.Holds {
			commit.Decision = store.ExecuteElse
		}
		commit.FirstDeadlineElsewhere = store.EarlierDeadline(commit.FirstDeadlineElsewhere, found.FirstDeadline)
		read += max(store.ReadBytes(found.Then), store.ReadBytes(found.Else))
	}
	commit.ReadElsewhere = uint32(read)
	return commit, read <= store.MaxTransactionReads
}

// commitDeadlines holds the kv.Applied.CommitDeadline from the latest reply of each shard.
type commitDeadlines struct{ byShard sync.Map }

type commitDeadline struct {
	at      uint64 // time of the shard's state machine
	learned time.Time
}

// deadlineMaxAge is how long a commit deadline is used after it was learned. An older deadline
// would still be safe, but it may have passed, which would waste an attempt.
const deadlineMaxAge = 5 * time.Minute

// get returns 0 if no recent deadline is known.
func (d *commitDeadlines) get(shard wire.Shard) uint64 {
	stored, _ := d.byShard.Load(shard)
	if deadline, is := stored.(commitDeadline); is && time.Since(deadline.learned) < deadlineMaxAge {
		return deadline.at
	}
	return 0
}

func (d *commitDeadlines) set(shard wire.Shard, at uint64) {
	d.byShard.Store(shard, commitDeadline{at, time.Now()})
}
