package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// A split hands some of a shard's buckets to a new shard. Each node with a replica of the old shard
// creates a replica of the new shard, from the split snapshot that its replica of the old shard
// holds in memory. Until the new replica has written a snapshot of its own, it can be opened only
// while the old replica holds that split snapshot. After a restart, that is the case once the old
// replica has applied the split entry again.

// firstState holds the initial data of a new shard, and the time since which its keys have been
// unable to accept writes.
type firstState struct {
	snapshot *store.SplitSnapshot
	since    time.Time
}

// noteSplit wakes splitLoop. It is called when a shard has split or has released a split snapshot.
func (h *replicaHost) noteSplit() {
	select {
	case h.splits <- struct{}{}:
	default:
	}
}

// splitRetry is the time between two attempts to make a replica of a new shard.
const splitRetry = time.Second

// splitLoop creates the replica of the new shard whenever a shard on this node has split, until ctx
// ends. If a replica cannot be created, for example because the disk is full, the loop continues
// with the others and retries later.
func (h *replicaHost) splitLoop(ctx context.Context) {
	for {
		var again <-chan time.Time
		for _, parent := range h.replicas.All() {
			for _, snapshot := range parent.Controller().View().SplitSnapshots() {
				if err := h.makeSplitReplica(parent.Controller(), snapshot); err != nil {
					h.cfg.Logger.Error("the replica of a new shard can't be made: trying again",
						"shard", snapshot.NewShard, "error", err)
					again = time.After(splitRetry)
				}
			}
		}
		select {
		case <-h.splits:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

func (h *replicaHost) makeSplitReplica(parent *controller.Controller, snapshot *store.SplitSnapshot) error {
	since := time.Now()
	h.making.Lock()
	defer h.making.Unlock()
	shard, id := snapshot.NewShard, parent.ID()
	_, has := h.member.Replica(shard)
	switch {
	case h.replicas.Get(shard) != nil || !slices.Contains(snapshot.Members, id):
		return nil // already open, or the parent replica joined its shard only after the split
	case !has && h.member.HasMade(shard, id):
		return nil // the replica existed and has been removed
	}
	if err := h.removeOtherPrepared(shard, id); err != nil {
		return err
	}
	if err := h.makeReplica(splitReplica(parent, shard, snapshot.Members), &firstState{snapshot, since}); err != nil {
		return err
	}
	h.cfg.Logger.Info("made a replica of a new shard",
		"shard", shard, "parent", parent.Shard(), "index", snapshot.Index)
	if parent.Leading() {
		h.leadFirst(shard)
	}
	if r := h.replicas.Get(shard); r != nil { // else the node is stopping
		h.tasks.running.Go(func() { h.snapshots.take(r.Controller()) })
	}
	return nil
}

// removeOtherPrepared marks as removed a replica of the new shard that was prepared for an earlier
// replica of the parent shard on this node. That earlier replica left the parent before the split,
// so the prepared replica never became a member of the new shard.
func (h *replicaHost) removeOtherPrepared(shard wire.Shard, id string) error {
	if other, has := h.member.Replica(shard); has && other.Parent != nil && !h.member.HasMade(shard, id) {
		return h.member.SetRemoved(shard, other.ID)
	}
	return nil
}

// splitReplica describes this node's replica of a shard that is being split off. The members of the
// new shard have the same Raft ids as the members of the parent.
func splitReplica(parent *controller.Controller, shard wire.Shard, members []string) membership.Replica {
	parentShard := parent.Shard()
	made := membership.Replica{Shard: shard, ID: parent.ID(), Parent: &parentShard}
	for _, member := range members {
		m := parent.Locate(member)
		m.ID = member
		made.Members = append(made.Members, m)
	}
	return made
}

// prepareSplit creates the files for this node's replica of a shard that is about to be split off.
// The caller must hold h.making.
func (h *replicaHost) prepareSplit(shard, parentShard wire.Shard) (id string, err error) {
	r := h.replicas.Get(parentShard)
	if r == nil {
		return "", fmt.Errorf("this node has no replica of shard %d", parentShard)
	}
	parent := r.Controller()
	members := parent.View().Configuration().Voters
	if !slices.Contains(members, parent.ID()) { // it has just started, or is a learner
		return "", fmt.Errorf("the replica of shard %d on node %s has not caught up: try again",
			parentShard, h.cfg.Node)
	}
	made := splitReplica(parent, shard, members)
	recorded, has := h.member.Replica(shard)
	switch {
	case h.replicas.Get(shard) != nil, !has && h.member.HasMade(shard, made.ID):
		return made.ID, nil // it is open, or was removed
	case has && recorded.ID != made.ID:
		return made.ID, nil // the directory is in use: see removeOtherPrepared
	}
	cfg, err := h.replicaConfig(made)
	if err == nil && !has {
		err = h.dirs.create(cfg, made)
	}
	if err != nil {
		return "", err
	}
	// also for a recorded replica, because an earlier attempt may have failed at this step
	return made.ID, controller.Prepare(cfg)
}

// firstSnapshotDelay is the time between the start of a new shard and its first snapshot.
const firstSnapshotDelay = time.Second

// The time between two attempts at the first snapshot of a new shard. It doubles after each
// failure, as an attempt may fill the disk for a moment.
const (
	firstSnapshotPause   = 100 * time.Millisecond
	longestSnapshotPause = 10 * time.Second
)

// firstSnapshots takes the first snapshots of new shards.
type firstSnapshots struct {
	snapshotting chan struct{} // semaphore that is held while a snapshot is being taken
	member       *membership.Member
	log          *slog.Logger
}

// take retries until a replica of a new shard has a snapshot of its own, so that the parent can
// release the split snapshot. Raft can take a snapshot only after an entry has been written to the
// new shard, which its first leader does. The snapshots are taken one at a time and only after a
// delay, because a large snapshot keeps the disk busy while the new shards need it for their first
// elections.
func (s *firstSnapshots) take(c *controller.Controller) {
	select {
	case <-time.After(firstSnapshotDelay):
	case <-c.Closed():
		return
	}
	for pause := firstSnapshotPause; !c.HasSnapshot(); {
		if err := s.snapshotInTurn(c); err != nil {
			s.log.Debug("no snapshot of the new shard yet", "shard", c.Shard(), "error", err)
			pause = min(2*pause, longestSnapshotPause)
		} else {
			pause = firstSnapshotPause
		}
		select {
		case <-c.Closed():
			return
		case <-time.After(pause):
		}
	}
	// not fatal, because reopenReplicas records it at the next start
	if err := s.member.SetIndependent(c.Shard(), c.ID()); err != nil {
		s.log.Warn("the record of the node could not be written", "error", err)
	}
}

// snapshotInTurn makes one attempt at a snapshot, while no other replica does. The semaphore is
// released between attempts, so that a replica that never hears from a leader does not block the
// others.
func (s *firstSnapshots) snapshotInTurn(c *controller.Controller) error {
	select {
	case s.snapshotting <- struct{}{}:
		defer func() { <-s.snapshotting }()
	case <-c.Closed():
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), controller.SnapshotTimeout)
	defer cancel()
	_, err := c.Snapshot(ctx)
	return err
}
