package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// A shard that splits hands a part of its slots to a new shard. Each node with a replica of the old
// shard makes one of the new shard, from the part that its own replica holds in memory. Until the
// new replica has a snapshot on this disk, it can be opened only when the old one has that part:
// after a restart that is when it has applied the split again.

// firstState is what a new shard begins with, and since when its slots take no writes.
type firstState struct {
	part  *store.SplitSnapshot
	since time.Time
}

// wakeParts has makeParts look again: a shard has split, or released a part.
func (n *Node) wakeParts() {
	select {
	case n.partsChanged <- struct{}{}:
	default:
	}
}

// partsRetry is the time between two attempts to make a replica of a new shard.
const partsRetry = time.Second

// makeParts makes replicas of new shards whenever a shard of this node has split, until ctx ends.
// If one can't be made, for example on a full disk, the others go on and it tries again.
func (n *Node) makeParts(ctx context.Context) {
	for {
		var again <-chan time.Time
		for _, parent := range n.replicas.All() {
			for _, part := range parent.Controller().View().SplitSnapshots() {
				if err := n.makePart(parent.Controller(), part); err != nil {
					n.cfg.Logger.Error("the replica of a new shard can't be made: trying again", "shard", part.NewShard, "error", err)
					again = time.After(partsRetry)
				}
			}
		}
		select {
		case <-n.partsChanged:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

func (n *Node) makePart(parent *controller.Controller, part *store.SplitSnapshot) error {
	since := time.Now()
	n.making.Lock()
	defer n.making.Unlock()
	shard, id := uint32(part.NewShard), parent.ID()
	_, has := n.member.Replica(shard)
	switch {
	case n.replicas.Get(shard) != nil || !slices.Contains(part.Members, id):
		return nil // it is open, or its parent came to the shard later
	case !has && n.member.HasMade(shard, id):
		return nil // it was removed
	}
	if err := n.removeOtherPrepared(shard, id); err != nil {
		return err
	}
	if err := n.makeReplica(splitReplica(parent, shard, part.Members), &firstState{part, since}); err != nil {
		return err
	}
	n.cfg.Logger.Info("made a replica of a new shard", "shard", shard, "parent", parent.Shard(), "index", part.Index)
	if parent.Leading() {
		n.leadFirst(shard)
	}
	if r := n.replicas.Get(shard); r != nil { // else the node is stopping
		n.joined.Go(func() { n.takeFirstSnapshot(r.Controller()) })
	}
	return nil
}

// removeOtherPrepared removes a replica of a new shard that was prepared by an earlier replica of
// its parent on this node. That one had left before the split, so it was never a member.
func (n *Node) removeOtherPrepared(shard uint32, id string) error {
	if other, has := n.member.Replica(shard); has && other.Parent != nil && !n.member.HasMade(shard, id) {
		return n.member.SetRemoved(shard, other.ID)
	}
	return nil
}

// splitReplica describes this node's replica of a shard that is split off. Its members have the ids
// of the parent's.
func splitReplica(parent *controller.Controller, shard uint32, members []string) membership.Replica {
	parentShard := parent.Shard()
	made := membership.Replica{Shard: shard, ID: parent.ID(), Parent: &parentShard}
	for _, member := range members {
		m := parent.Locate(member)
		m.ID = member
		made.Members = append(made.Members, m)
	}
	return made
}

// prepareSplit makes the files of the node's replica of a shard that is about to be split off. The
// caller holds making.
func (n *Node) prepareSplit(shard, parentShard uint32) (id string, err error) {
	r := n.replicas.Get(parentShard)
	if r == nil {
		return "", fmt.Errorf("this node has no replica of shard %d", parentShard)
	}
	parent := r.Controller()
	members := parent.View().Configuration().Voters
	if !slices.Contains(members, parent.ID()) { // it has just started, or is a learner
		return "", fmt.Errorf("the replica of shard %d on node %s has not caught up: try again", parentShard, n.cfg.Node)
	}
	made := splitReplica(parent, shard, members)
	recorded, has := n.member.Replica(shard)
	switch {
	case n.replicas.Get(shard) != nil, !has && n.member.HasMade(shard, made.ID):
		return made.ID, nil // it is open, or was removed
	case has && recorded.ID != made.ID:
		return made.ID, nil // the folder is in use: see removeOtherPrepared
	}
	cfg, err := n.joinedConfig(made)
	if err == nil && !has {
		err = n.makeFolder(cfg, made)
	}
	if err != nil {
		return "", err
	}
	return made.ID, controller.Prepare(cfg) // an earlier attempt may have failed here
}

// firstSnapshotDelay is the time between the start of a new shard and its first snapshot.
const firstSnapshotDelay = time.Second

// The time between two attempts at the first snapshot of a new shard. It doubles after each
// failure, as an attempt may fill the disk for a moment.
const (
	firstSnapshotPause   = 100 * time.Millisecond
	longestSnapshotPause = 10 * time.Second
)

// takeFirstSnapshot takes a snapshot of a replica that has none, so that the parent can release the
// part. Raft takes one only when something was written to the new shard: its leader does so first.
// It takes one after the other, and begins late: a large one keeps the disk busy, and the new
// shards need it for their first elections.
func (n *Node) takeFirstSnapshot(c *controller.Controller) {
	select {
	case <-time.After(firstSnapshotDelay):
	case <-c.Closed():
		return
	}
	for pause := firstSnapshotPause; !c.HasSnapshot(); {
		if err := n.snapshotInTurn(c); err != nil {
			n.cfg.Logger.Debug("no snapshot of the new shard yet", "shard", c.Shard(), "error", err)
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
	if err := n.member.SetIndependent(c.Shard(), c.ID()); err != nil { // the next start does it
		n.cfg.Logger.Warn("the record of the node could not be written", "error", err)
	}
}

// snapshotInTurn makes one attempt while no other replica does. Between two attempts others have
// their turn: a replica that never hears of a leader must not keep them waiting.
func (n *Node) snapshotInTurn(c *controller.Controller) error {
	select {
	case n.snapshotting <- struct{}{}:
		defer func() { <-n.snapshotting }()
	case <-c.Closed():
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), controller.SnapshotTimeout)
	defer cancel()
	_, err := c.Snapshot(ctx)
	return err
}
