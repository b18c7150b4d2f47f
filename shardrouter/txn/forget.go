package txn

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/store"
)

// forgetter removes the decisions of finished transactions, so that no client waits for that.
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

// maxFinished bounds the transactions that wait in a forgetter. The decisions of others are
// removed later, by repairLoop.
const maxFinished = 1024

// forgetDelay lets the removals of many decisions share a log entry. It is far below
// abandonedAge.
const forgetDelay = 100 * time.Millisecond

// add never blocks.
func (f *forgetter) add(id store.TransactionID, primary []byte) {
	select {
	case f.finished <- finishedTransaction{id, primary}:
	default:
	}
}

// run removes as many decisions at once as wait.
func (f *forgetter) run(ctx context.Context) {
	for {
		select {
		case first := <-f.finished:
			if len(f.finished) < maxFinished/8 { // else they come fast enough
				await.Sleep(ctx, forgetDelay)
			}
			var forgetting sync.WaitGroup
			forgetting.Go(func() { f.forget(ctx, first) })
			for range len(f.finished) { // nobody else receives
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
