package txn

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/store"
)

// forgetter removes the decisions of finished transactions in the background, so that clients need
// not wait for the removal.
type forgetter struct {
	steps    *steps
	timeout  time.Duration // of a removal
	finished chan finishedTransaction
}

// finishedTransaction is a transaction whose decision nobody needs any more.
type finishedTransaction struct {
	id      store.TransactionID
	primary []byte
}

// maxFinished is the capacity of a forgetter's queue. Decisions that do not fit are removed later,
// by repairLoop.
const maxFinished = 1024

// forgetDelay is how long the forgetter collects transactions, so that the removals of many
// decisions share a log entry. It is far below abandonedAge, so repairLoop does not duplicate the
// work.
const forgetDelay = 100 * time.Millisecond

// add queues the removal of a decision. It never blocks: if the queue is full, it leaves the
// decision to repairLoop.
func (f *forgetter) add(id store.TransactionID, primary []byte) {
	select {
	case f.finished <- finishedTransaction{id, primary}:
	default:
	}
}

// run removes the queued decisions until ctx ends. Each round removes all queued decisions
// concurrently.
func (f *forgetter) run(ctx context.Context) {
	for {
		select {
		case first := <-f.finished:
			if len(f.finished) < maxFinished/8 { // with a longer queue, the batch is large enough without a delay
				await.Sleep(ctx, forgetDelay)
			}
			var forgetting sync.WaitGroup
			forgetting.Go(func() { f.forget(ctx, first) })
			for range len(f.finished) { // cannot block, because this is the only receiver
				t := <-f.finished
				forgetting.Go(func() { f.forget(ctx, t) })
			}
			forgetting.Wait()
		case <-ctx.Done():
			return
		}
	}
}

func (f *forgetter) forget(ctx context.Context, t finishedTransaction) {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	f.steps.forget(ctx, t.id, t.primary)
}
