package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/kvorum/kvorum/replica/raftstore"
)

// folderIdentity is the identity that the data folder must have.
func (cfg *Config) folderIdentity() raftstore.Identity {
	id := raftstore.Identity{Cluster: cfg.Cluster, Shard: cfg.Shard, Node: cfg.ID, ShardCount: cfg.ShardCount, SlotFunction: cfg.SlotFunction.String()}
	if id.Node == "" {
		id.Node = cfg.Node
	}
	if cfg.Tuning.LogStore == raftstore.LogStoreWAL {
		id.LogStore = raftstore.LogStoreWAL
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

// MakeFolder makes the data folder of a replica durably, if it does not exist. Open does so, too; a
// caller who has to note first that the folder exists makes it before.
func MakeFolder(cfg Config) error {
	if err := cfg.validate(); err != nil { // a node with a replica that Open refuses does not start
		return err
	}
	_, err := raftstore.OpenFolder(cfg.DataDir, cfg.folderIdentity())
	return err
}

// Prepare makes all files of a replica whose first state will be a part, and closes them. So when
// the parent splits, the replica starts without waiting for the disk. MakeFolder must have made the
// folder. If the files are complete already, nothing is changed.
func Prepare(cfg Config) error {
	if !raftstore.HasIdentity(cfg.DataDir) { // a new folder would have forgotten its votes
		return fmt.Errorf("data folder %s is gone: bring it back, or %s", cfg.DataDir, raftstore.DamageAdvice)
	}
	folder, err := raftstore.OpenFolder(cfg.DataDir, cfg.folderIdentity())
	if err != nil || folder.Identity().Formed {
		return err
	}
	stores, err := raftstore.Open(folder, raftstore.Options{
		Disk: cfg.Disk, SizeStep: 1, SnapshotRetain: cfg.Tuning.SnapshotRetain, Logger: hclog.NewNullLogger(),
	})
	if err != nil {
		return err
	}
	err = startBehindFirstState(stores.Votes)
	if err == nil {
		err = folder.SetFormed()
	}
	return errors.Join(err, stores.Close(context.Background()))
}

// openStorage checks and opens the stores in the data folder.
func (c *Controller) openStorage() (err error) {
	t := &c.cfg.Tuning
	const walLimit = raftstore.MaxWALEntryBytes - spareMessageBytes
	if c.folder.Identity().LogStore == raftstore.LogStoreWAL && c.cfg.MaxValueBytes+int64(t.BatchBytes) > walLimit {
		return fmt.Errorf("data folder %s has the log store wal: lower --max-value-bytes and --batch-bytes to %d MiB together", c.cfg.DataDir, walLimit>>20)
	}
	c.unobserve = c.disk.Observe(c.diskFailed)
	c.stores, err = raftstore.Open(c.folder, raftstore.Options{
		Disk: c.disk, Closed: c.closed, CacheBytes: c.logCacheBytes, SizeStep: min(t.LogLeastBytes, t.TrailingBytes) / 32,
		SnapshotRetain: t.SnapshotRetain, First: firstState(c.cfg.Part), Logger: newRaftLogger(c.log).Named("snapshot"),
		OnWrite: func(took time.Duration) {
			c.metrics.logWrite.Observe(took.Seconds())
			c.commits.stored()
			c.idleEnded.fire()
		},
		OnDelete: func() { c.use.freed.Store(true) },
	})
	if err != nil {
		c.unobserve()
		return err
	}
	// Not when raft starts: there an error ends the node, and here the caller can try again.
	if err := c.folder.SetFormed(); err != nil {
		c.unobserve()
		return errors.Join(err, c.stores.Close(c.ctx))
	}
	c.use.snapshot.Store(c.stores.SnapshotIndex)
	c.use.freed.Store(true)
	return nil
}

// diskFailed is called when a write of any replica fails on a disk that was ok before.
func (c *Controller) diskFailed(err error) {
	c.log.Error("the disk refused a write: this replica gives up leadership and takes no writes until the disk has room", "error", err)
	// before raft hears of the error and steps down: only a leader can do this
	c.sendTimeoutNow()
	c.mustCheckMapping.Store(true)
}

// makePrivate removes the permissions of other users. If that fails the node still starts: a
// volume may belong to root and be shared by its group, and some file systems have no modes. Files
// that the node makes itself are private there, too.
func (c *Controller) makePrivate() {
	if err := raftstore.MakePrivate(c.cfg.DataDir); err != nil {
		c.log.Warn("other users may have access to the data folder, and its permissions could not be changed: make this process's user the owner of the folder and of all files in it",
			"data", c.cfg.DataDir, "error", err)
	}
}
