package controller

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// directoryIdentity is the identity that the data directory must have.
func (cfg *Config) directoryIdentity() raftstore.Identity {
	id := raftstore.Identity{Cluster: cfg.Cluster, Shard: cfg.Shard, Node: cfg.ID, ShardCount: cfg.ShardCount, SlotFunction: cfg.SlotFunction.String()}
	if id.Node == "" {
		id.Node = cfg.Node
	}
	if cfg.Disks != nil {
		id.Disk, id.Peers = cfg.Disks[cfg.Node], map[string]string{}
		for _, m := range cfg.Members {
			// Only first replicas have the name of their node as id. A later one may have been made
			// because the node has lost that disk.
			if disk := cfg.Disks[m.ID]; m.ID != id.Node && disk != "" {
				id.Peers[m.ID] = disk
			}
		}
	}
	return id
}

// MakeDirectory makes the data directory of a replica durably, if it does not exist. Open does so,
// too; a caller who has to note first that the directory exists makes it before.
func MakeDirectory(cfg Config) error {
	if err := cfg.validate(); err != nil { // a node with a replica that Open refuses does not start
		return err
	}
	_, err := raftstore.OpenDirectory(cfg.DataDir, cfg.directoryIdentity())
	return err
}

// Prepare makes all files of a replica whose first state will be a split snapshot, and closes them.
// So when the parent splits, the replica starts without waiting for the disk. MakeDirectory must
// have made the directory. If the files are complete already, nothing is changed.
func Prepare(cfg Config) error {
	if !raftstore.HasIdentity(cfg.DataDir) { // a new directory would have forgotten its votes
		return fmt.Errorf("data directory %s is gone: put the original back (never an older copy), or %s", cfg.DataDir, raftstore.DamageAdvice)
	}
	directory, err := raftstore.OpenDirectory(cfg.DataDir, cfg.directoryIdentity())
	if err != nil || directory.Identity().Formed {
		return err
	}
	stores, err := raftstore.Open(directory, raftstore.Options{
		Disk: cfg.Disk, Journal: cfg.Journal, SizeStep: 1, SnapshotRetain: cfg.Tuning.SnapshotRetain, Logger: hclog.NewNullLogger(),
	})
	if err != nil {
		return err
	}
	err = raftguard.StartBehindFirstState(stores.Votes)
	if err == nil {
		err = directory.SetFormed()
	}
	return errors.Join(err, stores.Close(context.Background()))
}

// CheckPrepared is raftstore.Check for a replica that cannot be opened until its parent has the
// split snapshot. Its directory must exist.
func CheckPrepared(cfg Config) error {
	directory, err := raftstore.OpenDirectory(cfg.DataDir, cfg.directoryIdentity())
	if err != nil {
		return err
	}
	return raftstore.Check(directory, cfg.Journal, &raftstore.FirstState{Index: 1})
}

// openStorage checks and opens the stores in the data directory.
func (c *Controller) openStorage() (err error) {
	t := &c.cfg.Tuning
	c.unobserve = c.disk.Observe(c.health.diskFailed)
	c.stores, err = raftstore.Open(c.dialer.directory, raftstore.Options{
		Disk: c.disk, Journal: c.cfg.Journal, Closed: c.ctx.Done(), CacheBytes: c.cfg.logCacheBytes, SizeStep: min(t.LogLeastBytes, t.TrailingBytes) / 32,
		SnapshotRetain: t.SnapshotRetain, First: firstState(c.cfg.SplitSnapshot), Logger: raftguard.NewLogger(c.log).Named("storage"),
		OnWrite: func(took time.Duration) {
			c.metrics.logWrite.Observe(took.Seconds())
			c.commits.stored()
			c.queue.meter.noteWrite(took)
		},
		OnDelete: func() { c.fsm.snapshots.freed.Store(true) },
	})
	if err != nil {
		c.unobserve()
		return err
	}
	// Not when raft starts: there an error ends the node, and here the caller can try again.
	if err := c.dialer.directory.SetFormed(); err != nil {
		c.unobserve()
		return errors.Join(err, c.stores.Close(c.ctx))
	}
	c.fsm.snapshots.note(c.stores.SnapshotIndex)
	return nil
}

// makePrivate removes the permissions of other users. If that fails the node still starts: a
// volume may belong to root and be shared by its group, and some file systems have no modes. Files
// that the node makes itself are private there, too.
func (c *Controller) makePrivate() {
	if err := raftstore.MakePrivate(c.cfg.DataDir); err != nil {
		c.log.Warn("other users may have access to the data directory, and its permissions could not be changed: make this process's user the owner of the directory and of all files in it",
			"data", c.cfg.DataDir, "error", err)
	}
}

// firstState is a split snapshot as the log of the new shard needs it; nil without a split
// snapshot.
func firstState(split *store.SplitSnapshot) *raftstore.FirstState {
	if split == nil {
		return nil
	}
	var members []wire.Member
	for _, id := range split.Members {
		members = append(members, wire.Member{ID: id})
	}
	machine := store.NewFromSplitSnapshot(split) // takes no copy of the rows
	return &raftstore.FirstState{
		Index: machine.View().Index(), Term: machine.View().Term(), Configuration: raft.Configuration{Servers: initialServers(members)},
		Open: func() (io.ReadCloser, int64, error) { return openView(machine.View()) },
	}
}

// openView gives a view as it is in a snapshot, and its size in bytes, without a copy of it: it is
// encoded twice.
func openView(view *store.View) (io.ReadCloser, int64, error) {
	var size countingWriter
	if err := view.WriteSnapshot(&size); err != nil {
		return nil, 0, err
	}
	state, writer := io.Pipe()
	go func() { _ = writer.CloseWithError(view.WriteSnapshot(writer)) }() // ends at the latest when state is closed
	return state, int64(size), nil
}

type countingWriter int64

func (c *countingWriter) Write(p []byte) (int, error) {
	*c += countingWriter(len(p))
	return len(p), nil
}
