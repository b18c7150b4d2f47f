package node

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/replica/rpc"
	"github.com/kvorum/kvorum/shardrouter"
	"github.com/kvorum/kvorum/store"
)

// replicaHost creates, opens, closes and deletes the replicas of a node.
type replicaHost struct {
	cfg       *Config
	replicas  *replica.Set
	directory *shardrouter.Directory
	peerAPI   *rpc.Server
	member    *membership.Member
	self      *advertiser
	dirs      replicaDirs
	snapshots firstSnapshots
	tasks     *tasks
	port      *peer.Server
	// shared holds the settings that are the same for all replicas and are known before the node
	// has joined.
	shared controller.Config

	making    sync.Mutex    // held while a replica is made or deleted
	closing   bool          // set once no more replicas may be created; guarded by making
	hasJoined atomic.Bool   // openAll has succeeded
	splits    chan struct{} // wakes splitLoop; has a buffer of one
}

// openAll opens the node's replicas, and creates those that a new cluster begins with.
func (h *replicaHost) openAll() error {
	for _, made := range h.member.Replicas() {
		if err := h.checkAtStart(made); err != nil {
			return err
		}
	}
	for _, first := range h.member.FirstReplicas() {
		if h.member.HasMade(first.Shard, first.ID) {
			continue
		}
		if err := h.makeReplica(first, nil); err != nil {
			return err
		}
		if first.Members[0].ID == h.cfg.Node {
			h.leadFirst(first.Shard)
		}
	}
	if err := h.reopenReplicas(); err != nil {
		return err
	}
	h.hasJoined.Store(true)
	return nil
}

// checkAtStart checks that a replica's directory exists. If the replica may have to wait for a
// split before it can be opened, its files are checked now as well, because the journal would fill
// up if it could not move entries into them.
func (h *replicaHost) checkAtStart(made membership.Replica) error {
	if made.Removed {
		return nil
	}
	if err := h.checkDirectory(made.Shard); err != nil || made.Parent == nil || made.Independent {
		return err
	}
	cfg, err := h.replicaConfig(made)
	if err != nil {
		return err
	}
	return controller.CheckPrepared(cfg)
}

// reopenReplicas opens the replicas that the node created in earlier runs. It skips replicas that
// came from a split and have no snapshot of their own yet. splitLoop opens those once their split
// snapshot is available.
func (h *replicaHost) reopenReplicas() error {
	if err := h.dirs.deleteUnrecorded(); err != nil {
		h.dirs.hasUnrecorded.Store(true)
		h.cfg.Logger.Warn("an unused directory could not be deleted: the node tries it again", "error", err)
	}
	for _, made := range h.member.Replicas() {
		directory := h.dirs.path(made.Shard)
		switch {
		case h.replicas.Get(made.Shard) != nil: // openAll has just created it
			continue
		case made.Removed:
			if err := h.dirs.deleteRemains(made.Shard); err != nil {
				return err
			}
			continue
		case made.Parent != nil && !made.Independent:
			has, err := raftstore.HasSnapshot(directory)
			if err == nil && !has {
				continue
			}
			if err == nil {
				err = h.member.SetIndependent(made.Shard, made.ID)
			}
			if err != nil {
				return err
			}
		}
		if err := h.makeReplica(made, nil); err != nil {
			return err
		}
	}
	return nil
}

// makeReplica opens a replica of this node. If the replica is new, it first creates the directory
// and durably records the replica, so that the record exists before the replica can vote. first is
// the initial state of a shard that came from a split, or nil if that is not needed.
func (h *replicaHost) makeReplica(made membership.Replica, first *firstState) error {
	cfg, err := h.replicaConfig(made)
	if err != nil {
		return err
	}
	if first != nil {
		cfg.SplitSnapshot, cfg.SplitAt = first.snapshot, first.since
	}
	if h.member.HasMade(made.Shard, made.ID) {
		if err := h.checkDirectory(made.Shard); err != nil {
			return err
		}
		return h.openReplica(cfg)
	}
	// the record on disk may list the directory that is deleted below; see deleteAfterFailure
	if h.dirs.hasUnrecorded.Load() {
		if err := h.member.Rewrite(); err != nil {
			return err
		}
	}
	// An earlier attempt may have crashed between creating the directory and recording the replica,
	// leaving a directory with a different replica id.
	if err := os.RemoveAll(cfg.DataDir); err != nil {
		return err
	}
	if err := h.dirs.create(cfg, made); err != nil {
		return err
	}
	return h.openReplica(cfg)
}

