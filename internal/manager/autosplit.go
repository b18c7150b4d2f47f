package manager

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/store"
)

// SplitLimits say which shards a node splits by itself while it leads shard 0.
type SplitLimits struct {
	Bytes int64         // 0: by the capacity of the nodes
	Load  int64         // operations per second
	After time.Duration // how long that load must last
}

// splitShownFor is how long the plan names a split that the cluster has begun.
const splitShownFor = 15 * time.Minute

// autoSplitter begins the splits that placement.NextSplit calls for.
type autoSplitter struct {
	divide  func(ctx context.Context, split placement.Split) (store.Split, error)
	shards  Shards
	limits  SplitLimits
	timeout time.Duration
	log     *slog.Logger

	busy outages // by shard: its load is at the limit or above

	mu       sync.Mutex
	attempts []splitAttempt // the oldest first
}

// splitAttempt is a split that has begun, or that would not have helped.
type splitAttempt struct {
	placement.Split
	at       time.Time
	newShard wire.Shard
	refusal  string
}

// noteLoads must be called in each pass. It adds to the shards what only time can tell.
func (a *autoSplitter) noteLoads(o *observation, loads *loads, now time.Time) {
	for i := range o.cluster.Shards {
		s := &o.cluster.Shards[i]
		isCalm := loads.of(s.Number) < a.limits.Load || isSplitting(o.table, s.Number)
		s.BusyFor = a.busy.note(fmt.Sprint(s.Number), isCalm, now)
		for _, earlier := range a.recent(now) {
			if earlier.Shard == s.Number && earlier.refusal != "" && now.Sub(earlier.at) < a.limits.After {
				s.NotBySize, s.NotByLoad = s.NotBySize || !earlier.ByLoad, s.NotByLoad || earlier.ByLoad
			}
		}
	}
}

// splitIfNeeded begins at most one split.
func (a *autoSplitter) splitIfNeeded(ctx context.Context, o observation) {
	if !o.table.Settings.AutoSplit || len(o.table.Splits) > 0 || !o.allReplicasServe() {
		return
	}
	wanted, found := placement.NextSplit(o.cluster, placement.SplitLimits{Bytes: a.limits.Bytes, Load: a.limits.Load, After: a.limits.After, Shards: store.MaxShards})
	if !found {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	split, err := a.divide(ctx, wanted)
	if err != nil && wire.AsError(err).Code == wire.CodeConflict {
		a.log.Info("a shard is not split, because that would not help", "shard", wanted.Shard, "reason", wanted.Reason, "refusal", wire.AsError(err).Detail)
		a.remember(splitAttempt{Split: wanted, at: time.Now(), refusal: wire.AsError(err).Detail})
		return
	}
	if err == nil {
		split.Epoch = store.Epoch(o.table.Epoch)
		split, err = changeSplit(ctx, a.shards, 0, store.CommandPlanAutomaticSplit, split)
	}
	if err != nil {
		a.log.Info("an automatic split was not confirmed", "shard", wanted.Shard, "reason", wanted.Reason, "outcome", wire.AsError(err).Outcome(), "error", err)
		return
	}
	a.log.Info("splitting a shard automatically", "shard", wanted.Shard, "new_shard", split.NewShard, "reason", wanted.Reason)
	a.remember(splitAttempt{Split: wanted, at: time.Now(), newShard: split.NewShard})
	a.busy.note(fmt.Sprint(wanted.Shard), true, time.Now()) // the split may end between two passes
}

// allReplicasServe reports whether each shard has a leader, and each voter is ready.
func (o *observation) allReplicasServe() bool {
	return !slices.ContainsFunc(o.shards, func(shard wire.Shard) bool {
		leader, isLed := o.leaders[shard]
		return !isLed || slices.ContainsFunc(leader.Configuration.Voters, func(id string) bool { return !o.isReady(shard, id) })
	})
}

// remember replaces an earlier refusal of the same split.
func (a *autoSplitter) remember(attempt splitAttempt) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.attempts = append(slices.DeleteFunc(a.attempts, func(old splitAttempt) bool {
		return old.refusal != "" && old.Shard == attempt.Shard && old.ByLoad == attempt.ByLoad
	}), attempt)
}

// recent forgets attempts that are old. A refusal stays until it would have been repeated.
func (a *autoSplitter) recent(now time.Time) []splitAttempt {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.attempts = slices.DeleteFunc(a.attempts, func(old splitAttempt) bool {
		if old.refusal != "" {
			return now.Sub(old.at) > 2*a.limits.After
		}
		return now.Sub(old.at) > splitShownFor
	})
	return slices.Clone(a.attempts)
}

// describe lists the recent attempts for the plan.
func (a *autoSplitter) describe(now time.Time) (all []wire.AutomaticSplit) {
	for _, s := range a.recent(now) {
		all = append(all, wire.AutomaticSplit{Shard: s.Shard, NewShard: s.newShard, Reason: s.Reason, Refusal: s.refusal, Seconds: now.Sub(s.at).Seconds()})
	}
	return all
}
