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

// commitLastAgent makes an attempt that needs only one log entry in the primary shard: the others
// lock their keys, and then the primary shard commits. A commit that is refused has changed
// nothing. Then the primary shard locks its keys, too, and the attempt goes on like any other.
func (t *transaction) commitLastAgent(ctx context.Context, participants []*participant, deadline uint64) (kv.TransactionReply, error) {
	primary, others := participants[0], participants[1:]
	t.lockAtOnce(ctx, others)
	// If keys are locked, only "prepare" at the primary shard finds out that it was executed
	// before.
	mayBeRepeated := t.request.IdempotencyKey != ""
	if !mayBeRepeated && slices.ContainsFunc(others, func(p *participant) bool { return p.applied.Result.Code == store.Locked }) {
		return t.decideAndFinish(ctx, participants, others)
	}
	if commit, isPossible := commitOf(primary, others, deadline); isPossible {
		primary.applied, primary.err = t.steps.propose(ctx, primary.shard, t.command(store.CommandCommit, commit), kv.FailAtLocks)
		switch result := primary.applied.Result; {
		case result.Code.Applied() && result.Transaction != nil:
			primary.hasCommitted = true
			return t.finish(ctx, participants, result.Transaction.Decision), nil
		case primary.err != nil && wire.AsError(primary.err).Outcome() != wire.NotApplied:
			return kv.TransactionReply{}, primary.err // whoever meets the locks finds out
		case primary.endsAttempt(mayBeRepeated):
			return t.decideAndFinish(ctx, participants, participants)
		}
	}
	t.lockAtOnce(ctx, participants[:1])
	return t.decideAndFinish(ctx, participants, participants)
}

// endsAttempt reports whether the refusal of a commit ends the attempt. After Aborted it must:
// the other shards may have given up their locks.
func (p *participant) endsAttempt(mayBeRepeated bool) bool {
	return p.err != nil || p.applied.Result.Code == store.Aborted || p.applied.Result.Code == store.Locked && !mayBeRepeated
}

// commitOf returns what the primary shard needs to commit. That is possible if the others have
// locked their keys, and can execute both lists.
func commitOf(primary *participant, others []*participant, deadline uint64) (commit store.Transaction, isPossible bool) {
	commit = primary.Transaction
	commit.Decision, commit.Deadline = store.ExecuteThen, deadline
	read := 0
	for _, p := range others {
		found := p.applied.Result.Transaction
		if found == nil || refusedOperation(p.Then, found.Then) != nil || refusedOperation(p.Else, found.Else) != nil {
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

// commitDeadlines has the kv.Applied.CommitDeadline of each shard's last reply.
type commitDeadlines struct{ byShard sync.Map }

type commitDeadline struct {
	at      uint64 // time of the shard's state machine
	learned time.Time
}

// deadlineUse is how long a deadline is used. An older one is safe, but it may have passed, which
// would cost an attempt.
const deadlineUse = 5 * time.Minute

// get returns 0 if no recent deadline is known.
func (d *commitDeadlines) get(shard wire.Shard) uint64 {
	stored, _ := d.byShard.Load(shard)
	if deadline, is := stored.(commitDeadline); is && time.Since(deadline.learned) < deadlineUse {
		return deadline.at
	}
	return 0
}

func (d *commitDeadlines) set(shard wire.Shard, at uint64) {
	d.byShard.Store(shard, commitDeadline{at, time.Now()})
}
