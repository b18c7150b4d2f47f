package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

const (
	// how often a node looks for replicas that are no members any more
	removedInterval = time.Second
	// how long a new replica may wait until it becomes a member: longer than a request to add it
	// takes
	unusedTime = 30 * time.Second
)

// dropRemoved deletes replicas that were removed from their shards, until ctx ends.
func (n *Node) dropRemoved(ctx context.Context) {
	unused := unusedReplicas{}
	for {
		select {
		case <-time.After(removedInterval):
		case <-ctx.Done():
			return
		}
		if err := n.deleteAfterFailure(); err != nil {
			n.cfg.Logger.Debug("an unused folder could not be deleted yet", "error", err)
		}
		for _, made := range n.member.Replicas() {
			// One that is not open waits for its part, see reopenReplicas. Nobody may have it any
			// more.
			if r := n.replicas.Get(made.Shard); !made.Removed && (r != nil && r.Controller().IsMember() || !n.wasRemoved(ctx, made, unused)) {
				continue
			}
			if err := n.drop(ctx, made); err != nil {
				n.cfg.Logger.Error("a replica that was removed from its shard can't be deleted: the node tries it again", "shard", made.Shard, "error", err)
			}
		}
	}
}

// wasRemoved reports whether a committed configuration that is newer than the replica does not have
// it. What the replica itself knows does not count: raft uses configurations before they are
// committed, and such an entry may be taken back.
func (n *Node) wasRemoved(ctx context.Context, made membership.Replica, unused unusedReplicas) bool {
	committed, err := n.router.CommittedMembers(ctx, made.Shard)
	if err != nil {
		n.cfg.Logger.Debug("not known yet whether a replica was removed", "shard", made.Shard, "replica", made.ID, "error", err)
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
func (n *Node) drop(ctx context.Context, made membership.Replica) error {
	n.making.Lock()
	defer n.making.Unlock()
	if made.Removed {
		return n.deleteRemains(made.Shard)
	}
	if err := n.member.SetRemoved(made.Shard, made.ID); err != nil {
		return err
	}
	// A newer replica may have taken its place meanwhile: see removeOtherPrepared.
	if r := n.replicas.Get(made.Shard); r != nil && r.Controller().ID() == made.ID {
		n.replicas.Remove(r)
		err := r.Controller().Close(ctx)
		r.Close()
		if err != nil {
			return fmt.Errorf("the removed replica of shard %d cannot be closed: %w", made.Shard, err)
		}
	}
	if err := n.deleteRemains(made.Shard); err != nil {
		return err
	}
	n.cfg.Logger.Info("deleted a replica that was removed from its shard", "shard", made.Shard, "replica", made.ID)
	return nil
}

// deleteRemains deletes what is left of a shard's replica that was removed: a crash or an error of
// the disk may have come before the end. The caller holds making, or nothing else runs yet.
func (n *Node) deleteRemains(shard uint32) error {
	if _, has := n.member.Replica(shard); has {
		return nil // the folder is that of a newer replica
	}
	return os.RemoveAll(n.replicaFolder(shard))
}

// deleteAfterFailure deletes folders of replicas that an error of the disk has kept from being
// recorded. A record whose write has failed may be on the disk all the same, so it is replaced
// first.
func (n *Node) deleteAfterFailure() error {
	if !n.hasUnrecorded.Load() {
		return nil
	}
	n.making.Lock()
	defer n.making.Unlock()
	err := n.member.Rewrite()
	if err == nil {
		err = n.deleteUnrecorded()
	}
	n.hasUnrecorded.Store(err != nil)
	return err
}

// deleteUnrecorded deletes folders of replicas that were made and not recorded. The node may never
// get another replica of their shards. The record on the disk must be that in memory.
func (n *Node) deleteUnrecorded() error {
	entries, err := os.ReadDir(n.cfg.DataDir)
	for _, e := range entries {
		shard, isReplica := shardOfFolder(e.Name())
		if isReplica && raftstore.IsUnused(n.replicaFolder(shard)) {
			err = errors.Join(err, n.deleteRemains(shard))
		}
	}
	return err
}
