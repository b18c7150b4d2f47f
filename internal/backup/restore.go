package backup

import (
	"context"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// PrepareRestore makes all shards ready for the rows of a backup: later writes get revisions above
// baseRevision. It can be repeated. It fails with wire.CodeConflict if the cluster has other data,
// and with wire.CodeUnknownOutcome if only some shards may be prepared.
func (c *Coordinator) PrepareRestore(ctx context.Context, baseRevision store.Revision) error {
	if baseRevision == 0 || baseRevision > wire.MaxBaseRevision {
		return wire.Invalid(
			"base_revision is missing, or above %d: give one that is far above all revisions in the backup",
			uint64(wire.MaxBaseRevision))
	}
	if len(c.Directory.Routing().Table.Slots) == 0 {
		return kv.ErrNoTable
	}
	ctx, cancel := context.WithTimeout(ctx, c.RequestTimeout)
	defer cancel()
	changed := false
	err := c.Shards.WhileSplitting(ctx, func(shards []wire.Shard) (bool, error) {
		before, err := c.surveyShards(ctx, shards, baseRevision)
		if err != nil || !before.hasAllKeys {
			return false, err
		}
		// Prepare first the shards that are likely to refuse, so that a cluster that is in use is
		// left unchanged.
		if _, err := c.prepareShards(ctx, before.raised, baseRevision); err != nil {
			return false, err
		}
		for _, group := range [][]wire.Shard{before.used, before.empty, before.resumed} {
			some, err := c.prepareShards(ctx, group, baseRevision)
			if changed = changed || some; err != nil {
				return false, err
			}
		}
		after, err := c.surveyShards(ctx, shards, baseRevision) // a shard may have split meanwhile
		return after.hasAllKeys, err
	})
	if err != nil && changed {
		return wire.Errorf(wire.CodeUnknownOutcome,
			"only some shards may be prepared, which raises their revisions: %s", wire.AsError(err).Detail)
	}
	return err
}

// shardSurvey groups the shards by how they are expected to answer the preparation for a restore.
type shardSurvey struct {
	raised     []wire.Shard // their revision has reached the base revision, so they will refuse
	used       []wire.Shard // they have keys or locks, and will refuse unless these are removed meanwhile
	empty      []wire.Shard // they refuse only if clients have deleted rows restored from this backup
	resumed    []wire.Shard // prepared for this backup, and not written to since
	hasAllKeys bool         // together the surveyed shards own every bucket exactly once
}

// surveyShards reads the state of each shard linearizably, and groups the shards by it.
func (c *Coordinator) surveyShards(
	ctx context.Context, shards []wire.Shard, baseRevision store.Revision,
) (survey shardSurvey, err error) {
	summaries := make([]kv.ShardSummary, len(shards))
	err = await.All(shards, func(i int, shard wire.Shard) (err error) {
		summaries[i], err = c.summary(ctx, shard)
		return err
	})
	var buckets []store.BucketSet
	for i, summary := range summaries {
		switch {
		case baseRevision.Continues(summary.Restoring):
			survey.resumed = append(survey.resumed, shards[i])
		case summary.HighestRevision >= baseRevision:
			survey.raised = append(survey.raised, shards[i])
		case summary.InUse:
			survey.used = append(survey.used, shards[i])
		default:
			survey.empty = append(survey.empty, shards[i])
		}
		buckets = append(buckets, summary.Buckets)
	}
	survey.hasAllKeys = store.CoversAllBuckets(buckets)
	return survey, err
}

// prepareShards prepares the given shards for a restore. some reports whether any of them was, or
// may have been, prepared.
func (c *Coordinator) prepareShards(
	ctx context.Context, shards []wire.Shard, baseRevision store.Revision,
) (some bool, err error) {
	prepared := make([]bool, len(shards))
	err = await.All(shards, func(i int, shard wire.Shard) error {
		err := kv.FinalError(c.Shards.Write(ctx, shard, func(ctx context.Context, to kv.Target) error {
			return to.Admin.PrepareRestore(ctx, baseRevision)
		}))
		prepared[i] = err == nil || wire.AsError(err).Outcome() != wire.NotApplied
		return err
	})
	return slices.Contains(prepared, true), err
}
