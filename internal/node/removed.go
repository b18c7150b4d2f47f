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
	// how often a node looks for replicas that are no members any more
	removedInterval = time.Second
	// how long a new replica may wait until it becomes a member: longer than a request to add it
	// takes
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
			// One that is not open waits for its split snapshot, see reopenReplicas. Nobody may
			// have it any more.
			if r := h.replicas.Get(made.Shard); !made.Removed && (r != nil && r.Controller().IsMember() || !h.wasRemoved(ctx, members, made, unused)) {
				continue
			}
			if err := h.drop(ctx, made); err != nil {
				h.cfg.Logger.Error("a replica that was removed from its shard can't be deleted: the node tries it again", "shard", made.Shard, "error", err)
			}
		}
	}
}

// wasRemoved reports whether a committed configuration that is newer than the replica does not have
// it. What the replica itself knows does not count: raft uses configurations before they are
// committed, and such an entry may be taken back.
func (h *replicaHost) wasRemoved(ctx context.Context, members committedMembers, made membership.Replica, unused unusedReplicas) bool {
	committed, err := members(ctx, made.Shard)
	if err != nil {
		h.cfg.Logger.Debug("not known yet whether a replica was removed", "shard", made.Shard, "replica", made.ID, "error", err)
		return false
	}
	return unused.isRemoved(made, committed, time.Now())
}

// unusedReplicas are replicas that were never members of their shard, by id, and since when they
// could be.
type unusedReplicas map[string]time.Time

// isRemoved reports whether a replica is not needed any more.
func (u unusedReplicas) isRemoved(made membership.Replica, committed store.Configuration, now time.Time) bool {
	switch {
	case slices.Contains(committed.Voters, made.ID) || slices.Contains(committed.Learners, made.ID):
		return false
	case committed.Index > made.Configuration:
		return true
	case committed.Index < made.Configuration || !made.Joined: // it was a member from the beginning
		return false
	}
	// It was made for this configuration, and not added yet. Perhaps it never will be: the plan may
	// have changed since.
	if _, known := u[made.ID]; !known {
		u[made.ID] = now
	}
	return now.Sub(u[made.ID]) > unusedTime
}

// drop closes a replica and deletes its data. The note comes first: after a crash the replica must
// not be opened again.
func (h *replicaHost) drop(ctx context.Context, made membership.Replica) error {
	h.making.Lock()
	defer h.making.Unlock()
	if made.Removed {
		return h.dirs.deleteRemains(made.Shard)
	}
	if err := h.member.SetRemoved(made.Shard, made.ID); err != nil {
		return err
	}
	// A newer replica may have taken its place meanwhile: see removeOtherPrepared.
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

// deleteAfterFailure deletes directories of replicas that an error of the disk has kept from being
// recorded. A record whose write has failed may be on the disk all the same, so it is replaced
// first.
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
