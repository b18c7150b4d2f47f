package txn

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

const (
	// abandonedAge is the age at which a shard's leader takes over a lock or decision.
	abandonedAge = time.Second
	// inheritedLockAge is that age for a lock from before the leader's term. The failed node
	// may be that of the transaction.
	inheritedLockAge = 100 * time.Millisecond
	repairInterval   = 250 * time.Millisecond
	// repairTimeout bounds one attempt to end a transaction. The next one may find another leader.
	repairTimeout = 2 * time.Second
	// maxRepairs is how many transactions of a repairGroup are ended at once.
	maxRepairs = 16
)

// repairGroup is a group of old transactions that need the same shards. A shard that does not
// answer delays no other groups.
type repairGroup struct {
	holder    wire.Shard // has the locks or decisions; this node leads it
	primary   wire.Shard // decides
	isDecided bool       // holder has the decisions, and the keys may be anywhere
}

// repair tries to end one transaction. If it fails, the transaction is found again.
type repair func(ctx context.Context)

// repairLoop ends transactions whose node has failed: those with locks or decisions in the
// shards that this node leads.
func repairLoop(ctx context.Context, s *steps) {
	var running sync.WaitGroup
	defer running.Wait()
	var busy sync.Map // by repairGroup
	for ctx.Err() == nil {
		for group, repairs := range findRepairs(s) {
			if _, isBusy := busy.LoadOrStore(group, true); isBusy {
				continue
			}
			running.Go(func() {
				defer busy.Delete(group)
				runRepairs(ctx, repairs)
			})
		}
		await.Sleep(ctx, repairInterval)
	}
}

// findRepairs returns what there is to do in the shards that this node leads.
func findRepairs(s *steps) map[repairGroup][]repair {
	found := map[repairGroup][]repair{}
	for _, holder := range s.dir.Locals() {
		local := holder.Local
		if !local.Leading() {
			continue
		}
		for _, t := range oldLocks(local) {
			primary, err := s.dir.Routing().ShardOf(t.primary)
			if err != nil {
				continue // the table is not known yet
			}
			group := repairGroup{holder: holder.Shard, primary: primary}
			found[group] = append(found[group], func(ctx context.Context) {
				if d, _, err := s.resolve(ctx, t.id, t.primary); err == nil {
					_, _ = s.finish(ctx, t.id, d, t.keys)
				}
			})
		}
		for _, d := range local.View().Decided() {
			if local.Age(d.Since) < abandonedAge {
				continue
			}
			group := repairGroup{holder: holder.Shard, primary: holder.Shard, isDecided: true}
			found[group] = append(found[group], func(ctx context.Context) {
				if _, err := s.finish(ctx, d.ID, d.Decision, d.Keys); err == nil {
					s.forget(ctx, d.ID, d.Primary)
				}
			})
		}
	}
	return found
}

// lockedTransaction is a transaction with old locks in one shard.
type lockedTransaction struct {
	id      store.TransactionID
	primary []byte
	keys    [][]byte // locked in this shard
}

func oldLocks(local kv.LocalReplica) (old []*lockedTransaction) {
	found := map[store.TransactionID]*lockedTransaction{}
	view := local.View()
	if !view.HasLocks() {
		return nil
	}
	for _, l := range view.Locks() {
		limit := abandonedAge
		if l.Since <= view.ElapsedBeforeTerm() {
			limit = inheritedLockAge
		}
		if local.Age(l.Since) < limit {
			continue
		}
		if found[l.ID] == nil {
			found[l.ID] = &lockedTransaction{id: l.ID, primary: l.Primary}
			old = append(old, found[l.ID])
		}
		found[l.ID].keys = append(found[l.ID].keys, l.Key)
	}
	return old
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
