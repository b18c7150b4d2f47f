package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// replicaDirs creates and deletes the directories of replicas, in step with the node's record.
type replicaDirs struct {
	root          string
	member        *membership.Member
	hasUnrecorded atomic.Bool // set if a directory may exist that the record does not list
}

// path is the data directory of the replica of a shard.
func (d *replicaDirs) path(shard wire.Shard) string {
	return filepath.Join(d.root, fmt.Sprintf("%s%d", membership.ReplicaDirectoryPrefix, shard))
}

// recorded returns the directories of the replicas that are not removed.
func (d *replicaDirs) recorded() (paths []string) {
	for _, made := range d.member.Replicas() {
		if !made.Removed {
			paths = append(paths, d.path(made.Shard))
		}
	}
	return paths
}

// shardOfDirectory returns the shard that the name of a replica's directory stands for.
func shardOfDirectory(name string) (shard wire.Shard, ok bool) {
	number, ok := strings.CutPrefix(name, membership.ReplicaDirectoryPrefix)
	parsed, err := strconv.ParseUint(number, 10, 32)
	return wire.Shard(parsed), ok && err == nil
}

// create creates the directory of a replica, containing only its identity file, and then records
// the replica. Other files are added only after that, so deleteUnrecorded can tell that an
// unrecorded directory was never used.
func (d *replicaDirs) create(cfg controller.Config, made membership.Replica) error {
	err := controller.MakeDirectory(cfg)
	if err == nil {
		err = d.member.SetMade(made)
	}
	if err != nil {
		d.hasUnrecorded.Store(true)
	}
	return err
}

// deleteRemains deletes whatever is left of a shard's removed replica, for example after a crash or
// a disk error interrupted an earlier deletion. The caller must hold replicaHost.making, unless the
// node is still starting and nothing else runs.
func (d *replicaDirs) deleteRemains(shard wire.Shard) error {
	if _, has := d.member.Replica(shard); has {
		return nil // the directory is that of a newer replica
	}
	return os.RemoveAll(d.path(shard))
}

// deleteUnrecorded deletes the directories of replicas that were created but never recorded.
// Nothing else would delete them, because the node may never get another replica of those shards.
// The record on disk must match the record in memory.
func (d *replicaDirs) deleteUnrecorded() error {
	entries, err := os.ReadDir(d.root)
	for _, e := range entries {
		shard, isReplica := shardOfDirectory(e.Name())
		if isReplica && raftstore.IsUnused(d.path(shard)) {
			err = errors.Join(err, d.deleteRemains(shard))
		}
	}
	return err
}
