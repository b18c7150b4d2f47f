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
	id := raftstore.Identity{
		Cluster:      cfg.Cluster,
		Shard:        cfg.Shard,
		Node:         cfg.ID,
		ShardCount:   cfg.ShardCount,
		SlotFunction: cfg.SlotFunction.String(),
	}
	if id.Node == "" {
		id.Node = cfg.Node
	}
	if cfg.Disks != nil {
		id.Disk, id.Peers = cfg.Disks[cfg.Node], map[string]string{}
		for _, m := range cfg.Members {
			// Disks is keyed by node name, so this finds only initial replicas, whose id is the
			// name of their node. That is intended: a later replica may have been created because
			// its node lost that disk.
			if disk := cfg.Disks[m.ID]; m.ID != id.Node && disk != "" {
				id.Peers[m.ID] = disk
			}
		}
	}
	return id
}

// MakeDirectory durably creates the data directory of a replica, unless it exists. Open does the
// same. MakeDirectory is for callers that must record that the directory exists before they open
// the replica.
func MakeDirectory(cfg Config) error {
	// fail now: once the replica is recorded, a failing Open would keep the node from starting
	if err := cfg.validate(); err != nil {
		return err
	}
	_, err := raftstore.OpenDirectory(cfg.DataDir, cfg.directoryIdentity())
	return err
}

// Prepare creates and closes all files of a replica whose initial state will be a split snapshot.
// When the parent shard splits, the replica can then start without waiting for the disk.
// MakeDirectory must have been called before. If the files are already complete, Prepare changes
// nothing.
func Prepare(cfg Config) error {
	if !raftstore.HasIdentity(cfg.DataDir) { // never recreate the directory, because the replica would forget its votes
		return fmt.Errorf("data directory %s is gone: put the original back (never an older copy), or %s",
			cfg.DataDir, raftstore.DamageAdvice)
	}
	directory, err := raftstore.OpenDirectory(cfg.DataDir, cfg.directoryIdentity())
	if err != nil || directory.Identity().Formed {
		return err
	}
	stores, err := raftstore.Open(directory, raftstore.Options{
		Disk:           cfg.Disk,
		Journal:        cfg.Journal,
		SizeStep:       1,
		SnapshotRetain: cfg.Tuning.SnapshotRetain,
		Logger:         hclog.NewNullLogger(),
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

// CheckPrepared runs raftstore.Check on a prepared replica, which cannot be opened until its parent
// shard provides the split snapshot. The replica's directory must exist.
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
		Disk:           c.disk,
		Journal:        c.cfg.Journal,
		Closed:         c.ctx.Done(),
		CacheBytes:     c.cfg.logCacheBytes,
		SizeStep:       min(t.LogLeastBytes, t.TrailingBytes) / 32,
		SnapshotRetain: t.SnapshotRetain,
		First:          firstState(c.cfg.SplitSnapshot),
		Logger:         raftguard.NewLogger(c.log).Named("storage"),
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
	// Mark the directory as formed here rather than when raft starts. An error at that point would
	// stop the node, whereas here the caller can try again.
	if err := c.dialer.directory.SetFormed(); err != nil {
		c.unobserve()
		return errors.Join(err, c.stores.Close(c.ctx))
	}
	c.fsm.snapshots.note(c.stores.SnapshotIndex, 0) // Restore adds the size
	return nil
}

// makePrivate removes other users' permissions from the data directory. The node starts even if
// that fails, because a volume may belong to root and be shared through its group, and some file
// systems have no permission bits. The files that the node creates itself are private in any case.
func (c *Controller) makePrivate() {
	if err := raftstore.MakePrivate(c.cfg.DataDir); err != nil {
		c.log.Warn("other users may have access to the data directory, and its permissions could not be changed: "+
			"make this process's user the owner of the directory and of all files in it",
			"data", c.cfg.DataDir, "error", err)
	}
}

// firstState converts a split snapshot into the initial state that the new shard's stores need. It
// returns nil if split is nil.
func firstState(split *store.SplitSnapshot) *raftstore.FirstState {
	if split == nil {
		return nil
	}
	var members []wire.Member
	for _, id := range split.Members {
		members = append(members, wire.Member{ID: id})
	}
	machine := store.NewFromSplitSnapshot(split) // does not copy the rows
	return &raftstore.FirstState{
		Index:         machine.View().Index(),
		Term:          machine.View().Term(),
		Configuration: raft.Configuration{Servers: initialServers(members)},
		Open:          func() (io.ReadCloser, int64, error) { return openView(machine.View()) },
	}
}

// openView returns a reader for the snapshot encoding of a view, and the size of that encoding in
// bytes. To avoid holding the encoding in memory, it encodes the view twice: once to count the
// bytes, and once for the reader.
func openView(view *store.View) (io.ReadCloser, int64, error) {
	var size countingWriter
	if err := view.WriteSnapshot(&size); err != nil {
		return nil, 0, err
	}
	state, writer := io.Pipe()
	// the goroutine ends when state is closed, at the latest
	go func() { _ = writer.CloseWithError(view.WriteSnapshot(writer)) }()
	return state, int64(size), nil
}

type countingWriter int64

func (c *countingWriter) Write(p []byte) (int, error) {
	*c += countingWriter(len(p))
	return len(p), nil
}
