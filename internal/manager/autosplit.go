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

// SplitLimits say which shards are split automatically. The limits of the node that leads shard 0
// apply.
type SplitLimits struct {
	Bytes int64         // 0 means that the limit is derived from the capacity of the nodes
	Load  int64         // operations per second
	After time.Duration // how long that load must last
}

// splitShownFor is how long an automatic split stays listed in the plan after it has started.
const splitShownFor = 15 * time.Minute

// autoSplitter begins the splits that placement.NextSplit calls for.
type autoSplitter struct {
	divide  func(ctx context.Context, split placement.Split) (store.Split, error)
	shards  Shards
	limits  SplitLimits
	timeout time.Duration
	log     *slog.Logger

	busy outages // by shard: how long its load has been at or above the limit

	mu       sync.Mutex
	attempts []splitAttempt // the oldest first
}

// splitAttempt records an automatic split that was started, or that was refused because it would
// not have helped.
type splitAttempt struct {
	placement.Split
	at       time.Time
	newShard wire.Shard
	refusal  string
}

// noteLoads fills in the fields of the observed shards that depend on history: how long each shard
// has been busy, and whether a split of it was refused recently. It must be called in every
// reconcile pass.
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
	wanted, found := placement.NextSplit(o.cluster, placement.SplitLimits{
		Bytes:  a.limits.Bytes,
		Load:   a.limits.Load,
		After:  a.limits.After,
		Shards: store.MaxShards,
	})
	if !found {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	split, err := a.divide(ctx, wanted)
	if err != nil && wire.AsError(err).Code == wire.CodeConflict {
		a.log.Info("a shard is not split, because that would not help",
			"shard", wanted.Shard, "reason", wanted.Reason, "refusal", wire.AsError(err).Detail)
		a.remember(splitAttempt{Split: wanted, at: time.Now(), refusal: wire.AsError(err).Detail})
		return
	}
	if err == nil {
		split.Epoch = store.Epoch(o.table.Epoch)
		split, err = changeSplit(ctx, a.shards, 0, store.CommandPlanAutomaticSplit, split)
	}
	if err != nil {
		a.log.Info("an automatic split was not confirmed",
			"shard", wanted.Shard, "reason", wanted.Reason, "outcome", wire.AsError(err).Outcome(), "error", err)
		return
	}
	a.log.Info("splitting a shard automatically",
		"shard", wanted.Shard, "new_shard", split.NewShard, "reason", wanted.Reason)
	a.remember(splitAttempt{Split: wanted, at: time.Now(), newShard: split.NewShard})
	// reset the busy time here, because no pass may see the split in progress
	a.busy.note(fmt.Sprint(wanted.Shard), true, time.Now())
}

// allReplicasServe reports whether each shard has a leader, and each voter is ready.
func (o *observation) allReplicasServe() bool {
	return !slices.ContainsFunc(o.shards, func(shard wire.Shard) bool {
		leader, isLed := o.leaders[shard]
		return !isLed ||
			slices.ContainsFunc(leader.Configuration.Voters, func(id string) bool { return !o.isReady(shard, id) })
	})
}

// remember records an attempt. It replaces any earlier refusal of the same kind of split for the
// same shard.
func (a *autoSplitter) remember(attempt splitAttempt) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.attempts = append(slices.DeleteFunc(a.attempts, func(old splitAttempt) bool {
		return old.refusal != "" && old.Shard == attempt.Shard && old.ByLoad == attempt.ByLoad
	}), attempt)
}

// recent drops old attempts and returns the rest. A refusal is kept for twice limits.After, so that
// it is still listed when the split is tried again.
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
		all = append(all, wire.AutomaticSplit{
			Shard:    s.Shard,
			NewShard: s.newShard,
			Reason:   s.Reason,
			Refusal:  s.refusal,
			Seconds:  now.Sub(s.at).Seconds(),
		})
	}
	return all
}
