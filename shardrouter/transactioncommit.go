package shardrouter

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// homeLast makes an attempt that needs only one log entry in the home shard: the others lock their
// keys, and then the home shard commits. A commit that is refused has changed nothing. Then the
// home shard locks its keys, too, and the attempt goes on like any other.
func (t *transaction) homeLast(ctx context.Context, participants []*participant, deadline uint64) (wire.TransactionReply, error) {
	home, others := participants[0], participants[1:]
	t.lockAtOnce(ctx, others)
	// If keys are locked, only "prepare" at the home shard finds out that it was executed before.
	mayBeRepeated := t.request.IdempotencyKey != ""
	if !mayBeRepeated && slices.ContainsFunc(others, func(p *participant) bool { return p.step.Result.Code == store.Locked }) {
		return t.decideAndFinish(ctx, participants, others)
	}
	if commit, isPossible := commitOf(home, others, deadline); isPossible {
		home.step, home.err = t.router.step(ctx, home.shard, t.command(store.CommandCommit, commit))
		switch result := home.step.Result; {
		case result.Code.Applied() && result.Transaction != nil:
			home.hasCommitted = true
			return t.finish(ctx, participants, result.Transaction.Decision), nil
		case home.err != nil && wire.AsError(finalError(home.err)).Outcome() != wire.NotApplied:
			return wire.TransactionReply{}, home.err // whoever meets the locks finds out
		case home.endsAttempt(mayBeRepeated):
			return t.decideAndFinish(ctx, participants, participants)
		}
	}
	t.lockAtOnce(ctx, participants[:1])
	return t.decideAndFinish(ctx, participants, participants)
}

// endsAttempt reports whether the refusal of a commit ends the attempt. After Aborted it must:
// the other shards may have given up their locks.
func (p *participant) endsAttempt(mayBeRepeated bool) bool {
	if p.err != nil { // with CodeInvalidRequest a shard says that it takes no commits
		return wire.AsError(finalError(p.err)).Code != wire.CodeInvalidRequest
	}
	return p.step.Result.Code == store.Aborted || p.step.Result.Code == store.Locked && !mayBeRepeated
}

// commitOf returns what the home shard needs to commit. That is possible if the others have locked
// their keys, and can execute both lists.
func commitOf(home *participant, others []*participant, deadline uint64) (commit store.Transaction, isPossible bool) {
	commit = home.Transaction
	commit.Decision, commit.Deadline = store.ExecuteThen, deadline
	read := 0
	for _, p := range others {
		found := p.step.Result.Transaction
		if found == nil || refusedOperation(p.Then, found.Then) != nil || refusedOperation(p.Else, found.Else) != nil {
			return commit, false
		}
		if !found.Holds {
			commit.Decision = store.ExecuteElse
		}
		read += max(store.ReadBytes(found.Then), store.ReadBytes(found.Else))
	}
	commit.ReadElsewhere = uint32(read)
	return commit, read <= store.MaxTransactionReads
}

// commitDeadlines has the replica.TransactionStep.CommitDeadline of each shard's last reply.
type commitDeadlines struct{ byShard sync.Map }

type commitDeadline struct {
	at      uint64 // time of the shard's machine
	learned time.Time
}

// deadlineUse is how long a deadline is used. An older one is safe, but it may have passed, which
// would cost an attempt.
const deadlineUse = 5 * time.Minute

// get returns 0 if the shard is not known to take commits.
func (d *commitDeadlines) get(shard uint32) uint64 {
	stored, _ := d.byShard.Load(shard)
	if deadline, is := stored.(commitDeadline); is && time.Since(deadline.learned) < deadlineUse {
		return deadline.at
	}
	return 0
}

func (d *commitDeadlines) set(shard uint32, at uint64) {
	d.byShard.Store(shard, commitDeadline{at, time.Now()})
}