func (h *replicaHost) checkDirectory(shard wire.Shard) error {
	if path := h.dirs.path(shard); !raftstore.HasIdentity(path) {
		return fmt.Errorf(
			"this node has a replica of shard %d, but %s is gone: put the original back (never an older copy), or %s",
			shard, path, raftstore.DamageAdvice)
	}
	return nil
}

// leadFirst makes this node's replica start the first election of a new shard.
func (h *replicaHost) leadFirst(shard wire.Shard) {
	if r := h.replicas.Get(shard); r != nil { // else the node is stopping
		h.tasks.running.Go(r.Controller().LeadFirst)
	}
}

// replicaConfig is the configuration of a replica in the cluster that the node has joined.
func (h *replicaHost) replicaConfig(made membership.Replica) (controller.Config, error) {
	plan, _ := h.member.Plan()
	function, err := store.ParseSlotFunction(plan.SlotFunction)
	cfg := h.shared
	cfg.Shard, cfg.ID, cfg.Members, cfg.Joins, cfg.DataDir = made.Shard, made.ID, made.Members, made.Joined,
		h.dirs.path(made.Shard)
	cfg.ClusterID = plan.ID
	cfg.ShardCount = plan.ShardCount
	cfg.SlotFunction = function
	cfg.IdempotencyBytes = plan.IdempotencyBytes
	cfg.Disks, cfg.FirstSettings = plan.Disks(), plan.FirstSettings()
	cfg.Disks[h.cfg.Node] = h.member.Disk()
	cfg.MemoryElsewhere = func() uint64 { return h.memoryUsed(made.Shard) }
	cfg.Replicas = func() int { return len(h.replicas.All()) }
	cfg.SplitsChanged = h.noteSplit
	return cfg, err
}

func (h *replicaHost) openReplica(config controller.Config) error {
	c, err := controller.Open(config, h.port)
	if err != nil {
		return err
	}
	cfg := h.cfg
	plan, _ := h.member.Plan()
	r := replica.New(c, replica.Options{
		Budget: cfg.Budget, Version: cfg.Version, APIAddress: h.self.node().APIAddress,
		Late: h.hasJoined.Load(), ClusterID: plan.ID,
		Tokens: func() []wire.Token { return h.directory.Routing().Table.Tokens },
	})
	h.peerAPI.Add(r.Target())
	h.replicas.Add(r)
	h.tasks.running.Go(func() {
		select {
		case err := <-c.Fatal():
			h.tasks.fail(err)
		case <-c.Closed():
		}
	})
	return nil
}

// memoryUsed returns how much of the memory quota the node's replicas use, not counting the replica
// of the shard except.
func (h *replicaHost) memoryUsed(except wire.Shard) (bytes uint64) {
	for _, r := range h.replicas.All() {
		if r.Controller().Shard() != except {
			bytes += r.Controller().MemoryUsed()
		}
	}
	return bytes
}

// handOver concurrently transfers the leadership of all shards that this node leads to other nodes.
func (h *replicaHost) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var transfers sync.WaitGroup
	for _, r := range h.replicas.All() {
		c := r.Controller()
		if !c.Leading() || len(c.Members()) < 2 {
			continue
		}
		transfers.Go(func() {
			if err := c.TransferLeadership(ctx, ""); err != nil {
				h.cfg.Logger.Warn("leadership not handed over; the other replicas will elect a leader",
					"shard", c.Shard(), "error", err)
			}
		})
	}
	transfers.Wait()
}

// stopWrites makes all replicas refuse writes.
func (h *replicaHost) stopWrites() {
	for _, r := range h.replicas.All() {
		r.Controller().StopWrites()
	}
}

// stopMaking waits for a replica that is being made, and refuses further ones.
func (h *replicaHost) stopMaking() {
	h.making.Lock()
	defer h.making.Unlock()
	h.closing = true
}

// closeReplicas closes all replicas at once.
func (h *replicaHost) closeReplicas(ctx context.Context) error {
	return await.AllJoined(h.replicas.All(), func(r *replica.Replica) error {
		defer r.Close()
		return r.Controller().Close(ctx)
	})
}
