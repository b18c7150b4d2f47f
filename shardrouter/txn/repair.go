package txn

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

const (
	// abandonedAge is the age at which a shard's leader considers a lock or decision abandoned by
	// its coordinator, and starts to repair the transaction. The locks of a large transaction get
	// more time; see transferTimeOf.
	abandonedAge = time.Second
	// inheritedLockAge replaces abandonedAge for a lock that was taken before the latest election
	// that this node knows of, in any shard. It is shorter because the previous leader has probably
	// failed, and may also have been the transaction's coordinator.
	inheritedLockAge = 100 * time.Millisecond
	// repairInterval is the time between two searches for abandoned transactions. While this node
	// has locks, the interval is busyRepairInterval.
	repairInterval     = 250 * time.Millisecond
	busyRepairInterval = 50 * time.Millisecond
	// repairTimeout limits one attempt to repair a transaction, so that a later attempt can try a
	// new leader.
	repairTimeout = 2 * time.Second
	// maxRepairs is how many transactions of one repairGroup are repaired concurrently.
	maxRepairs = 16
)

// repairGroup identifies abandoned transactions whose repair involves the same shards. Groups are
// repaired independently, so a shard that does not answer delays only the groups that need it.
type repairGroup struct {
	holder    wire.Shard // the shard that has the locks or decisions; this node leads it
	primary   wire.Shard // the shard of the primary key, which makes the decision
	isDecided bool       // holder has decisions rather than locks; the locked keys may be in any shard
}

// repair tries to complete or abort one transaction. If it fails, a later round of repairLoop finds
// the transaction again.
type repair func(ctx context.Context)

// repairLoop completes or aborts transactions whose coordinator seems to have failed. It finds them
// by their old locks and decisions in the shards that this node leads. timeout is the time after
// which a coordinator gives up.
func repairLoop(ctx context.Context, s *steps, timeout time.Duration) {
	var running sync.WaitGroup
	defer running.Wait()
	var busy sync.Map // the set of repairGroups that are being repaired
	elections := electionWatch{terms: map[wire.Shard]uint64{}}
	for ctx.Err() == nil {
		for group, repairs := range findRepairs(s, elections.sinceLatest(s.dir.Locals()), timeout) {
			if _, isBusy := busy.LoadOrStore(group, true); isBusy {
				continue
			}
			running.Go(func() {
				defer busy.Delete(group)
				runRepairs(ctx, repairs)
			})
		}
		if slices.ContainsFunc(s.dir.Locals(), func(t kv.Target) bool { return t.Local.View().HasLocks() }) {
			await.Sleep(ctx, busyRepairInterval)
		} else {
			await.Sleep(ctx, repairInterval)
		}
	}
}

// electionWatch notices when a shard with a local replica gets a new leader.
type electionWatch struct {
	terms  map[wire.Shard]uint64
	latest time.Time
}

// sinceLatest returns how long ago a call first saw the current term of any of the replicas.
func (w *electionWatch) sinceLatest(locals []kv.Target) time.Duration {
	for _, t := range locals {
		term := t.Local.View().Term()
		if before, known := w.terms[t.Shard]; known && term > before {
			w.latest = time.Now()
		}
		w.terms[t.Shard] = term
	}
	return time.Since(w.latest)
}

// findRepairs returns the repairs needed in the shards that this node leads.
func findRepairs(s *steps, sinceElection, timeout time.Duration) map[repairGroup][]repair {
	found := map[repairGroup][]repair{}
	for _, holder := range s.dir.Locals() {
		local := holder.Local
		if !local.Leading() {
			continue
		}
		for _, t := range oldLocks(local, sinceElection, timeout) {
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

func oldLocks(local kv.LocalReplica, sinceElection, timeout time.Duration) (old []*lockedTransaction) {
	found := map[store.TransactionID]*lockedTransaction{}
	view := local.View()
	if !view.HasLocks() {
		return nil
	}
	for _, l := range view.Locks() {
		age, limit := local.Age(l.Since), abandonedAge+min(transferTimeOf(l.ID), timeout)
		if l.Since <= view.ElapsedBeforeTerm() || age > sinceElection {
			limit = inheritedLockAge
		}
		if age < limit {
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
	semaphore := make(chan struct{}, maxRepairs)
	for _, run := range repairs {
		semaphore <- struct{}{}
		running.Go(func() {
			defer func() { <-semaphore }()
			ctx, cancel := context.WithTimeout(ctx, repairTimeout)
			defer cancel()
			run(ctx)
		})
	}
	running.Wait()
}
