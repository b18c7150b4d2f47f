package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/store"
)

const (
	// removedInterval is how often a node looks for replicas that are no longer members of their
	// shard.
	removedInterval = time.Second
	// unusedTime is how long a new replica is kept while it waits to become a member. It is longer
	// than a request to add a member can take.
	unusedTime = 30 * time.Second
)

// committedMembers asks a shard for its committed configuration.
type committedMembers func(ctx context.Context, shard wire.Shard) (store.Configuration, error)

// removalLoop deletes replicas that were removed from their shards, until ctx ends.
func (h *replicaHost) removalLoop(ctx context.Context, members committedMembers) {
	unused := unusedReplicas{}
	for await.Sleep(ctx, removedInterval) {
		if err := h.deleteAfterFailure(); err != nil {
			h.cfg.Logger.Debug("an unused directory could not be deleted yet", "error", err)
		}
		for _, made := range h.member.Replicas() {
			// Also check replicas that are not open. Such a replica is waiting for its split
			// snapshot (see reopenReplicas), which may no longer exist if the replica has been
			// removed.
			r := h.replicas.Get(made.Shard)
			if !made.Removed && ((r != nil && r.Controller().IsMember()) || !h.wasRemoved(ctx, members, made, unused)) {
				continue
			}
			if err := h.drop(ctx, made); err != nil {
				h.cfg.Logger.Error(
					"a replica that was removed from its shard can't be deleted: the node tries it again",
					"shard", made.Shard, "error", err)
			}
		}
	}
}

// wasRemoved asks the shard for its committed configuration, and reports whether that shows the
// replica to be no longer needed. The replica's own view of the configuration is not enough,
// because Raft uses a configuration before it is committed, and an uncommitted entry can be
// overwritten.
func (h *replicaHost) wasRemoved(
	ctx context.Context, members committedMembers, made membership.Replica, unused unusedReplicas,
) bool {
	committed, err := members(ctx, made.Shard)
	if err != nil {
		h.cfg.Logger.Debug("not known yet whether a replica was removed",
			"shard", made.Shard, "replica", made.ID, "error", err)
		return false
	}
	return unused.isRemoved(made, committed, time.Now())
}

// unusedReplicas tracks replicas that were created but not yet added to their shard. It maps a
// replica's id to the time when it was first seen in that state.
type unusedReplicas map[string]time.Time

// isRemoved reports whether a replica is not needed any more.
func (u unusedReplicas) isRemoved(made membership.Replica, committed store.Configuration, now time.Time) bool {
	switch {
	case slices.Contains(committed.Voters, made.ID) || slices.Contains(committed.Learners, made.ID):
		return false
	case committed.Index > made.Configuration:
		return true
	case committed.Index < made.Configuration || !made.Joined:
		// the configuration is older than the replica, or the replica is an initial member
		return false
	}
	// The replica was created for this configuration, but has not been added yet. It may never be
	// added, because the plan may have changed in the meantime.
	if _, known := u[made.ID]; !known {
		u[made.ID] = now
	}
	return now.Sub(u[made.ID]) > unusedTime
}

// drop closes a replica and deletes its data. It first records the removal durably, so that the
// replica is not opened again after a crash.
func (h *replicaHost) drop(ctx context.Context, made membership.Replica) error {
	h.making.Lock()
	defer h.making.Unlock()
	if made.Removed {
		return h.dirs.deleteRemains(made.Shard)
	}
	if err := h.member.SetRemoved(made.Shard, made.ID); err != nil {
		return err
	}
	// Compare the ids, because a newer replica of the shard may have replaced this one in the
	// meantime. See removeOtherPrepared.
	if r := h.replicas.Get(made.Shard); r != nil && r.Controller().ID() == made.ID {
		h.replicas.Remove(r)
		h.peerAPI.Remove(made.Shard)
		err := r.Controller().Close(ctx)
		r.Close()
		if err != nil {
			return fmt.Errorf("the removed replica of shard %d cannot be closed: %w", made.Shard, err)
		}
	}
	if err := h.dirs.deleteRemains(made.Shard); err != nil {
		return err
	}
	h.cfg.Logger.Info("deleted a replica that was removed from its shard", "shard", made.Shard, "replica", made.ID)
	return nil
}

// deleteAfterFailure deletes the directories of replicas that could not be recorded because of a
// disk error. It first rewrites the node's record, because the failed write may have reached the
// disk anyway, and the record on disk must not list a deleted directory.
func (h *replicaHost) deleteAfterFailure() error {
	if !h.dirs.hasUnrecorded.Load() {
		return nil
	}
	h.making.Lock()
	defer h.making.Unlock()
	err := h.member.Rewrite()
	if err == nil {
		err = h.dirs.deleteUnrecorded()
	}
	h.dirs.hasUnrecorded.Store(err != nil)
	return err
}
