package store

import (
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// mayPlan reports whether parent may hand over the given buckets. It must keep at least one bucket,
// and must not be involved in another unfinished split.
func (t *Table) mayPlan(parent wire.Shard, buckets BucketSet) bool {
	busy := slices.ContainsFunc(t.Splits, func(s Split) bool { return s.Parent == parent || s.NewShard == parent })
	return !busy && parent < t.next() && t.next() < MaxShards && mayLeave(buckets, t.Buckets[parent])
}

// planSplit executes CommandPlanSplit. The result has the number of the new shard and the epoch of
// the split. Neither is ever given out again.
func (t *Table) planSplit(s *Split) (*Table, Result) {
	if !t.mayPlan(s.Parent, s.Buckets) {
		return t, Result{Code: SplitRefused}
	}
	planned := Split{Parent: s.Parent, NewShard: t.next(), Buckets: s.Buckets, Epoch: t.Epoch, State: SplitPlanned}
	for _, other := range t.Splits {
		planned.Epoch = max(planned.Epoch, other.Epoch)
	}
	planned.Epoch++
	changed := *t
	changed.Version++
	changed.Buckets = append(slices.Clone(t.Buckets), "")
	changed.Splits = append(slices.Clone(t.Splits), planned)
	return &changed, Result{Code: OK, Shard: planned.NewShard, Epoch: planned.Epoch}
}

// planAutomaticSplit executes CommandPlanAutomaticSplit. The command may have been delayed, so it
// is refused if automatic splits have been turned off or another split has begun since the decision
// was made.
func (t *Table) planAutomaticSplit(s *Split) (*Table, Result) {
	if !t.Settings.AutoSplit || len(t.Splits) > 0 || s.Epoch != t.Epoch {
		return t, Result{Code: SplitRefused}
	}
	return t.planSplit(s)
}

// advanceSplit executes CommandAdvanceSplit. Advancing to a state that the split has already
// reached changes nothing. Skipping a state is refused.
func (t *Table) advanceSplit(s *Split, shardCount uint32) (*Table, Code) {
	at := slices.IndexFunc(t.Splits, func(u Split) bool { return u.NewShard == s.NewShard })
	switch {
	case at < 0 && (uint32(s.NewShard) < shardCount || s.NewShard >= t.next()):
		return t, SplitRefused // no split has made this shard
	case at < 0 || s.State <= t.Splits[at].State:
		return t, OK
	case s.State > t.Splits[at].State+1:
		return t, SplitRefused
	case s.State == SplitHandedOver:
		return t.handedOver(at), OK
	}
	changed := *t
	changed.Version++
	changed.Splits = slices.Delete(slices.Clone(t.Splits), at, at+1)
	return &changed, OK
}

// handedOver returns a copy of the table in which the buckets of t.Splits[at] belong to the new
// shard. The new shard starts with the members of its parent, unless it has already registered its
// own.
func (t *Table) handedOver(at int) *Table {
	split := t.Splits[at]
	changed := *t
	members, known := t.Shards[split.Parent]
	if _, registered := t.Shards[split.NewShard]; known && !registered {
		changed = *t.with(split.NewShard, members)
	}
	changed.Buckets = slices.Clone(t.Buckets)
	changed.Buckets[split.Parent], changed.Buckets[split.NewShard] = t.Buckets[split.Parent].Without(split.Buckets),
		split.Buckets
	changed.Version = t.Version + 1
	changed.Epoch = max(t.Epoch, split.Epoch)
	changed.Splits = slices.Clone(t.Splits)
	changed.Splits[at].State = SplitHandedOver
	return &changed
}
