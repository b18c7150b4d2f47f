package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// position is the end of a log.
type position struct{ term, index uint64 }

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.term, other.term), cmp.Compare(p.index, other.index))
}

// shardCopy is the state of a shard at the end of one log.
type shardCopy struct {
	shard   wire.Shard
	machine *store.StateMachine
	end     position
	written time.Time // when the last entry, or else the snapshot, was written
	// committed is the state at commitIndex. If not even the split that created this shard is known
	// to be committed, committed is a state of the parent shard, and commitIndex is 0.
	committed   *store.View
	commitIndex uint64
	// splitSnapshots holds all split snapshots seen during the replay, by the new shard's number.
	splitSnapshots map[wire.Shard]*store.SplitSnapshot
	isCurrent      bool // the copy is known to have all acknowledged writes (rule 3 in doc.go)

	// isReleased says that this is the first state of a new shard, and that the parent no longer
	// keeps that state (rule 6).
	isReleased bool
}

// copyOfSplit returns the first state of a shard that was split off from c.
func (c *shardCopy) copyOfSplit(initial *store.SplitSnapshot) *shardCopy {
	machine := store.NewFromSplitSnapshot(initial)
	child := &shardCopy{
		shard:     initial.NewShard,
		machine:   machine,
		end:       position{1, 1},
		written:   c.written,
		committed: c.committed,
	}
	if c.isCurrent || initial.Index <= c.commitIndex {
		child.committed, child.commitIndex = machine.View(), 1
	}
	return child
}

// checkReplica checks a replica's directory for damage, and checks that it really is the directory
// that the node created for this replica.
func checkReplica(path string, node *stoppedNode, made membership.Replica) (*raftstore.Stopped, error) {
	var first *raftstore.FirstState
	if made.Parent != nil {
		first = &raftstore.FirstState{Index: 1}
	}
	files, err := raftstore.CheckStopped(path, node.journal, first)
	if err != nil {
		return nil, err
	}
	switch id := files.Identity; {
	case id.Cluster != node.Cluster || id.Shard != made.Shard || id.Node != made.ID || id.Disk != node.Disk:
		return nil, fmt.Errorf("it belongs to another data directory (cluster %s, shard %d, replica %s)",
			id.Cluster, id.Shard, id.Node)
	case made.Independent && files.SnapshotIndex == 0:
		return nil, errors.New("its snapshot is missing")
	}
	return files, nil
}

// replayReplica loads a replica's snapshot and applies its whole log. initial is the initial state
// if the shard was created by a split, and nil otherwise. A replica that has stored nothing yields
// an empty copy.
func replayReplica(
	ctx context.Context, node *stoppedNode, made membership.Replica, initial *store.SplitSnapshot,
) (*shardCopy, error) {
	path := node.replicaDirectory(made.Shard)
	files, err := checkReplica(path, node, made)
	if err != nil {
		return nil, err
	}
	c := &shardCopy{shard: made.Shard, machine: store.New(), splitSnapshots: map[wire.Shard]*store.SplitSnapshot{}}
	if files.SnapshotIndex > 0 {
		if err := c.loadSnapshot(path, files); err != nil {
			return nil, err
		}
	}
	last, commitIndex, err := usableLog(files, c.machine.View())
	if err != nil {
		return nil, err
	}
	if made.Parent != nil && files.SnapshotIndex == 0 && last > 0 {
		if initial == nil {
			return nil, fmt.Errorf("it has no snapshot yet, and needs an intact replica of shard %d", *made.Parent)
		}
		c.machine = store.NewFromSplitSnapshot(initial)
	}
	c.commitIndex = max(commitIndex, c.machine.View().Index())
	c.publish()
	var failed error
	err = files.Entries(func(entry *raft.Log) bool {
		if entry.Index <= last {
			failed = cmp.Or(ctx.Err(), c.apply(entry))
		}
		return failed == nil
	})
	return c, cmp.Or(failed, err, files.CheckNothingAfter(c.end.index))
}

func (c *shardCopy) loadSnapshot(path string, files *raftstore.Stopped) error {
	state, err := raftstore.OpenNewestState(path)
	if err != nil {
		return err
	}
	defer state.Close()
	if err := c.machine.Restore(state); err != nil {
		return err
	}
	c.written = files.SnapshotTime()
	c.machine.Advance(files.SnapshotIndex, files.SnapshotTerm)
	c.machine.Publish()
	return nil
}

// usableLog returns the last index of the log, and the highest commit index that its entries
// record. Both are 0 if the log conflicts with the snapshot, because then no entry after the
// snapshot was committed (see guard G8). The data in a snapshot can be ahead of the index in its
// metadata, so the log is compared with both.
func usableLog(files *raftstore.Stopped, snapshot *store.View) (last, commitIndex uint64, err error) {
	err = files.Entries(func(entry *raft.Log) bool {
		if (entry.Index == files.SnapshotIndex && entry.Term != files.SnapshotTerm) ||
			(entry.Index == snapshot.Index() && entry.Term != snapshot.Term()) ||
			(entry.Index > snapshot.Index() && entry.Term < snapshot.Term()) {
			last, commitIndex = 0, 0
			return false
		}
		last, commitIndex = entry.Index, max(commitIndex, raftstore.CommitIndexOf(entry))
		return true
	})
	return last, commitIndex, err
}

func (c *shardCopy) apply(entry *raft.Log) error {
	c.written = entry.AppendedAt
	switch entry.Type {
	case raft.LogCommand:
		if _, err := c.machine.Step(entry.Index, entry.Term, entry.Data); err != nil {
			return fmt.Errorf("log entry %d: %w", entry.Index, err)
		}
	case raft.LogConfiguration:
		members := map[raft.ServerSuffrage][]string{}
		for _, server := range raft.DecodeConfiguration(entry.Data).Servers {
			members[server.Suffrage] = append(members[server.Suffrage], string(server.ID))
		}
		c.machine.Configure(entry.Index, entry.Term, members[raft.Voter], members[raft.Nonvoter])
	default:
		c.machine.Advance(entry.Index, entry.Term)
	}
	c.publish()
	return nil
}

// publish publishes the state machine's current state, and records from it the end of the log, the
// committed view and any split snapshots.
func (c *shardCopy) publish() {
	c.machine.Publish()
	view := c.machine.View()
	c.end = position{view.Term(), view.Index()}
	if view.Index() <= c.commitIndex {
		c.committed = view
	}
	for _, initial := range view.SplitSnapshots() {
		c.splitSnapshots[initial.NewShard] = initial
	}
}

// uncertainKeys returns the keys in the given buckets that changed after the commit index (rule 4
// in doc.go).
func (c *shardCopy) uncertainKeys(buckets store.BucketSet) (keys [][]byte) {
	last := c.machine.View()
	last.Scan(store.Selection{}, func(key []byte, row store.Row) bool {
		if before, _ := c.committed.Get(key); before.Revision != row.Revision && buckets.Has(store.BucketOf(key)) {
			keys = append(keys, key)
		}
		return true
	})
	c.committed.Scan(store.Selection{}, func(key []byte, _ store.Row) bool {
		if _, present := last.Get(key); !present && buckets.Has(store.BucketOf(key)) {
			keys = append(keys, key)
		}
		return true
	})
	return keys
}
