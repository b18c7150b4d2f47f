package shardrouter

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

const (
	// transactionAge is the age at which a shard's leader takes over a lock or decision.
	transactionAge = time.Second
	// inheritedLockAge is that age for a lock from before the leader's term. The failed node
	// may be that of the transaction.
	inheritedLockAge    = 100 * time.Millisecond
	transactionInterval = 250 * time.Millisecond
	// repairTimeout bounds one attempt to end a transaction. The next one may find another leader.
	repairTimeout = 2 * time.Second
	// maxRepairs is how many transactions of a repairGroup are ended at once.
	maxRepairs = 16
)

// repairGroup is a group of old transactions that need the same shards. A shard that does not
// answer delays no other groups.
type repairGroup struct {
	holder    uint32 // has the locks or decisions; this node leads it
	home      uint32 // decides
	isDecided bool   // holder has the decisions, and the keys may be anywhere
}

// repair tries to end one transaction. If it fails, the transaction is found again.
type repair func(ctx context.Context)

// keepTransactions ends transactions whose node has failed: those with locks or decisions in the
// shards that this node leads.
func (r *Router) keepTransactions(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	var busy sync.Map // by repairGroup
	for ctx.Err() == nil {
		for group, repairs := range r.findRepairs() {
			if _, isBusy := busy.LoadOrStore(group, true); isBusy {
				continue
			}
			running.Go(func() {
				defer busy.Delete(group)
				runRepairs(ctx, repairs)
			})
		}
		sleep(ctx, transactionInterval)
	}
}

// findRepairs returns what there is to do in the shards that this node leads.
func (r *Router) findRepairs() map[repairGroup][]repair {
	found := map[repairGroup][]repair{}
	for _, local := range r.locals() {
		c := local.Controller()
		if !c.Leading() {
			continue
		}
		for _, t := range oldLocks(c) {
			home, err := r.routing().shardOf(t.home)
			if err != nil {
				continue // the table is not known yet
			}
			group := repairGroup{holder: c.Shard(), home: home}
			found[group] = append(found[group], func(ctx context.Context) {
				if d, _, err := r.resolveTransaction(ctx, t.id, t.home); err == nil {
					_, _ = r.finishTransaction(ctx, t.id, d, t.keys)
				}
			})
		}
		for _, d := range c.View().Decided() {
			if c.Age(d.Since) < transactionAge {
				continue
			}
			group := repairGroup{holder: c.Shard(), home: c.Shard(), isDecided: true}
			found[group] = append(found[group], func(ctx context.Context) {
				if _, err := r.finishTransaction(ctx, d.ID, d.Decision, d.Keys); err == nil {
					r.forget(ctx, d.ID, d.Primary)
				}
			})
		}
	}
	return found
}

// lockedTransaction is a transaction with old locks in one shard.
type lockedTransaction struct {
	id   store.TransactionID
	home []byte
	keys [][]byte // locked in this shard
}

func oldLocks(c *controller.Controller) map[store.TransactionID]*lockedTransaction {
	found := map[store.TransactionID]*lockedTransaction{}
	view := c.View()
	if !view.HasLocks() {
		return found
	}
	for _, l := range view.Locks() {
		limit := transactionAge
		if l.Since <= view.ElapsedBeforeTerm() {
			limit = inheritedLockAge
		}
		if c.Age(l.Since) < limit {
			continue
		}
		if found[l.ID] == nil {
			found[l.ID] = &lockedTransaction{id: l.ID, home: l.Primary}
		}
		found[l.ID].keys = append(found[l.ID].keys, l.Key)
	}
	return found
}

// runRepairs ends the transactions of one group, up to maxRepairs at once.
func runRepairs(ctx context.Context, repairs []repair) {
	var running sync.WaitGroup
	places := make(chan struct{}, maxRepairs)
	for _, run := range repairs {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			ctx, cancel := context.WithTimeout(ctx, repairTimeout)
			defer cancel()
			run(ctx)
		})
	}
	running.Wait()
}

// finishedTransaction is a transaction whose decision nobody needs any more.
type finishedTransaction struct {
	id   store.TransactionID
	home []byte
}

// maxFinished bounds the transactions that wait for forgetFinished. The decisions of others are
// removed later, by keepTransactions.
const maxFinished = 1024

// forgetDelay lets the removals of many decisions share a log entry. It is far below
// transactionAge.
const forgetDelay = 100 * time.Millisecond

// forgetLater has a decision removed, without keeping the client waiting.
func (r *Router) forgetLater(id store.TransactionID, home []byte) {
	select {
	case r.finished <- finishedTransaction{id, home}:
	default:
	}
}

// forgetFinished removes the decisions of finished transactions, as many at once as wait.
func (r *Router) forgetFinished(ctx context.Context) {
	for {
		select {
		case first := <-r.finished:
			if len(r.finished) < maxFinished/8 { // else they come fast enough
				sleep(ctx, forgetDelay)
			}
			var forgetting sync.WaitGroup
			forgetting.Go(func() { r.forget(ctx, first.id, first.home) })
			for range len(r.finished) { // nobody else receives
				t := <-r.finished
				forgetting.Go(func() { r.forget(ctx, t.id, t.home) })
			}
			forgetting.Wait()
		case <-ctx.Done():
			return
		}
	}
}

func (r *Router) forget(ctx context.Context, id store.TransactionID, home []byte) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	// if it fails, keepTransactions finds it
	_, _ = r.stepAtKey(ctx, home, store.Command{Kind: store.CommandForget, Key: home, Transaction: &store.Transaction{ID: id}})
}
